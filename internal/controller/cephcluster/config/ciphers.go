package config

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"k8s.io/apimachinery/pkg/util/sets"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	"github.com/castellan-storage/castellan/internal/advice"
	"github.com/castellan-storage/castellan/internal/ceph"
	"github.com/castellan-storage/castellan/internal/ceph/auth"
	cephmon "github.com/castellan-storage/castellan/internal/ceph/mon"
	"github.com/castellan-storage/castellan/internal/cluster/cephx"
	"github.com/castellan-storage/castellan/internal/kit"
)

// Ciphers is the state that decides which cephx ciphers the mons accept.
type Ciphers struct {
	Monmap cephmon.Map
	// Entities are Ceph's users with their keys. The user "mon." is sure to be among them only if the spec restricts the ciphers.
	Entities []auth.Entity
}

// readCiphers reads the monmap and the keys. If restricted is set, a cipher may be removed, so it reads them live.
func readCiphers(ctx context.Context, commander ceph.Commander, restricted bool) (ciphers Ciphers, err error) {
	if !restricted {
		ciphers.Monmap, err = cephmon.Recent(ctx, ceph.Recently(commander))
		if err != nil {
			return ciphers, err
		}
		ciphers.Entities, err = auth.Recent(ctx, ceph.Recently(commander))
		return ciphers, err
	}

	ciphers.Monmap, err = cephmon.New(commander).Dump(ctx)
	if err != nil {
		return Ciphers{}, err
	}
	ciphers.Entities, err = auth.New(commander).Export(ctx)
	if err != nil {
		return Ciphers{}, err
	}

	// The export lists the mons' own key only after its first rotation, so that key is read separately.
	mons, err := auth.New(commander).Get(ctx, "mon.")
	ciphers.Entities = append(slices.DeleteFunc(ciphers.Entities, func(e auth.Entity) bool { return e.Name == mons.Name }), mons)
	return ciphers, err
}

func (c Ciphers) allowed() sets.Set[string] {
	out := sets.New[string]()
	for _, cipher := range c.Monmap.AllowedCiphers {
		out.Insert(cipher.Name)
	}
	return out
}

// whyInUse describes who depends on a cipher, or returns nil if nobody does. A key of unknown type
// depends on every cipher.
func (c Ciphers) whyInUse(cipher string) *cephv1.Problem {
	uses := func(key ceph.Secret) bool {
		t := string(cephx.TypeOf(key))
		return !key.IsZero() && (t == cipher || t == "")
	}

	var names []string
	for _, e := range c.Entities {
		if uses(e.Key) || uses(e.PendingKey) {
			names = append(names, e.Name)
		}
	}

	prefix := "spec.security.cephx.allowedCiphers: " + cipher + " stays allowed because "
	switch {
	case len(names) > 0:
		message := fmt.Sprintf("%s%d keys use it, including %s", prefix, len(names), strings.Join(names[:min(len(names), 4)], ", "))
		return &cephv1.Problem{Message: message, Remedy: advice.Do("rotate or remove them")}
	case c.Monmap.ServiceCipher.Name == cipher:
		remedy := advice.Do("change the mons' setting auth_service_cipher to another cipher")
		return &cephv1.Problem{Message: prefix + "service tickets use it", Remedy: remedy}
	}
	return nil
}

// weakTickets reports whether service tickets use aes although every daemon has shown, by its key,
// that it knows aes256k.
func (c Ciphers) weakTickets() bool {
	return c.Monmap.ServiceCipher.Name == string(cephv1.CephxKeyTypeAES) && !slices.ContainsFunc(c.Entities, func(e auth.Entity) bool {
		return !strings.HasPrefix(e.Name, "client.") && cephx.TypeOf(e.Key) != cephv1.CephxKeyTypeAES256K
	})
}

// plan returns the next cipher change, and the parts of the spec that cannot be applied. It adds
// ciphers first, then moves the default for new keys, and removes a cipher last. Without
// allowedCiphers it removes none.
func (c Ciphers) plan(spec *cephv1.ClusterSpec) (do []kit.Action, problems []cephv1.Problem) {
	have := c.allowed()
	settings := spec.Security.CephX

	// Mons that are too old to know key types list no ciphers.
	if len(have) == 0 {
		if !cephx.Permitted(settings, cephv1.CephxKeyTypeAES) {
			problems = []cephv1.Problem{{Message: "spec.security.cephx.allowedCiphers: aes stays allowed until all mons run Ceph 19.2.6, 20.2.4 or later"}}
		}
		return nil, problems
	}

	want := sets.New[string]()
	for _, keyType := range settings.AllowedCiphers {
		want.Insert(string(keyType))
	}
	if len(want) == 0 {
		want = have.Clone()
	}

	// Every key type that the spec asks for has to be allowed.
	keyTypes := map[string]cephv1.CephxKeyType{
		"csi":           settings.CSI.KeyType,
		"daemon":        cephx.DaemonKeyType(settings),
		"rbdMirrorPeer": settings.RBDMirrorPeer.KeyType,
	}
	if !spec.CSI.SkipUserCreation {
		keyTypes["csi"] = cephx.CSIKeyType(settings, c.Entities)
	}
	for _, group := range slices.Sorted(maps.Keys(keyTypes)) {
		keyType := keyTypes[group]
		if keyType == "" {
			continue
		}
		if cephx.Permitted(settings, keyType) {
			want.Insert(string(keyType))
		} else {
			message := fmt.Sprintf("spec.security.cephx.%s.keyType: %s is not in spec.security.cephx.allowedCiphers", group, keyType)
			problems = append(problems, cephv1.Problem{Message: message})
		}
	}

	// Ciphers are added first, so that the later steps can rely on them.
	if !have.IsSuperset(want) {
		return []kit.Action{SetCiphers{Setting: cephmon.AllowedCiphers, Ciphers: sets.List(have.Union(want))}}, problems
	}

	// Removing a cipher that is in use would lock its users out.
	for _, cipher := range sets.List(have.Difference(want)) {
		if why := c.whyInUse(cipher); why != nil {
			problems = append(problems, *why)
			want.Insert(cipher)
		}
	}

	// The preferred cipher is the type of new keys. It follows the daemons' key type, and must in any case stay allowed.
	preferred := c.Monmap.PreferredCipher.Name
	daemonType := keyTypes["daemon"]
	switch {
	case want.Has(string(daemonType)) && cephx.Permitted(settings, daemonType):
		preferred = string(daemonType)
	case !want.Has(preferred):
		preferred = slices.Max(sets.List(want)) // aes256k sorts after aes
	}

	// The order matters: a cipher is removed only after the settings have moved away from it.
	switch {
	case preferred != c.Monmap.PreferredCipher.Name:
		do = append(do, SetCiphers{Setting: cephmon.PreferredCipher, Ciphers: []string{preferred}})
	case daemonType == cephv1.CephxKeyTypeAES256K && c.weakTickets():
		do = append(do, SetCiphers{Setting: cephmon.ServiceCipher, Ciphers: []string{string(cephv1.CephxKeyTypeAES256K)}})
	case !have.Equal(want):
		do = append(do, SetCiphers{Setting: cephmon.AllowedCiphers, Ciphers: sets.List(want)})
	}
	return do, problems
}

// SetCiphers changes a cipher setting of the monmap.
type SetCiphers struct {
	Setting string
	Ciphers []string
}

// String implements kit.Action.
func (s SetCiphers) String() string {
	return cephmon.SetCiphers(s.Setting, s.Ciphers...).What
}

// Do sends the command, after a live check that it locks nobody out.
func (s SetCiphers) Do(ctx context.Context, commander ceph.Commander) error {
	if s.Setting == cephmon.AllowedCiphers {
		const restricted = true // this command may remove a cipher
		live, err := readCiphers(ctx, commander, restricted)
		if err != nil {
			return err
		}
		for _, cipher := range sets.List(live.allowed().Delete(s.Ciphers...)) {
			if why := live.whyInUse(cipher); why != nil {
				return kit.Waiting(kit.Wait{Reason: "CipherInUse", Message: why.Message, Remedy: why.Remedy, Severity: cephv1.Blocked, For: time.Second})
			}
		}
	}
	return cephmon.SetCiphers(s.Setting, s.Ciphers...).Do(ctx, commander)
}
