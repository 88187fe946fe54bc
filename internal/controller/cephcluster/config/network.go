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

// addNetworkOptions adds the options of spec.network to opts. The options for daemons follow the effective network, which
// changes only after the network controller has checked the change. Those for clients follow the spec at once, so that
// volumes can be remounted before the daemons require encryption.
func addNetworkOptions(cl *cephv1.CephCluster, mons endpoints.List, opts map[options.Option]options.Value) {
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

// keepRookRanges adds the public_network and cluster_network that Rook has set for Multus to the desired options, for
// as long as a pod may choose its address by them. That also puts them into the record, so they are removed once they
// are no longer desired.
func (c *Controller) keepRookRanges(ctx context.Context, cl *cephv1.CephCluster, observed *Observed) error {
	if !network.Effective(cl).IsMultus() {
		return nil
	}

	list, err := kube.List(ctx, c.Cache, &appsv1.DeploymentList{}, client.InNamespace(cl.Namespace), client.HasLabels{"ceph_daemon_type"})
	if err != nil {
		return err
	}

	isAdopted := func(d appsv1.Deployment) bool { return d.Annotations[names.AdoptedAnnotation] != "" }
	// OSDs of an adopted dual-stack cluster get no address flags: see podspec.AddressFlags.
	choosesByRange := network.Inherited(cl) || (network.Effective(cl).DualStack && !cl.Status.Network.SelectPodIP)
	if !choosesByRange && !slices.ContainsFunc(list.Items, isAdopted) {
		return nil
	}

	for _, have := range observed.Current {
		option := options.Option{Who: have.Who(), Name: have.Name}
		isRange := option.Who == "global" && (option.Name == "public_network" || option.Name == "cluster_network")
		_, isDesired := observed.Desired[option]
		if isRange && !isDesired {
			observed.Desired[option] = options.Plain(have.Value)
		}
	}
	return nil
}
