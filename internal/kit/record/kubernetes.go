package record

import (
	"bytes"
	"cmp"
	"compress/gzip"
	"context"
	"encoding/base64"
	"io"
	"strings"

	corev1 "k8s.io/api/core/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/castellan-storage/castellan/internal/kube"
)

// DataKey is the key of the record in a Secret or ConfigMap.
const DataKey = "record"

// InSecret is the name of a Secret that holds one record. A plan saves the record by applying a Secret with
// Name and Data. It is removed with its owner, or by Plan.Delete.
type InSecret[T any] string

// Of fills in the placeholders of the name.
func (r InSecret[T]) Of(names ...string) InSecret[T] { return InSecret[T](fill(string(r), names)) }

// Name returns the Secret's name.
func (r InSecret[T]) Name() string { return string(r) }

// Read returns the record and its Secret, or the zero value and nil if there is no such Secret.
func (r InSecret[T]) Read(ctx context.Context, from client.Reader, namespace string) (value T, secret *corev1.Secret, err error) {
	secret, err = kube.Lookup[corev1.Secret](ctx, from, client.ObjectKey{Namespace: namespace, Name: r.Name()})
	if secret != nil {
		value, err = decode[T]("Secret "+r.Name(), secret.Data[DataKey])
	}
	return value, secret, err
}

// Data returns the data of the Secret for a new record.
func (r InSecret[T]) Data(value T) map[string][]byte { return r.DataOver(nil, value) }

// DataOver returns the data that replaces that of stored, which is the result of Read.
func (r InSecret[T]) DataOver(stored *corev1.Secret, value T) map[string][]byte {
	return map[string][]byte{DataKey: Encode(cmp.Or(stored, &corev1.Secret{}).Data[DataKey], value)}
}

// InConfigMap is like InSecret, but uses a ConfigMap. Use it only for a record that reveals nothing about a secret.
type InConfigMap[T any] string

// Of fills in the placeholders of the name.
func (r InConfigMap[T]) Of(names ...string) InConfigMap[T] {
	return InConfigMap[T](fill(string(r), names))
}

// Name returns the ConfigMap's name.
func (r InConfigMap[T]) Name() string { return string(r) }

// Read returns the record and its ConfigMap, or the zero value and nil if there is no such ConfigMap.
func (r InConfigMap[T]) Read(ctx context.Context, from client.Reader, namespace string) (value T, cm *corev1.ConfigMap, err error) {
	cm, err = kube.Lookup[corev1.ConfigMap](ctx, from, client.ObjectKey{Namespace: namespace, Name: r.Name()})
	if cm != nil {
		value, err = Decode[T](cm)
	}
	return value, cm, err
}

// Decode returns the InConfigMap record in a ConfigMap that has been listed.
func Decode[T any](cm *corev1.ConfigMap) (T, error) {
	return decode[T]("ConfigMap "+cm.Name, unpack(cm.Data[DataKey]))
}

// Data returns the data of the ConfigMap for a new record.
func (r InConfigMap[T]) Data(value T) map[string]string { return r.DataOver(nil, value) }

// DataOver returns the data that replaces that of stored, which is the result of Read.
func (r InConfigMap[T]) DataOver(stored *corev1.ConfigMap, value T) map[string]string {
	return map[string]string{DataKey: pack(Encode(unpack(cmp.Or(stored, &corev1.ConfigMap{}).Data[DataKey]), value))}
}

// A record that would not fit a ConfigMap is stored as packedPrefix and the base64 of its gzip form.
const (
	packedPrefix = "gzip:"
	maxUnpacked  = 32 << 20 // bytes that unpack reads at most
)

// pack returns data as it is if that fits a ConfigMap, and compressed otherwise.
func pack(data []byte) string {
	if len(data) <= corev1.MaxSecretSize { // which is also the limit of a ConfigMap
		return string(data)
	}

	var packed bytes.Buffer
	w := gzip.NewWriter(&packed)
	_, _ = w.Write(data) // a Buffer does not fail
	_ = w.Close()
	return packedPrefix + base64.StdEncoding.EncodeToString(packed.Bytes())
}

// unpack reverses pack. It returns text unchanged if that is not packed or cannot be unpacked. Decoding the JSON then
// reports the damage.
func unpack(text string) []byte {
	packed, ok := strings.CutPrefix(text, packedPrefix)
	if !ok {
		return []byte(text)
	}

	reader, err := gzip.NewReader(base64.NewDecoder(base64.StdEncoding, strings.NewReader(packed)))
	if err != nil {
		return []byte(text)
	}
	data, err := io.ReadAll(io.LimitReader(reader, maxUnpacked))
	if err != nil {
		return []byte(text)
	}
	return data
}
