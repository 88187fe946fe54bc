package config

import (
	"context"
	"slices"
	"strings"

	appsv1 "k8s.io/api/apps/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	"github.com/castellan-storage/castellan/internal/ceph"
	"github.com/castellan-storage/castellan/internal/cluster/network"
	"github.com/castellan-storage/castellan/internal/cluster/options"
	"github.com/castellan-storage/castellan/internal/csi/clientprofile"
	"github.com/castellan-storage/castellan/internal/endpoints"
	"github.com/castellan-storage/castellan/internal/kube"
	"github.com/castellan-storage/castellan/internal/names"
	"github.com/castellan-storage/castellan/internal/podspec"
)

// networkOptions adds the options of spec.network. The options for clients follow the spec, so that volumes
// can be remounted before encryption is accepted.
func networkOptions(cl *cephv1.CephCluster, mons endpoints.List, opts map[options.Option]options.Value) {
	set := func(name, value string) {
		opts[options.Option{Who: "global", Name: name}] = options.Value{Text: ceph.NewSecret(value), From: "spec.network"}
	}

	effective := network.Effective(cl)
	switch {
	case effective.IsEncrypted() || cl.Spec.Network.IsEncrypted():
		set("rbd_default_map_options", "ms_mode=secure")
	case effective.RequiresMsgr2() || clientprofile.RequiresMsgr2(&cl.Spec, mons): // kernel clients default to msgr1
		set("rbd_default_map_options", "ms_mode=prefer-crc")
	}

	if effective.IsEncrypted() {
		for _, mode := range podspec.SecureModes() {
			set(mode, "secure")
		}
	}
	if effective.IsCompressed() {
		set("ms_osd_compress_mode", "force")
	}

	// Other daemons get their addresses as flags. An OSD without an address in these ranges exits.
	public, cluster := network.Links(effective, cl.Namespace)
	for name, ranges := range map[string][]string{"public_network": public.Ranges, "cluster_network": cluster.Ranges} {
		if effective.IsHost() && len(ranges) > 0 {
			set(name, strings.Join(ranges, ","))
		}
	}
}

// adoptRanges keeps the ranges that Rook set for Multus while its pods may need them. That also
// records them, so they are removed once they would be wrong.
func (c *Controller) adoptRanges(ctx context.Context, cl *cephv1.CephCluster, observed *Observed) error {
	if !network.Effective(cl).IsMultus() {
		return nil
	}

	list, err := kube.List(ctx, c.Cache, &appsv1.DeploymentList{}, client.InNamespace(cl.Namespace), client.HasLabels{"ceph_daemon_type"})
	if err != nil {
		return err
	}

	adopted := func(d appsv1.Deployment) bool { return d.Annotations[names.AdoptedAnnotation] != "" }
	// OSDs of an adopted dual-stack cluster get no address flags: see podspec.AddressFlags.
	byRange := network.Inherited(cl) || (network.Effective(cl).DualStack && !cl.Status.Network.SelectPodIP)
	if !byRange && !slices.ContainsFunc(list.Items, adopted) {
		return nil
	}

	for _, have := range observed.Current {
		o := options.Option{Who: have.Who(), Name: have.Name}
		isRange := o.Who == "global" && (o.Name == "public_network" || o.Name == "cluster_network")
		_, isDesired := observed.Desired[o]
		if isRange && !isDesired {
			observed.Desired[o] = options.Plain(have.Value)
		}
	}
	return nil
}
