package rgwtest

import (
	"cmp"
	"encoding/json"
	"fmt"
	"maps"
	"net/http"
	"net/url"
	"slices"
	"strconv"
	"strings"

	"github.com/ceph/go-ceph/rgw/admin"
)

func asJSON(v any) *Response {
	body, _ := json.Marshal(v) // go-ceph's types always encode
	return OK(string(body))
}

func number(q url.Values, name string, otherwise int64) int64 {
	if n, err := strconv.ParseInt(q.Get(name), 10, 64); err == nil {
		return n
	}
	return otherwise
}

func quota(q url.Values) admin.QuotaSpec {
	return admin.QuotaSpec{Enabled: new(q.Get("enabled") == "true"), MaxSize: new(number(q, "max-size", -1)), MaxObjects: new(number(q, "max-objects", -1))}
}

// AccountQuota returns what `radosgw-admin quota enable` or `disable` stores for an account, given its arguments.
func AccountQuota(args []string) admin.QuotaSpec {
	flags, _ := url.ParseQuery(strings.ReplaceAll(strings.Join(args[2:], "&"), "--", "")) // flags need no escaping
	flags.Set("enabled", strconv.FormatBool(args[1] == "enable"))
	q := quota(flags)
	*q.MaxSize = (*q.MaxSize + 1023) &^ 1023 // as in Ceph 20.2.4, -1 becomes 0
	return q
}

func (g *Gateway) findUser(match func(*admin.User) bool) *admin.User {
	for _, u := range g.Users {
		if match(u) {
			return u
		}
	}
	return nil
}

func isKey(accessKey string) func(admin.UserKeySpec) bool {
	return func(k admin.UserKeySpec) bool { return k.AccessKey == accessKey }
}

func (g *Gateway) keyOwner(accessKey string) *admin.User {
	if accessKey == "" {
		return nil
	}
	has := func(u *admin.User) bool { return u != nil && slices.ContainsFunc(u.Keys, isKey(accessKey)) }
	if u := g.Users[g.lastOwner[accessKey]]; has(u) {
		return u
	}
	u := g.findUser(has)
	if u != nil {
		g.lastOwner[accessKey] = u.ID
	}
	return u
}

func (g *Gateway) bucketsOf(owner string) []string {
	names := []string{}
	for name, b := range g.Buckets {
		if b.Owner == owner {
			names = append(names, name)
		}
	}
	slices.Sort(names)
	return names
}

func (g *Gateway) adminUser(method string, q url.Values) *Response {
	for name := range q {
		if again, err := url.QueryUnescape(q.Get(name)); err == nil && !g.Reef { // as Ceph does since 20.2.2
			q.Set(name, again)
		}
	}
	if !g.resolvePlacement(q) {
		return Fail(http.StatusBadRequest, "InvalidArgument", "")
	}
	// The real gateway, too, acts on the key's user if the named one does not exist.
	keyOwner := g.keyOwner(q.Get("access-key"))
	// "$ann" is ann in the empty tenant.
	switch u := cmp.Or(g.Users[strings.TrimPrefix(q.Get("uid"), "$")], keyOwner); {
	case method == http.MethodPut && q.Has("display-name"):
		return g.createUser(q)
	case u == nil && !q.Has("uid"):
		return Fail(http.StatusBadRequest, "InvalidArgument", "")
	case u == nil:
		return Fail(http.StatusNotFound, "NoSuchUser", "")
	case q.Has("key") && method == http.MethodDelete:
		if keyOwner != u {
			return Fail(http.StatusForbidden, "InvalidAccessKeyId", "")
		}
		u.Keys = slices.DeleteFunc(u.Keys, isKey(q.Get("access-key")))
	case q.Has("key"):
		if keyOwner != nil && keyOwner != u {
			return Fail(http.StatusConflict, "KeyExists", "")
		}
		addKey(u, q)
		return asJSON(u.Keys)
	case q.Has("caps"):
		changeCaps(u, q, method == http.MethodPut)
		return asJSON(u.Caps)
	case q.Has("quota"):
		u.UserQuota = quota(q)
	case method == http.MethodDelete:
		if len(g.bucketsOf(u.ID)) > 0 {
			return Fail(http.StatusConflict, "BucketAlreadyExists", "")
		}
		delete(g.Users, u.ID)
	default:
		modifyUser(u, q)
		return asJSON(u)
	}
	return OK("")
}

// adminUserMetadata lists the users, or reads or replaces the metadata entry of one. As in RGWOp_Metadata_Put, the body
// replaces the whole user, and no value in it is decoded a second time.
func (g *Gateway) adminUserMetadata(r Request) *Response {
	id := r.Query.Get("key")
	var entry struct {
		Key  string      `json:"key"`
		Data *admin.User `json:"data"`
	}
	mayWrite := func(c admin.UserCapSpec) bool { return c.Type == "metadata" && c.Perm != "read" }

	switch {
	case !r.Query.Has("key"):
		return asJSON(slices.Sorted(maps.Keys(g.Users)))
	case r.Method == http.MethodGet && g.Users[id] == nil:
		return Fail(http.StatusNotFound, "NoSuchKey", "")
	case r.Method == http.MethodGet:
		entry.Key = "user:" + id
		entry.Data = g.Users[id]
		return asJSON(entry)
	case !slices.ContainsFunc(r.Caller.Caps, mayWrite):
		return Fail(http.StatusForbidden, "AccessDenied", "")
	case json.Unmarshal(r.Body, &entry) != nil || entry.Data == nil:
		return Fail(http.StatusBadRequest, "InvalidArgument", "")
	}

	for _, key := range entry.Data.Keys {
		if owner := g.keyOwner(key.AccessKey); owner != nil && owner.ID != id {
			return Fail(http.StatusConflict, "BucketAlreadyExists", "") // the code of EEXIST
		}
	}
	slices.SortFunc(entry.Data.Keys, func(a, b admin.UserKeySpec) int { return cmp.Compare(a.AccessKey, b.AccessKey) })
	g.Users[id] = entry.Data
	return &Response{Status: http.StatusNoContent}
}

// adminZone returns the zone's placements, without their pools.
func (g *Gateway) adminZone() *Response {
	type object = map[string]any
	var placements []object
	for _, name := range slices.Sorted(maps.Keys(g.Placements)) {
		classes := object{"STANDARD": object{}}
		for _, class := range g.Placements[name] {
			classes[class] = object{}
		}
		placements = append(placements, object{"key": name, "val": object{"storage_classes": classes}})
	}
	return asJSON(object{"placement_pools": placements})
}

// resolvePlacement reports whether the placement of a request, if any, exists. Up to Ceph 19 the class is a
// part of default-placement, and default-storage-class is ignored; q is rewritten to the form of Ceph 20.
func (g *Gateway) resolvePlacement(q url.Values) bool {
	name, class := q.Get("default-placement"), q.Get("default-storage-class")
	if name == "" {
		return true
	}
	if g.Reef {
		name, class, _ = strings.Cut(name, "/")
		if class == "STANDARD" {
			class = "" // RGW passes the rule on as text, in which it omits this class
		}
		q.Set("default-placement", name)
		q.Set("default-storage-class", class)
	}
	classes, exists := g.Placements[name]
	return exists && (class == "" || class == "STANDARD" || slices.Contains(classes, class))
}

func (g *Gateway) createUser(q url.Values) *Response {
	u := &admin.User{ID: q.Get("uid"), AccountID: q.Get("account-id"), Type: "rgw", MaxBuckets: new(1000), OpMask: "read, write, delete", UserQuota: quota(nil)}
	switch {
	case g.Users[u.ID] != nil:
		return Fail(http.StatusConflict, "UserAlreadyExists", "")
	case g.keyOwner(q.Get("access-key")) != nil:
		return Fail(http.StatusConflict, "KeyExists", "")
	case u.AccountID != "" && g.Accounts[u.AccountID] == nil:
		return Fail(http.StatusNotFound, "NoSuchKey", "")
	case q.Get("account-root") == "true":
		u.Type = "root"
	}
	modifyUser(u, q)
	changeCaps(u, q, true)
	if q.Get("generate-key") != "false" || q.Has("access-key") {
		addKey(u, q)
	}
	g.Users[u.ID] = u
	return asJSON(u)
}

func modifyUser(u *admin.User, q url.Values) {
	u.DisplayName, u.Email, u.OpMask = cmp.Or(q.Get("display-name"), u.DisplayName), cmp.Or(q.Get("email"), u.Email), cmp.Or(q.Get("op-mask"), u.OpMask)
	u.MaxBuckets = new(max(-1, int(number(q, "max-buckets", int64(*u.MaxBuckets)))))
	if name := q.Get("default-placement"); name != "" {
		u.DefaultPlacement, u.DefaultStorageClass = name, q.Get("default-storage-class")
	}
}

func addKey(u *admin.User, q url.Values) {
	id := cmp.Or(q.Get("access-key"), fmt.Sprintf("%s-%d", u.ID, len(u.Keys)))
	u.Keys = append(slices.DeleteFunc(u.Keys, isKey(id)), admin.UserKeySpec{User: u.ID, AccessKey: id, SecretKey: cmp.Or(q.Get("secret-key"), "canary-"+id)})
	slices.SortFunc(u.Keys, func(a, b admin.UserKeySpec) int { return cmp.Compare(a.AccessKey, b.AccessKey) })
}

func changeCaps(u *admin.User, q url.Values, add bool) {
	names, bits := []string{"", "read", "write", "*"}, map[string]int{}
	for _, c := range u.Caps {
		bits[c.Type] = slices.Index(names, c.Perm)
	}
	for c := range strings.SplitSeq(q.Get("user-caps"), ";") {
		if kind, perm, _ := strings.Cut(c, "="); add {
			bits[kind] |= slices.Index(names, perm)
		} else {
			bits[kind] &^= slices.Index(names, perm)
		}
	}
	u.Caps = nil
	for _, kind := range slices.Sorted(maps.Keys(bits)) {
		if bits[kind] != 0 {
			u.Caps = append(u.Caps, admin.UserCapSpec{Type: kind, Perm: names[bits[kind]]})
		}
	}
}

func (g *Gateway) adminBucket(method string, q url.Values) *Response {
	switch b, u := g.Buckets[q.Get("bucket")], g.Users[q.Get("uid")]; {
	case !q.Has("bucket") && u != nil:
		return asJSON(g.bucketsOf(owner(u)))
	case !q.Has("bucket"):
		return asJSON(slices.Sorted(maps.Keys(g.Buckets)))
	case b == nil:
		return Fail(http.StatusNotFound, "NoSuchBucket", "")
	case method == http.MethodGet:
		info := b.Bucket
		info.Usage.RgwMain.NumObjects = new(uint64(len(b.Objects)))
		return asJSON(info)
	case method == http.MethodDelete:
		if len(b.Objects) > 0 && q.Get("purge-objects") != "true" {
			return Fail(http.StatusConflict, "BucketNotEmpty", "")
		}
		delete(g.Buckets, q.Get("bucket"))
	case q.Has("quota"):
		b.BucketQuota = quota(q)
	case u == nil || u.AccountID != "":
		return Fail(http.StatusBadRequest, "InvalidArgument", "")
	default:
		b.Owner = u.ID
	}
	return OK("")
}

func (g *Gateway) adminAccount(method string, q url.Values) *Response {
	id, name := q.Get("id"), q.Get("name")
	var namesake *admin.Account
	for _, a := range g.Accounts {
		if name != "" && a.Name == name && a.ID != id {
			namesake = a
		}
	}
	switch a := cmp.Or(g.Accounts[id], namesake); {
	case a == nil && method != http.MethodPost:
		return Fail(http.StatusNotFound, "NoSuchKey", "")
	case method == http.MethodGet:
		return asJSON(a)
	case namesake != nil, a != nil && method == http.MethodPost:
		return Fail(http.StatusConflict, "AccountAlreadyExists", "")
	case method != http.MethodDelete:
		a = cmp.Or(a, &admin.Account{ID: id, MaxBuckets: new(int64(1000)), Quota: quota(nil)})
		a.Name, a.MaxBuckets, g.Accounts[id] = cmp.Or(name, a.Name), new(number(q, "max-buckets", *a.MaxBuckets)), a
		return asJSON(a)
	case g.findUser(func(u *admin.User) bool { return u.AccountID == id }) != nil:
		return Fail(http.StatusConflict, "BucketNotEmpty", "The account cannot be deleted until all users are removed.")
	case len(g.bucketsOf(id)) > 0:
		return Fail(http.StatusConflict, "BucketAlreadyExists", "The account cannot be deleted until all buckets are removed.")
	}
	delete(g.Accounts, id)
	return OK("")
}
