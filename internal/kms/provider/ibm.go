package provider

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"strings"

	"golang.org/x/oauth2"
	"golang.org/x/oauth2/clientcredentials"

	"github.com/castellan-storage/castellan/internal/kms"
)

// ibm stores each key in IBM Key Protect as a "standard key", which can be read back, with the key's name as its alias. It
// uses the REST API: https://cloud.ibm.com/apidocs/key-protect.
type ibm struct {
	client        *http.Client
	token         *oauth2.Token
	url, instance string
}

const (
	ibmKeyType = "application/vnd.ibm.kms.key+json"
	// ibmDestroyed is the state of a deleted key.
	ibmDestroyed = 5
)

type ibmKey struct {
	State   int    `json:"state"`
	Payload []byte `json:"payload"`
}

func dialIBM(ctx context.Context, config kms.Config, client *http.Client) (kms.Store, error) {
	login := clientcredentials.Config{
		TokenURL: cmp.Or(config.Details["IBM_KP_TOKEN_URL"], "https://iam.cloud.ibm.com/identity/token"), AuthStyle: oauth2.AuthStyleInParams,
		EndpointParams: url.Values{"grant_type": {"urn:ibm:params:oauth:grant-type:apikey"}, "apikey": {config.Token}},
	}

	token, err := login.Token(context.WithValue(ctx, oauth2.HTTPClient, client))
	if refusal, ok := errors.AsType[*oauth2.RetrieveError](err); ok {
		err = fmt.Errorf("HTTP %d", refusal.Response.StatusCode)
	}
	if err != nil {
		return nil, fmt.Errorf("logging in with IBM_KP_SERVICE_API_KEY: %w", err)
	}

	base := strings.TrimSuffix(cmp.Or(config.Details["IBM_KP_BASE_URL"], "https://us-south.kms.cloud.ibm.com"), "/")
	return &ibm{client: client, token: token, url: base + "/api/v2/keys", instance: config.Details["IBM_KP_SERVICE_INSTANCE_ID"]}, nil
}

// call sends a request and returns the body of the reply. path is "/<alias>" for one key, or "" for the collection of keys.
// Only a request for one key can return kms.ErrNotFound.
func (k *ibm) call(ctx context.Context, method, path string, body []byte) ([]byte, error) {
	req, err := http.NewRequestWithContext(ctx, method, k.url+path, bytes.NewReader(body))
	if err != nil {
		return nil, err
	}
	k.token.SetAuthHeader(req)
	req.Header.Set("Bluemix-Instance", k.instance)
	req.Header.Set("Content-Type", ibmKeyType)

	resp, err := k.client.Do(req)
	if err != nil {
		return nil, err
	}
	defer func() { _ = resp.Body.Close() }()

	reply, err := io.ReadAll(io.LimitReader(resp.Body, 1<<20))
	notThere := resp.StatusCode == http.StatusNotFound || resp.StatusCode == http.StatusGone
	switch {
	case path != "" && notThere && isIBMError(reply):
		return nil, kms.ErrNotFound
	case resp.StatusCode/100 != 2:
		return nil, errors.New("HTTP " + resp.Status)
	}
	return reply, err
}

// isIBMError reports whether a body is an error of Key Protect itself, and not that of a proxy or another server.
func isIBMError(body []byte) bool {
	var reply struct {
		Resources [1]struct {
			Message string `json:"errorMsg"`
		} `json:"resources"`
	}
	return json.Unmarshal(body, &reply) == nil && reply.Resources[0].Message != ""
}

func (k *ibm) find(ctx context.Context, alias string) (ibmKey, error) {
	body, err := k.call(ctx, http.MethodGet, "/"+url.PathEscape(alias), nil)
	if err != nil {
		return ibmKey{}, err
	}

	var reply struct {
		Resources []ibmKey `json:"resources"`
	}
	switch {
	case json.Unmarshal(body, &reply) != nil || len(reply.Resources) != 1:
		return ibmKey{}, errors.New("the reply is not a key")
	case reply.Resources[0].State == ibmDestroyed:
		return ibmKey{}, kms.ErrNotFound
	}
	return reply.Resources[0], nil
}

func (k *ibm) Get(ctx context.Context, ref kms.Ref) (key, id string, err error) {
	found, err := k.find(ctx, ref.Name)
	if err != nil || len(found.Payload) == 0 {
		return "", "", cmp.Or(err, errors.New("the key is not extractable"))
	}
	return passphrase(found.Payload), "", nil
}

func (k *ibm) Put(ctx context.Context, name, key string) error {
	body, _ := json.Marshal(map[string]any{ // plain values always encode
		"metadata":  map[string]any{"collectionType": ibmKeyType, "collectionTotal": 1},
		"resources": []any{map[string]any{"type": ibmKeyType, "name": name, "aliases": []string{name}, "extractable": true, "payload": key}},
	})
	_, err := k.call(ctx, http.MethodPost, "", body)
	return err
}

func (*ibm) Validity(context.Context) kms.Validity { return kms.Validity{} }

func (*ibm) Close(context.Context) {}
