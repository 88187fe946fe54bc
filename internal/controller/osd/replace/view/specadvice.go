package view

import (
	"cmp"
	"fmt"
	"strings"

	corev1 "k8s.io/api/core/v1"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	"github.com/castellan-storage/castellan/internal/node/wire"
	"github.com/castellan-storage/castellan/internal/osd/selection"
)

// SpecAdvice says which lines of the spec name the old disk of a host by its ID, and so must be changed. It returns ""
// if there are none. newDevice is the path of the new disk, or "" if that is not known yet.
func (v *View) SpecAdvice(cl *cephv1.CephCluster, host string, old wire.Part, newDevice string) string {
	var nodes []corev1.Node
	for _, node := range v.Nodes {
		if node.Labels[corev1.LabelHostname] == host {
			nodes = append(nodes, *node)
		}
	}
	fields := selection.NewResolver(&cl.Spec, nodes, v.Settings.HostnameLabel).FieldsWithID(host, old)

	// Nothing changes if the old disk is used again.
	reusesOldDisk := newDevice != "" && newDevice == old.ByID
	if len(fields) == 0 || reusesOldDisk {
		return ""
	}
	return fmt.Sprintf("the spec names the old disk by its ID: change %s to %s", strings.Join(fields, " and "), cmp.Or(newDevice, "the ID of the new disk"))
}
