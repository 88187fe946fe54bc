package provider

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"regexp"

	"github.com/Azure/azure-sdk-for-go/sdk/azcore"
	"github.com/Azure/azure-sdk-for-go/sdk/azcore/policy"
	"github.com/Azure/azure-sdk-for-go/sdk/azidentity"
	"github.com/Azure/azure-sdk-for-go/sdk/security/keyvault/azsecrets"
	"k8s.io/utils/ptr"

	"github.com/castellan-storage/castellan/internal/kms"
)

// azure keeps each key in a Key Vault secret.
type azure struct {
	client      *azsecrets.Client
	certificate kms.Validity
	// loginErr keeps a session from repeating a failed login for every key.
	loginErr error
}

func dialAzure(config kms.Config, transport *http.Client) (kms.Store, error) {
	certs, key, err := azidentity.ParseCertificates(config.Cert, nil)
	if err != nil {
		return nil, fmt.Errorf("loading CLIENT_CERT: %w", err)
	}

	options := azcore.ClientOptions{Transport: transport, Retry: policy.RetryOptions{MaxRetries: -1}}
	credential, err := azidentity.NewClientCertificateCredential(config.Details["AZURE_TENANT_ID"], config.Details["AZURE_CLIENT_ID"], certs, key,
		&azidentity.ClientCertificateCredentialOptions{ClientOptions: options})
	if err != nil {
		return nil, err
	}

	client, err := azsecrets.NewClient(config.Details["AZURE_VAULT_URL"], credential, &azsecrets.ClientOptions{ClientOptions: options})
	if err != nil {
		return nil, err
	}
	return &azure{client: client, certificate: kms.Validity{From: certs[0].NotBefore, Until: certs[0].NotAfter}}, nil
}

// entraCode matches the code and the first sentence of a Microsoft Entra login error: "AADSTS700016: Application not found".
var entraCode = regexp.MustCompile(`AADSTS\d+[^."]*`)

// translateError maps a missing secret to kms.ErrNotFound, and records a failed login in loginErr. It drops the response
// bodies from the library's errors, because their timestamps and trace IDs differ each time.
func (a *azure) translateError(err error) error {
	if response, ok := errors.AsType[*azcore.ResponseError](err); ok {
		if response.ErrorCode == "SecretNotFound" {
			return kms.ErrNotFound
		}
		return fmt.Errorf("HTTP %d: %s", response.StatusCode, response.ErrorCode)
	}

	if login, ok := errors.AsType[*azidentity.AuthenticationFailedError](err); ok {
		if code := entraCode.FindString(login.Error()); code != "" {
			err = errors.New("logging in: " + code)
		}
		a.loginErr = err
	}
	return err
}

func (a *azure) Get(ctx context.Context, ref kms.Ref) (key, id string, err error) {
	if a.loginErr != nil {
		return "", "", a.loginErr
	}

	got, err := a.client.GetSecret(ctx, kms.Prefix+ref.Name, "", nil)
	if err != nil {
		return "", "", a.translateError(err)
	}
	key = ptr.Deref(got.Value, "")

	// The secret is either the key itself, or a JSON object with the key in a field of the secret's name. The provider
	// azure-kv of libopenstorage/secrets writes the JSON form, and also reads the plain one.
	var fields map[string]any
	if json.Unmarshal([]byte(key), &fields) == nil {
		key, _ = fields[kms.Prefix+ref.Name].(string)
	}
	if key == "" {
		return "", "", errors.New("the secret is empty, or is a JSON object without a field of its own name")
	}
	return key, "", nil
}

func (a *azure) Put(ctx context.Context, name, key string) error {
	_, err := a.client.SetSecret(ctx, kms.Prefix+name, azsecrets.SetSecretParameters{Value: &key}, nil)
	return a.translateError(err)
}

func (a *azure) Validity(context.Context) kms.Validity { return a.certificate }

func (*azure) Close(context.Context) {}
