// Package export prepares a Ceph cluster, the provider, for use by a Kubernetes cluster: it creates
// users that are limited to the named storage, and prints the manifests that import them.
//
// Everything is read and validated before the first change. Nothing is ever removed, and a run that
// was interrupted can be repeated.
package export

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"regexp"
	"slices"
	"strings"

	"k8s.io/apimachinery/pkg/util/validation"
	"sigs.k8s.io/yaml"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	"github.com/castellan-storage/castellan/internal/access"
	"github.com/castellan-storage/castellan/internal/ceph"
	"github.com/castellan-storage/castellan/internal/ceph/mon"
	"github.com/castellan-storage/castellan/internal/ceph/rgw"
	"github.com/castellan-storage/castellan/internal/cluster/identity"
	"github.com/castellan-storage/castellan/internal/endpoints"
)

// Options are the flags of `castellan external export`, which errors refer to.
type Options struct {
	// Consumer names the Kubernetes cluster that uses the storage. It is part of the name of each Ceph user.
	// Namespace is that of the consumer's CephCluster.
	Consumer, Namespace string
	// DriverPrefix and ClassPrefix begin the names of the CSI drivers and of the StorageClasses.
	DriverPrefix, ClassPrefix string

	// Pools are the RBD pools, each of which gets a StorageClass.
	Pools []string
	// MetadataPool is the replicated pool for the images whose data is in an erasure-coded pool.
	// RadosNamespace, if set, confines the users to that namespace of the pools.
	MetadataPool, RadosNamespace string
	// TopologyPools[i] is the pool for the nodes whose TopologyLabel has the value TopologyValues[i].
	TopologyPools, TopologyValues []string
	TopologyLabel                 string

	// FilesystemPool is a data pool of Filesystem, and Group is a subvolume group in it.
	Filesystem, FilesystemPool, Group string

	// Gateway is a URL or host:port. Certificate is in PEM format.
	Gateway, Zone, Certificate string
	// Transport replaces the network to the gateway if it is set.
	Transport http.RoundTripper

	// Generation is the number that ends the users' names. Raising it rotates the keys, by creating new users.
	// 0 selects the consumer's newest users.
	Generation uint
	// KeyType is the type of new cephx keys for CSI.
	KeyType string
	// V2 asks for the mons' messenger v2 addresses. UpdateCaps allows changing the capabilities of existing users.
	V2, UpdateCaps, DryRun bool
	// Args is the command line, which is recorded for the next run.
	Args string
}

// cephName matches the names that need no quoting in a capability.
var cephName = regexp.MustCompile(`^[\w.-]*$`)

func (o Options) validate() error {
	for _, name := range slices.Concat(o.Pools, o.TopologyPools, []string{o.MetadataPool, o.RadosNamespace, o.Filesystem, o.Group}) {
		if !cephName.MatchString(name) || name == "." || name == ".." {
			return fmt.Errorf("%q cannot be used in a capability: names may have letters, digits, '_', '.' and '-'", name)
		}
	}

	switch {
	case len(validation.IsDNS1123Label(o.Consumer)) > 0:
		return errors.New("--k8s-cluster-name is required, and may have lowercase letters, digits and '-'")
	case len(validation.IsDNS1123Label(o.Namespace)) > 0:
		return errors.New("--namespace must name the namespace of the external CephCluster")
	case len(o.Pools)+len(o.TopologyPools) == 0 && o.Filesystem == "" && o.Gateway == "":
		return errors.New("nothing to export: set --rbd-data-pool-name, --cephfs-filesystem-name or --rgw-endpoint")
	case len(o.Pools) == 0 && o.MetadataPool+o.RadosNamespace != "":
		return errors.New("--rados-namespace and --rbd-metadata-ec-pool-name need --rbd-data-pool-name")
	case o.Filesystem == "" && o.FilesystemPool+o.Group != "":
		return errors.New("--subvolume-group and --cephfs-data-pool-name need --cephfs-filesystem-name")
	case o.Gateway == "" && o.Zone+o.Certificate != "":
		return errors.New("--rgw-zone-name and --rgw-tls-cert-path need --rgw-endpoint")
	case len(o.TopologyPools) != len(o.TopologyValues) || (len(o.TopologyPools) > 0) != (o.TopologyLabel != ""):
		return errors.New("--topology-pools needs --topology-failure-domain-label, and one of --topology-failure-domain-values for each pool")
	}
	return nil
}

// export is the plan of one run. The methods whose names begin with "plan" read the provider and fill it in.
type export struct {
	// Options starts as the user's flags. Planning replaces V2 and Generation by the values that are really used.
	Options
	ceph   ceph.Commander
	monmap mon.Map

	// changes are the commands to run in the provider, and users are the cephx users that the consumer needs.
	changes []access.Action
	users   []user
	// objects are the manifests that hold no key.
	objects []object
	// notes are printed for the user after the changes.
	notes []string
	// store and site are set if a gateway is exported.
	store *cephv1.CephObjectStore
	site  rgw.Site
}

// Run exports the cluster behind commander, which needs admin capabilities. It writes YAML documents with
// keys to out, all or nothing, and progress to log. A dry run writes only to log.
func Run(ctx context.Context, commander ceph.Commander, opts Options, out, log io.Writer) error {
	if err := opts.validate(); err != nil {
		return err
	}

	e := &export{Options: opts, ceph: commander}
	for _, plan := range []func(context.Context) error{e.planMons, e.planBlock, e.planFile, e.planGateway, e.planUsers} {
		if err := plan(ctx); err != nil {
			return err
		}
	}

	report := func(words ...any) { _, _ = fmt.Fprintln(log, words...) }
	if len(e.changes) == 0 {
		report("the provider needs no change")
	}
	for _, change := range e.changes {
		if opts.DryRun {
			report(change, "(dry run)")
			continue
		}
		report(change)
		if err := change.Do(ctx, commander); err != nil {
			return fmt.Errorf("%s: %w", change, err)
		}
	}

	for _, note := range e.notes {
		report("note:", note)
	}

	if opts.DryRun {
		return nil
	}
	return e.print(ctx, out)
}

// planMons reads the monmap, chooses the messenger protocol, and adds the ConfigMaps with the mons and the command line.
func (e *export) planMons(ctx context.Context) (err error) {
	e.monmap, err = mon.New(e.ceph).Dump(ctx)
	if err != nil {
		return err
	}

	list, v2, err := endpoints.FromMonmap(e.monmap, e.V2)
	if e.V2 && !v2 {
		return errors.New("--v2-port-enable: no mon offers messenger v2; see `ceph mon enable-msgr2`")
	}
	e.V2 = v2

	e.objects = append(e.objects,
		e.object("v1", "ConfigMap", endpoints.ConfigMap, object{"data": object{"data": list.Pairs(), "mapping": "{}", "maxMonId": "0"}}),
		e.object("v1", "ConfigMap", "external-cluster-user-command", object{"data": object{"args": e.Args}}))
	return err
}

// object is a manifest or a part of one. Typed objects would print their zero values.
type object = map[string]any

func (e *export) object(apiVersion, kind, name string, fields object) object {
	fields["apiVersion"] = apiVersion
	fields["kind"] = kind
	fields["metadata"] = object{"name": name, "namespace": e.Namespace}
	return fields
}

// secret returns the manifest of a Secret. It uses data, because applying stringData again would not remove a key.
func (e *export) secret(name string, values map[string]string) object {
	data := object{}
	for key, value := range values {
		data[key] = []byte(value)
	}
	return e.object("v1", "Secret", name, object{"type": identity.SecretType, "data": data})
}

func (e *export) addResource(kind, name string, spec object) {
	e.objects = append(e.objects, e.object(cephv1.SchemeGroupVersion.String(), kind, objectName(name), object{"spec": spec}))
}

// addClass adds the manifest of a StorageClass, and returns it so that the caller can set more fields.
func (e *export) addClass(name, provisioner string, parameters object) object {
	class := object{"apiVersion": "storage.k8s.io/v1", "kind": "StorageClass", "metadata": object{"name": objectName(e.ClassPrefix + name)},
		"provisioner": provisioner, "reclaimPolicy": "Delete", "parameters": parameters}
	e.objects = append(e.objects, class)
	return class
}

// objectName turns a name from Ceph into a valid name for a Kubernetes object.
func objectName(name string) string {
	return strings.Trim(strings.NewReplacer("_", "-", ".", "-").Replace(strings.ToLower(name)), "-")
}

// print reads the keys and writes all manifests. It writes nothing unless it has them all.
func (e *export) print(ctx context.Context, out io.Writer) error {
	users, err := e.userSecrets(ctx)
	if err != nil {
		return err
	}
	gateway, err := e.gatewaySecrets(ctx)
	if err != nil {
		return err
	}

	var all []byte
	for _, obj := range slices.Concat(users, gateway, e.objects) {
		text, err := yaml.Marshal(obj)
		if err != nil {
			return err
		}
		all = fmt.Appendf(all, "---\n%s", text)
	}
	_, err = out.Write(all)
	return err
}
