// Package manifest splits YAML or JSON into its documents, as kubectl does.
package manifest

import (
	"bytes"
	"encoding/json"
	"errors"
	"io"

	"k8s.io/apimachinery/pkg/util/yaml"
)

// Split returns each document as JSON. The items of a Kubernetes list take its place, and empty documents are left out.
// The text of a user's file must come from package usertext.
func Split(text []byte) (documents []json.RawMessage, _ error) {
	decoder := yaml.NewYAMLOrJSONDecoder(bytes.NewReader(text), 4096)
	for {
		var document json.RawMessage
		err := decoder.Decode(&document)
		if errors.Is(err, io.EOF) {
			return documents, nil
		}
		if err != nil {
			return nil, err
		}

		var list struct {
			Kind  string
			Items []json.RawMessage
		}
		_ = json.Unmarshal(document, &list) // a document of another shape is no list

		if list.Kind != "" && list.Items != nil {
			documents = append(documents, list.Items...)
		} else if len(document) > 0 && string(document) != "null" {
			documents = append(documents, document)
		}
	}
}
