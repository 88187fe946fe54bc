package backup

import (
	"bytes"
	"errors"
	"testing"

	"filippo.io/age"
)

func TestParseRecipients(t *testing.T) {
	classic := must(age.GenerateX25519Identity()) //nolint:staticcheck // users have such keys
	postQuantum := newKey(t)
	classicText, postQuantumText := classic.Recipient().String(), postQuantum.Recipient().String()

	for name, c := range map[string]struct {
		text    string
		reader  age.Identity
		wantErr error
	}{
		"classic":            {text: classicText, reader: classic},
		"post-quantum":       {text: postQuantumText, reader: postQuantum},
		"comment and CRLF":   {text: "# mine\r\n" + postQuantumText + "\r\n" + newKey(t).Recipient().String(), reader: postQuantum},
		"both kinds":         {text: classicText + "\n" + postQuantumText, wantErr: errMixedKeys},
		"a private key":      {text: postQuantum.String(), wantErr: errNotPublicKey},
		"nothing but a note": {text: "# mine", wantErr: errNotPublicKey},
	} {
		t.Run(name, func(t *testing.T) {
			recipients, err := ParseRecipients(c.text)
			if !errors.Is(err, c.wantErr) {
				t.Fatalf("got %v, want %v", err, c.wantErr)
			}
			if err != nil {
				return
			}
			if _, err := Read(bytes.NewReader(encrypted(t, sample(), recipients...)), c.reader); err != nil {
				t.Errorf("reading the backup: %v", err)
			}
		})
	}
}
