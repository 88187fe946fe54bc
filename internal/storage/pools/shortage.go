package pools

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/util/sets"
	"sigs.k8s.io/controller-runtime/pkg/client"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	"github.com/castellan-storage/castellan/internal/advice"
	"github.com/castellan-storage/castellan/internal/ceph/crush"
	"github.com/castellan-storage/castellan/internal/kit"
	"github.com/castellan-storage/castellan/internal/kube"
	"github.com/castellan-storage/castellan/internal/osd/selection"
)

// This file explains why the CRUSH map cannot place all replicas of a pool.

// AddNodes fills Labelled, if a pool has a host outside its failure domains. hostnameLabel is the operator's setting of that name.
func (s *State) AddNodes(ctx context.Context, cache client.Reader, cl *cephv1.CephCluster, hostnameLabel string, desired ...Desired) error {
	if s.External || !slices.ContainsFunc(desired, func(d Desired) bool { return len(s.strayHosts(d)) > 0 }) {
		return nil
	}

	nodes, err := kube.List(ctx, cache, &corev1.NodeList{})
	if err != nil {
		return fmt.Errorf("reading the topology labels of the nodes: %w", err)
	}

	resolver := selection.NewResolver(&cl.Spec, nodes.Items, hostnameLabel)
	s.Labelled = map[string]selection.Location{}
	for _, node := range nodes.Items {
		hostname := node.Labels[corev1.LabelHostname]
		host := resolver.CRUSHHost(hostname)
		s.Labelled[host], _ = resolver.Location(hostname, host)
	}
	return nil
}

// strayHosts returns the sorted names of the hosts that have OSDs for a pool, but are in none of its failure domains.
// That happens when nodes get their topology labels after their first OSD, because Ceph never moves a host by itself.
func (s State) strayHosts(desired Desired) (hosts []string) {
	domain := s.failureDomain(desired)
	if selection.LabelOf(domain) == "" || s.namedRule(desired) != "" {
		return nil
	}

	outside := s.outside(subtree(s.rootAndClass(desired)), "host", domain)
	for _, bucket := range s.Crush.Buckets {
		if outside.Has(bucket.ID) {
			hosts = append(hosts, bucket.Name)
		}
	}
	slices.Sort(hosts)
	return hosts
}

// outside returns the IDs of a subtree's items of one type, such as "host", that are in no bucket of domainType.
func (s State) outside(tree, itemType, domainType string) sets.Set[int] {
	items := s.domains(tree, itemType)
	for _, bucket := range s.Crush.Buckets {
		if bucket.TypeName == domainType {
			items = items.Difference(s.domains(bucket.Name, itemType))
		}
	}
	return items
}

// shortage returns the field that is at fault, and the problem, for a rule that can place fewer replicas than size.
func (s State) shortage(desired Desired, rule crush.Rule, size int) (field string, _ cephv1.Problem) {
	placeable := s.placeableReplicas(rule)
	problem := cephv1.Problem{
		Message: fmt.Sprintf("pool %s needs %d replicas or chunks, but the CRUSH map can place only %d (%s)",
			desired.Name, size, placeable, describe(rule, size)),
	}

	// Hosts that the cluster has already come before new OSDs or a smaller pool.
	domain := s.failureDomain(desired)
	usesDomain := slices.ContainsFunc(rule.Steps, func(step crush.Step) bool { return step.Type == domain })
	if hosts := s.strayHosts(desired); usesDomain && len(hosts) > 0 {
		problem.Message += fmt.Sprintf(", because these hosts are in no %s of the map: %s", domain, kit.Few(hosts))
		problem.Remedy = s.moveHosts(desired, hosts)
		return "failureDomain", problem
	}

	// Fewer than three are never advised: with two copies, Ceph accepts writes to a single one, and the smallest code has three chunks.
	_, exists := s.Pools[desired.Name]
	mayShrink := placeable >= 3 && !s.Stretch
	problem.Remedy = advice.Do("add OSDs in more failure domains, or change %s.failureDomain", desired.path())
	if desired.Spec.IsErasureCoded() {
		if mayShrink && !exists {
			problem.Remedy = advice.Do("give %s.erasureCoded at most %d chunks in total, or add OSDs in more failure domains", desired.path(), placeable)
		}
		return "erasureCoded", problem
	}
	if mayShrink {
		problem.Remedy = advice.Do("set %s.replicated.size to %d, or add OSDs in more failure domains", desired.path(), placeable)
	}
	return "replicated.size", problem
}

// maxMoves limits the commands of a remedy. The next ones appear once these have been run.
const maxMoves = 8

// moveHosts returns the remedy that brings stray hosts into the failure domains that the labels of their nodes name.
func (s State) moveHosts(desired Desired, hosts []string) (remedy advice.Remedy) {
	root, class := s.rootAndClass(desired)
	domain := s.failureDomain(desired)
	labelled := slices.DeleteFunc(slices.Clone(hosts), func(host string) bool { return s.Labelled[host][domain] == "" })

	// A move shifts data of other pools, so none is advised unless the pool has enough failure domains afterwards.
	afterwards := sets.New[string]()
	present := s.domains(subtree(root, class), domain)
	for _, bucket := range s.Crush.Buckets {
		if present.Has(bucket.ID) {
			afterwards.Insert(bucket.Name)
		}
	}
	for _, host := range labelled {
		afterwards.Insert(s.Labelled[host][domain])
	}
	needed := desired.size() / max(int(desired.Spec.Replicated.ReplicasPerFailureDomain), 1)
	if afterwards.Len() < needed {
		return advice.Do("give the nodes with OSDs %d different values of the label %s; they have %d", needed, selection.LabelOf(domain), afterwards.Len()).
			Then("or change %s.failureDomain", desired.path())
	}

	for _, host := range labelled[:min(len(labelled), maxMoves)] {
		location := maps.Clone(s.Labelled[host])
		location["root"] = root
		delete(location, "host")

		var arguments []advice.Text
		for level := range strings.FieldsSeq(location.String()) {
			kind, bucket, _ := strings.Cut(level, "=")
			arguments = append(arguments, advice.Format("%s=%s", kind, bucket))
		}
		remedy = remedy.Then("move host %s into %s %s, which also moves data", host, domain, location[domain]).
			Plugin(s.Namespace, "ceph osd crush move %s %s", host, advice.List(arguments, " "))
	}
	return remedy.Guide("reference/pools.md#hosts-in-no-zone")
}
