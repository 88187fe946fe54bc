package nfs

import (
	"fmt"
	"slices"
	"strings"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/utils/ptr"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	"github.com/castellan-storage/castellan/internal/ceph/ganesha"
)

// ganeshaConf is the template of ganesha.conf; see ganesha-config(8). It turns Ganesha's caches off, because libcephfs has
// coherent ones.
//
// Server_Scope and Server_Owner are set because their defaults follow the host name. A client reclaims its locks only if
// the scope is unchanged, even when a pod on the host network moves to another node; the value is the one that Rook's pods
// have by default. Each server has its own owner, or a client could take two servers for two addresses of one.
const ganeshaConf = `NFS_CORE_PARAM {
	Protocols = 4;
	NFS_Port = {port};
	Enable_NLM = false;
	Enable_RQUOTA = false;
	Enable_Metrics = {metrics};
	Allow_Set_Io_Flusher_Fail = true;
}
NFSv4 {
	Minor_Versions = {minors};
	RecoveryBackend = "rados_cluster";
	Delegations = false;
	Server_Scope = "{host}_NFS-Ganesha";
	Server_Owner = "{host}.{id}";
}
MDCACHE { Dir_Chunk = 0; }
EXPORT_DEFAULTS { Attr_Expiration_Time = 0; }
RADOS_KV {
	ceph_conf = "/etc/ceph/ceph.conf";
	userid = "{user}";
	nodeid = "{node}";
	pool = "{pool}";
	namespace = "{namespace}";
}
RADOS_URLS {
	ceph_conf = "/etc/ceph/ceph.conf";
	userid = "{user}";
	watch_url = "{index}";
}
RGW { name = "client.{user}"; }
%url "{index}"
`

// oldSessionIDs makes Ganesha 9 name its CephFS sessions as Ganesha 6 did. A server ends its predecessor's
// sessions by that name. Otherwise they last for five minutes, in which an MDS failover cannot complete.
const oldSessionIDs = "CEPH { use_old_uuid = true; }\n"

// quietKerberos keeps a Ganesha that is built with Active Directory support, as Debian's 9.14 is, from logging two
// lines about a group lookup for every Kerberos request. Only the first LOG block counts, so a user's own wins.
const quietKerberos = "LOG { COMPONENTS { IDMAPPER = CRIT; DISPATCH = WARN; } }\n"

// files returns the files that a server reads when it starts, by ConfigMap key.
func (b Builder) files(id string) map[string]string {
	server := &b.NFS.Spec.Server
	minors := "1, 2"
	if server.AllowNFSv40 {
		minors = "0, " + minors
	}

	files := map[string]string{"config": strings.NewReplacer(
		"{port}", fmt.Sprint(server.EffectivePort()),
		"{minors}", minors,
		"{host}", hostname(b.NFS),
		"{id}", id,
		"{metrics}", fmt.Sprint(!b.HostNetwork()), // the servers of a node would compete for the port
		"{user}", strings.TrimPrefix(b.User(id).Entity, "client."),
		"{node}", b.NodeID(id),
		"{pool}", ganesha.Pool,
		"{namespace}", string(b.Ganesha()),
		"{index}", b.Ganesha().URL(b.Ganesha().Index()),
	).Replace(ganeshaConf)}
	if b.OldSessionIDs[id] {
		files["config"] = oldSessionIDs + files["config"]
	}

	settings := security(b.NFS)
	if settings.SSSD != nil {
		files["nsswitch.conf"] = "passwd: files sss\ngroup: files sss\nnetgroup: sss\nhosts: files dns\n"
	}
	kerberos := ptr.Deref(settings.Kerberos, cephv1.KerberosSpec{})
	if kerberos.ConfigFiles.VolumeSource != nil {
		files["krb5.conf"] = "includedir " + kerberosDir + "/\n\n[logging]\ndefault = STDERR\n"
	}
	if kerberos.DomainName != "" {
		files["idmapd.conf"] = "[General]\nDomain = " + kerberos.DomainName + "\n"
	}
	return files
}

// KerberosBlock returns Ganesha's Kerberos settings, or "" without Kerberos.
func (b Builder) KerberosBlock() string {
	k := security(b.NFS).Kerberos
	if k == nil {
		return ""
	}
	return fmt.Sprintf("NFS_KRB5 {\n\tPrincipalName = %q;\n\tKeytabPath = %q;\n\tActive_krb5 = true;\n}\n", k.EffectivePrincipalName(), keytabPath)
}

// ConfigMap builds a server's configuration. The server reads ceph.conf again for each new export, so a
// change of the mons needs no restart.
func (b Builder) ConfigMap(id string) *corev1.ConfigMap {
	files := b.files(id)
	files["ceph.conf"] = "[global]\nmon_host = " + b.MonHost + "\nkeyring = /etc/ceph/keyring-store/keyring\n"

	if !b.KerberosInRADOS {
		files["config"] += b.KerberosBlock()
	}
	if b.KerberosBlock() != "" && slices.Contains([]string{"NIV_WARN", "NIV_EVENT", "NIV_INFO"}, logLevel(&b.NFS.Spec.Server)) {
		// This is not part of b.files, whose hash restarts the servers, because it is not worth a restart.
		files["config"] += quietKerberos
	}

	return &corev1.ConfigMap{APIVersion: "v1", Kind: "ConfigMap", Name: b.Name(id), Data: files}
}
