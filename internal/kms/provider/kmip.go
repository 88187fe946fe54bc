package provider

import (
	"cmp"
	"context"
	"encoding/base64"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/ovh/kmip-go"
	"github.com/ovh/kmip-go/kmipclient"

	"github.com/castellan-storage/castellan/internal/kms"
)

// kmipStore registers symmetric keys with a name, so that a key is found again if the operator
// stops before it has saved the ID.
type kmipStore struct {
	client      *kmipclient.Client
	certificate kms.Validity
}

func dialKMIP(ctx context.Context, settings kms.Config) (kms.Store, error) {
	config, certificate, err := tlsConfig(settings, settings.Details["TLS_SERVER_NAME"])
	if err != nil {
		return nil, err
	}

	// A request is one write and one read, and the library has one deadline for both.
	var limit time.Duration
	for _, key := range []string{"WRITE_TIMEOUT", "READ_TIMEOUT"} {
		part, _ := time.ParseDuration(settings.Details[key] + "s") // zero if the setting is absent
		limit += cmp.Or(part, timeout)
	}

	// This middleware applies the limit to every request, and maps the server's "item not found" to kms.ErrNotFound.
	middleware := func(next kmipclient.Next, ctx context.Context, req *kmip.RequestMessage) (*kmip.ResponseMessage, error) {
		ctx, cancel := context.WithTimeout(ctx, limit)
		defer cancel()
		resp, err := next(ctx, req)
		if err == nil && len(resp.BatchItem) == 1 && resp.BatchItem[0].ResultReason == kmip.ResultReasonItemNotFound {
			return nil, kms.ErrNotFound
		}
		return resp, err
	}

	ctx, cancel := context.WithTimeout(ctx, limit)
	defer cancel()
	client, err := kmipclient.DialContext(ctx, settings.Details["KMIP_ENDPOINT"],
		kmipclient.WithTlsConfig(config), kmipclient.EnforceVersion(kmip.V1_4), kmipclient.WithMiddlewares(middleware))
	if err != nil {
		return nil, err
	}
	return &kmipStore{client: client, certificate: certificate}, nil
}

// locate returns the IDs of the keys with a name. There may be several, because the library repeats a Put whose connection
// broke. They are sorted, so that Get always picks the same one.
func (k *kmipStore) locate(ctx context.Context, name string) ([]string, error) {
	found, err := k.client.Locate().WithName(kms.Prefix + name).ExecContext(ctx)
	if err != nil {
		return nil, ignoreNotFound(err)
	}
	return slices.Sorted(slices.Values(found.UniqueIdentifier)), nil
}

func ignoreNotFound(err error) error {
	if errors.Is(err, kms.ErrNotFound) {
		return nil
	}
	return err
}

func (k *kmipStore) Get(ctx context.Context, ref kms.Ref) (key, id string, err error) {
	if ref.ID == "" {
		ids, err := k.locate(ctx, ref.Name)
		if err != nil || len(ids) == 0 {
			return "", "", cmp.Or(err, kms.ErrNotFound)
		}
		ref.ID = ids[0]
	}

	got, err := k.client.Get(ref.ID).ExecContext(ctx)
	if err != nil {
		return "", "", err
	}
	symmetric, ok := got.Object.(*kmip.SymmetricKey)
	if !ok || symmetric.KeyBlock.KeyValue == nil {
		return "", "", fmt.Errorf("object %s is not an exportable symmetric key", ref.ID)
	}

	material, err := symmetric.KeyBlock.GetBytes()
	return passphrase(material), ref.ID, err
}

func (k *kmipStore) Put(ctx context.Context, name, key string) error {
	material, err := base64.StdEncoding.DecodeString(key)
	if err != nil {
		return err
	}
	_, err = k.client.Register().WithKeyFormat(kmipclient.RAW).
		SymmetricKey(kmip.CryptographicAlgorithmAES, kmip.CryptographicUsageExport, material).WithName(kms.Prefix + name).ExecContext(ctx)
	return err
}

func (k *kmipStore) Validity(context.Context) kms.Validity { return k.certificate }

func (k *kmipStore) Close(context.Context) { _ = k.client.Close() }
