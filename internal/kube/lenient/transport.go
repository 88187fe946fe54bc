// Package lenient makes every custom resource decodable, so that one bad object cannot fail a list or
// end a watch.
//
// A CRD accepts more than its Go type can hold, and stored objects may predate the CRD. A Decoder sits
// in the HTTP transport, below caches and clients alike. It removes the fields that would not decode
// and marks the object as kube.Unreadable. What is stored does not change: the operator only patches.
package lenient

import (
	"bufio"
	"bytes"
	"context"
	"encoding/json"
	"net/http"
	"reflect"
	"regexp"
	"strings"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/apimachinery/pkg/util/sets"
)

// Decoder repairs the objects of some API groups.
type Decoder struct {
	// types holds the Go type of each kind in groups.
	types  map[schema.GroupVersionKind]reflect.Type
	groups sets.Set[string]
	// limited holds the types to which MaxSize applies.
	limited sets.Set[reflect.Type]
}

// New returns a Decoder for the kinds that scheme has in groups. Objects of the limited kinds are
// unreadable above MaxSize.
func New(scheme *runtime.Scheme, groups []string, limited ...runtime.Object) *Decoder {
	decoder := &Decoder{types: map[schema.GroupVersionKind]reflect.Type{}, groups: sets.New(groups...), limited: sets.New[reflect.Type]()}
	for gvk, t := range scheme.AllKnownTypes() {
		if decoder.groups.Has(gvk.Group) {
			decoder.types[gvk] = t
		}
	}
	for _, obj := range limited {
		decoder.limited.Insert(reflect.TypeOf(obj).Elem())
	}
	return decoder
}

// Wrap returns a transport that repairs the objects in the responses of next. Pass it to rest.Config.Wrap.
func (d *Decoder) Wrap(next http.RoundTripper) http.RoundTripper {
	return transport{decoder: d, next: next}
}

// WrapAsStored is like Wrap, but handles only the requests that are made with AsStored. All other responses stay untouched.
func (d *Decoder) WrapAsStored(next http.RoundTripper) http.RoundTripper {
	return transport{decoder: d, next: next, onlyAsStored: true}
}

type asStoredKey struct{}

// AsStored returns a context whose requests get objects unrepaired, as the API server stores them. It is for unstructured
// reads, such as those of a backup. An object of a limited kind is still repaired if it is so large or so deeply nested
// that it could exhaust the memory or the JSON decoder.
func AsStored(ctx context.Context) context.Context {
	return context.WithValue(ctx, asStoredKey{}, true)
}

// maxBrackets keeps the depth of an object far below the 10,000 levels that encoding/json accepts.
const maxBrackets = 5000

// repairIfOversized replaces Repair for the requests that are made with AsStored.
func (d *Decoder) repairIfOversized(raw []byte) []byte {
	brackets := bytes.Count(raw, []byte("{")) + bytes.Count(raw, []byte("["))
	if len(raw) <= MaxSize && brackets <= maxBrackets {
		return raw
	}
	var kind metav1.TypeMeta
	if json.Unmarshal(raw, &kind) == nil && !d.limited.Has(d.types[kind.GroupVersionKind()]) {
		return raw
	}
	return d.Repair(raw)
}

type transport struct {
	decoder *Decoder
	next    http.RoundTripper
	// onlyAsStored leaves the response alone unless the request was made with AsStored.
	onlyAsStored bool
}

// resourcePath captures the API group and, unless the path is that of a collection, the object's name.
var resourcePath = regexp.MustCompile(`/apis/([^/]+)/[^/]+/(?:namespaces/[^/]+/)?[^/]+(/.+)?$`)

// WrappedRoundTripper lets client-go close idle connections.
func (t transport) WrappedRoundTripper() http.RoundTripper { return t.next }

// RoundTrip implements http.RoundTripper.
func (t transport) RoundTrip(req *http.Request) (*http.Response, error) {
	resp, err := t.next.RoundTrip(req)
	if err != nil {
		return resp, err
	}

	isJSON := strings.HasPrefix(resp.Header.Get("Content-Type"), runtime.ContentTypeJSON)
	if resp.StatusCode >= http.StatusMultipleChoices || !isJSON {
		return resp, nil
	}
	match := resourcePath.FindStringSubmatch(req.URL.Path)
	if match == nil || !t.decoder.groups.Has(match[1]) {
		return resp, nil
	}

	isCollection := match[2] == ""
	repaired := &body{Closer: resp.Body, repair: t.decoder.Repair, in: lookahead{Reader: bufio.NewReader(resp.Body)}}
	if req.Context().Value(asStoredKey{}) != nil {
		repaired.repair = t.decoder.repairIfOversized
	} else if t.onlyAsStored {
		return resp, nil
	}

	switch {
	case req.URL.Query().Get("watch") == "true":
		repaired.next = repaired.copyEvent
	case req.Method == http.MethodGet && isCollection:
		repaired.next = repaired.copyEnvelope
	default:
		repaired.next = repaired.copyValue
	}

	resp.Body = repaired
	resp.ContentLength = -1
	resp.Header.Del("Content-Length")
	return resp, nil
}
