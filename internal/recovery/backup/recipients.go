package backup

import (
	"errors"
	"io"
	"regexp"
	"strings"

	"filippo.io/age"
)

// Errors of ParseRecipients. Each is meant to follow a subject such as "--recipient". Neither quotes the text, which may be a private key.
var (
	errNotPublicKey = errors.New("must be a public key (age1...): create one with age-keygen -o KEYFILE")
	errMixedKeys    = errors.New("must be of the same kind as the others, because age does not mix post-quantum keys (age1pq1...) with classic ones")
)

// ParseRecipients reads public keys from age-keygen, one on each line, for which Write can encrypt a backup.
func ParseRecipients(text string) ([]age.Recipient, error) {
	//nolint:staticcheck // its successor refuses the classic keys that users have
	recipients, err := age.ParseRecipients(withoutPadding(text))
	if err != nil {
		return nil, errNotPublicKey
	}

	// age refuses a mix only when it encrypts, which is after the whole backup has been collected.
	if _, err := age.Encrypt(io.Discard, recipients...); err != nil {
		return nil, errMixedKeys
	}
	return recipients, nil
}

// ParseIdentities reads private keys from age-keygen. Its error may quote the text.
func ParseIdentities(text string) ([]age.Identity, error) {
	return age.ParseIdentities(withoutPadding(text))
}

// padding matches the white space around a line, which pasting adds and age refuses.
var padding = regexp.MustCompile(`(?m)^[\pZ\t]+|[\pZ\t\r]+$`)

func withoutPadding(text string) io.Reader {
	return strings.NewReader(padding.ReplaceAllString(text, ""))
}
