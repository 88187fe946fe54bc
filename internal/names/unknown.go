package names

import (
	"cmp"
	"maps"
	"slices"
	"strings"

	"github.com/hbollon/go-edlib"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
)

// KeyType says where in an object's metadata a key is.
type KeyType string

// The types of keys, as messages call them.
const (
	Annotation KeyType = "annotation"
	Label      KeyType = "label"
)

// Key is the key of an annotation or a label.
type Key struct {
	Type KeyType
	Name string
}

// String returns the key as in "label ceph.rook.io/do-not-reconcile".
func (k Key) String() string { return string(k.Type) + " " + k.Name }

// UnknownKey is a key that is meant for Castellan, but that this release does not act on.
type UnknownKey struct {
	Key
	// Resembles is the key for users that was probably meant. It is the zero value if none is similar.
	Resembles Key
}

// UnknownKeys returns the undeclared keys of obj that have Prefix, and those that are a near miss of a key that users set:
// with another prefix, in another letter case, with a typing error, or a label in place of an annotation. They are sorted.
func UnknownKeys(obj metav1.Object) []UnknownKey {
	unknown := slices.Concat(unknownAmong(Annotation, obj.GetAnnotations()), unknownAmong(Label, obj.GetLabels()))
	slices.SortStableFunc(unknown, func(a, b UnknownKey) int { return cmp.Compare(a.Name, b.Name) })
	return unknown
}

func unknownAmong(keyType KeyType, metadata map[string]string) (unknown []UnknownKey) {
	for name := range metadata {
		key := Key{keyType, name}
		if knownKeys[key] || strings.HasPrefix(name, BucketForAnnotation) {
			continue
		}

		meant, found := resembledKey(name)
		if found || strings.HasPrefix(strings.ToLower(name), Prefix) {
			unknown = append(unknown, UnknownKey{Key: key, Resembles: meant})
		}
	}
	return unknown
}

// resembledKey returns the key for users of which an undeclared key is a near miss.
func resembledKey(key string) (Key, bool) {
	prefix, name := splitKey(key)
	if slices.ContainsFunc(strings.Split(prefix, "."), isRelatedDomain) {
		name = Nearest(name, userKeyNames)
	} else if isEverydayName(name) {
		return Key{}, false
	}

	// A key of another domain is probably another tool's, so it counts only if it has the very same name.
	meant, found := userKeysByName[name]
	return meant, found
}

// splitKey returns the prefix of a key in lower case, which may be empty, and its folded name.
func splitKey(key string) (prefix, name string) {
	slash := strings.LastIndexByte(key, '/')
	return strings.ToLower(key[:max(slash, 0)]), fold(key[slash+1:])
}

func isRelatedDomain(word string) bool {
	return slices.Contains([]string{"castellan", "ceph", "rook"}, word)
}

// isEverydayName reports whether other tools have keys with this folded name too.
func isEverydayName(name string) bool {
	return slices.Contains([]string{"stop", "replace", "rescan", "expiresat", "deviceclass", "nodemaintenance", "crushlocation"}, name)
}

// userKeysByName has the keys that users set, by their folded names.
var userKeysByName = func() map[string]Key {
	byName := map[string]Key{}
	for _, key := range userKeys {
		_, name := splitKey(key.Name)
		byName[name] = cmp.Or(byName[name], key) // a former spelling is declared later
	}

	// Many users label their storage nodes with a key such as ceph.io/osd.
	_, osd := splitKey(NodeConfigLabel)
	delete(byName, osd)
	return byName
}()

var userKeyNames = slices.Sorted(maps.Keys(userKeysByName))

// Nearest returns the known word of which word may be a misspelling, or "". It ignores letter case and separators, and
// allows one typing error for every four letters, at most two.
func Nearest(word string, known []string) string {
	word = fold(word)
	nearest := ""
	fewest := 3
	for _, candidate := range known {
		folded := fold(candidate)
		allowed := min(fewest-1, len(folded)/4)

		// The lengths rule out most candidates, and a large cluster has thousands of keys to check.
		if max(len(word)-len(folded), len(folded)-len(word)) > allowed {
			continue
		}
		if typos := edlib.OSADamerauLevenshteinDistance(word, folded); typos <= allowed {
			nearest = candidate
			fewest = typos
		}
	}
	return nearest
}

var withoutSeparators = strings.NewReplacer("-", "", "_", "", ".", "", " ", "")

func fold(word string) string { return strings.ToLower(withoutSeparators.Replace(word)) }
