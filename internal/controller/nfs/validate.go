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

// CheckName returns a terminal error if the name of n would give its servers an invalid host name or Service name.
func CheckName(n *cephv1.CephNFS) error {
	for _, name := range []string{hostname(n), Builder{NFS: n}.Name("a")} {
		if problems := validation.IsDNS1123Label(name); len(problems) > 0 {
			return kit.Terminal("metadata.name", "%q is not a valid host name: %s", name, problems[0])
		}
	}
	return nil
}

// CheckServers returns a terminal error for the first invalid field outside spec.exports.
func CheckServers(nfs *cephv1.CephNFS) error {
	if err := refusal.NFS(nfs); err != nil {
		return child.Refuse(err)
	}

	server := &nfs.Spec.Server
	switch {
	case server.Active < 1:
		return kit.Terminal("spec.server.active", "must be at least 1")
	case len(Builder{NFS: nfs}.Name(endpoints.ID(server.Active-1))) > names.MaxLabel:
		return kit.Terminal("spec.server.active", "the names of so many servers would be too long")
	case !slices.Contains(logLevels, logLevel(server)):
		return kit.Terminal("spec.server.logLevel", "%q is not one of %s", server.LogLevel, strings.Join(logLevels, ", "))
	case server.Port == metricsPort:
		return kit.Terminal("spec.server.port", "%d is the metrics port", metricsPort)
	}
	return checkSecurity(nfs)
}

func checkSecurity(nfs *cephv1.CephNFS) error {
	settings := security(nfs)
	switch {
	case settings.SSSD != nil && settings.SSSD.Sidecar == nil:
		return kit.Terminal("spec.security.sssd.sidecar", "is required")
	case settings.SSSD != nil:
		seen := sets.New[string]()
		for i, file := range settings.SSSD.Sidecar.AdditionalFiles {
			if strings.Contains(file.SubPath, "..") || seen.Has(path.Join("/", file.SubPath)) {
				return kit.Terminal(fmt.Sprintf("spec.security.sssd.sidecar.additionalFiles[%d].subPath", i), `must be unique and must not contain ".."`)
			}
			seen.Insert(path.Join("/", file.SubPath))
		}
	}

	for _, source := range Sources(nfs) {
		if source.Volume.IsEmpty() {
			return kit.Terminal(source.Field, "is empty")
		}
	}
	return nil
}

// ExportField returns the path of an entry of spec.exports.
func ExportField(i int) string { return fmt.Sprintf("spec.exports[%d]", i) }

// everyone is the address in spec.exports[].clients that stands for all clients.
const everyone = "0.0.0.0/0"

// noAccess is the access type of an export for the clients that it does not list.
const noAccess = "none"

// Exports converts spec.exports, leaving the IDs unset. served are the exports that came from the spec and exist, by pseudo path.
// It returns a terminal error for the first invalid field.
func Exports(nfs *cephv1.CephNFS, served map[string]ganesha.Export) ([]ganesha.Export, error) {
	var all []ganesha.Export
	for i, entry := range nfs.Spec.Exports {
		export := convertExport(nfs, entry, served[path.Clean(entry.PseudoPath)])
		if err := checkExport(nfs, ExportField(i), export); err != nil {
			return nil, err
		}
		if j := slices.IndexFunc(all, export.Overlaps); j >= 0 {
			return nil, kit.Terminal(ExportField(i)+".pseudoPath", "%s overlaps %s of %s", export.Pseudo, all[j].Pseudo, ExportField(j))
		}
		all = append(all, export)
	}
	return all, nil
}

// convertExport converts an entry of spec.exports. served is the entry's export as it is served now, or zero.
// An omitted field never opens an export, but an export that is already open stays so, because clients have it mounted.
func convertExport(nfs *cephv1.CephNFS, entry cephv1.NFSExport, served ganesha.Export) ganesha.Export {
	export := ganesha.Export{
		Cluster:   ganesha.Cluster(nfs.RADOSNamespace()),
		Pseudo:    path.Clean(entry.PseudoPath),
		Path:      path.Clean(entry.Path),
		Access:    cmp.Or(entry.Access, "RW"),
		Squash:    cmp.Or(entry.Squash, "none"),
		SecType:   entry.SecType,
		Protocols: []int{4},
		FSAL:      ganesha.FSAL{Name: "CEPH", Filesystem: entry.FilesystemName},
		Clients:   []ganesha.Clients{},
	}
	if len(export.SecType) == 0 {
		export.SecType = []string{"sys"}
		if security(nfs).Kerberos != nil && !slices.Equal(served.SecType, export.SecType) {
			export.SecType = []string{"krb5p"}
		}
	}

	gainsWrites := served.Access == "RO" && export.Access != "RO"
	losesSquash := served.Squash != "none" && export.Squash != served.Squash
	alreadyOpen := trustsClients(served) && len(served.Clients) == 0 && !gainsWrites && !losesSquash
	needsClients := trustsClients(export) && !alreadyOpen
	if len(entry.Clients) == 0 && !needsClients {
		return export
	}

	for _, listed := range entry.Clients {
		clients := ganesha.Clients{
			Addresses: listed.Addresses,
			Access:    cmp.Or(listed.Access, export.Access),
			Squash:    cmp.Or(listed.Squash, export.Squash),
		}
		// Ganesha cannot parse the prefix length 0, so everyone gets access through the export's own settings.
		// The first match applies, which leaves no client for later entries.
		if slices.Contains(clients.Addresses, everyone) {
			export.Access = clients.Access
			export.Squash = clients.Squash
			return export
		}
		export.Clients = append(export.Clients, clients)
	}
	export.Access = noAccess
	return export
}

// trustsClients reports whether an export accepts clients without a Kerberos ticket.
func trustsClients(export ganesha.Export) bool {
	return slices.ContainsFunc(export.SecType, func(flavor string) bool { return !isKerberos(flavor) })
}

func isKerberos(flavor string) bool { return strings.HasPrefix(flavor, "krb5") }

func checkExport(nfs *cephv1.CephNFS, field string, export ganesha.Export) error {
	switch {
	case !path.IsAbs(export.Pseudo) || export.Pseudo == "/" || !refusal.IsGaneshaText(export.Pseudo):
		return kit.Terminal(field+".pseudoPath", "must be an absolute path other than /, and "+refusal.GaneshaRule)
	case !path.IsAbs(export.Path) || !refusal.IsGaneshaText(export.Path):
		return kit.Terminal(field+".path", "must be an absolute path, and "+refusal.GaneshaRule)
	case security(nfs).Kerberos == nil && slices.ContainsFunc(export.SecType, isKerberos):
		return kit.Terminal(field+".sectype", "needs spec.security.kerberos")
	}

	for i, clients := range export.Clients {
		for _, address := range clients.Addresses {
			if _, _, err := net.ParseCIDR(address); err != nil && net.ParseIP(address) == nil {
				return kit.Terminal(fmt.Sprintf("%s.clients[%d].addresses", field, i), "%q is not an IP address or a CIDR network", address)
			}
		}
	}
	return nil
}
