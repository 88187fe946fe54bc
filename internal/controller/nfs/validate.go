package nfs

import (
	"cmp"
	"fmt"
	"net"
	"path"
	"slices"
	"strings"

	"k8s.io/apimachinery/pkg/util/sets"
	"k8s.io/apimachinery/pkg/util/validation"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	"github.com/castellan-storage/castellan/internal/access/child"
	"github.com/castellan-storage/castellan/internal/ceph/ganesha"
	"github.com/castellan-storage/castellan/internal/endpoints"
	"github.com/castellan-storage/castellan/internal/kit"
	"github.com/castellan-storage/castellan/internal/names"
	"github.com/castellan-storage/castellan/internal/validate/refusal"
)

var logLevels = []string{"NIV_NULL", "NIV_FATAL", "NIV_MAJ", "NIV_CRIT", "NIV_WARN", "NIV_EVENT", "NIV_INFO", "NIV_DEBUG", "NIV_MID_DEBUG", "NIV_FULL_DEBUG"}

// CheckName returns a terminal error if no server can be named after n.
func CheckName(n *cephv1.CephNFS) error {
	for _, name := range []string{hostname(n), Builder{NFS: n}.Name("a")} {
		if problems := validation.IsDNS1123Label(name); len(problems) > 0 {
			return kit.Terminal("metadata.name", "%q is not a valid host name: %s", name, problems[0])
		}
	}
	return nil
}

// CheckServers returns a terminal error for the first invalid field outside spec.exports.
func CheckServers(n *cephv1.CephNFS) error {
	if err := refusal.NFS(n); err != nil {
		return child.Refuse(err)
	}
	switch server := &n.Spec.Server; {
	case server.Active < 1:
		return kit.Terminal("spec.server.active", "must be at least 1")
	case len(Builder{NFS: n}.Name(endpoints.ID(server.Active-1))) > names.MaxLabel:
		return kit.Terminal("spec.server.active", "the names of so many servers would be too long")
	case !slices.Contains(logLevels, logLevel(server)):
		return kit.Terminal("spec.server.logLevel", "%q is not one of %s", server.LogLevel, strings.Join(logLevels, ", "))
	case server.Port == metricsPort:
		return kit.Terminal("spec.server.port", "%d is the metrics port", metricsPort)
	}
	return checkSecurity(n)
}

func checkSecurity(n *cephv1.CephNFS) error {
	s := security(n)
	switch {
	case s.SSSD != nil && s.SSSD.Sidecar == nil:
		return kit.Terminal("spec.security.sssd.sidecar", "is required")
	case s.SSSD != nil:
		seen := sets.New[string]()
		for i, f := range s.SSSD.Sidecar.AdditionalFiles {
			if strings.Contains(f.SubPath, "..") || seen.Has(path.Join("/", f.SubPath)) {
				return kit.Terminal(fmt.Sprintf("spec.security.sssd.sidecar.additionalFiles[%d].subPath", i), `must be unique and must not contain ".."`)
			}
			seen.Insert(path.Join("/", f.SubPath))
		}
	}
	for _, source := range Sources(n) {
		if source.Volume.IsEmpty() {
			return kit.Terminal(source.Field, "is empty")
		}
	}
	return nil
}

// ExportField returns the path of an entry of spec.exports.
func ExportField(i int) string { return fmt.Sprintf("spec.exports[%d]", i) }

// Exports converts spec.exports, leaving the IDs unset. It returns a terminal error for the first
// invalid field.
func Exports(n *cephv1.CephNFS) ([]ganesha.Export, error) {
	var all []ganesha.Export
	for i, in := range n.Spec.Exports {
		e := ganesha.Export{
			Cluster: ganesha.Cluster(n.RADOSNamespace()), Pseudo: path.Clean(in.PseudoPath), Path: path.Clean(in.Path),
			Access: cmp.Or(in.Access, "RW"), Squash: cmp.Or(in.Squash, "none"), SecType: in.SecType, Protocols: []int{4},
			FSAL: ganesha.FSAL{Name: "CEPH", Filesystem: in.FilesystemName}, Clients: []ganesha.Clients{},
		}
		for _, c := range in.Clients {
			e.Clients = append(e.Clients, ganesha.Clients{Addresses: c.Addresses, Access: cmp.Or(c.Access, e.Access), Squash: cmp.Or(c.Squash, e.Squash)})
		}
		if len(e.Clients) > 0 {
			e.Access = "none"
		}
		if len(e.SecType) == 0 {
			e.SecType = []string{"sys"}
		}
		if err := checkExport(n, ExportField(i), e); err != nil {
			return nil, err
		}
		if j := slices.IndexFunc(all, e.Overlaps); j >= 0 {
			return nil, kit.Terminal(ExportField(i)+".pseudoPath", "%s overlaps %s of %s", e.Pseudo, all[j].Pseudo, ExportField(j))
		}
		all = append(all, e)
	}
	return all, nil
}

func checkExport(n *cephv1.CephNFS, field string, e ganesha.Export) error {
	switch {
	case !path.IsAbs(e.Pseudo) || e.Pseudo == "/" || !refusal.IsGaneshaText(e.Pseudo):
		return kit.Terminal(field+".pseudoPath", "must be an absolute path other than /, and "+refusal.GaneshaRule)
	case !path.IsAbs(e.Path) || !refusal.IsGaneshaText(e.Path):
		return kit.Terminal(field+".path", "must be an absolute path, and "+refusal.GaneshaRule)
	case security(n).Kerberos == nil && slices.ContainsFunc(e.SecType, func(s string) bool { return strings.HasPrefix(s, "krb5") }):
		return kit.Terminal(field+".sectype", "needs spec.security.kerberos")
	}
	for i, c := range e.Clients {
		for _, address := range c.Addresses {
			if _, _, err := net.ParseCIDR(address); err != nil && net.ParseIP(address) == nil {
				return kit.Terminal(fmt.Sprintf("%s.clients[%d].addresses", field, i), "%q is not an IP address or a CIDR network", address)
			}
		}
	}
	return nil
}
