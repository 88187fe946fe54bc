package export

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"net"
	"net/url"
	"slices"
	"strconv"
	"strings"

	"github.com/castellan-storage/castellan/internal/ceph/rgw"
	"github.com/castellan-storage/castellan/internal/kit"
	"github.com/castellan-storage/castellan/internal/names"
	"github.com/castellan-storage/castellan/internal/objectstore"
)

const (
	storeName         = "external-store"
	certificateSecret = "ceph-rgw-tls-cert"
	// adminCaps are the capabilities that Rook's export gives the gateway's admin user, and that to write metadata, for supplied keys.
	adminCaps = "buckets=*;users=*;usage=read;metadata=*;zone=read;info=read"
	// accountsRelease is the first major version of Ceph that has accounts.
	accountsRelease = 19
)

// planGateway adds a CephObjectStore and a bucket StorageClass, and plans to create the gateway's admin user if it is missing.
func (e *export) planGateway(ctx context.Context) (err error) {
	if e.Gateway == "" {
		return nil
	}

	if err := e.addStore(); err != nil {
		return err
	}
	e.site, err = e.findSite(ctx)
	if err != nil {
		return err
	}

	admin, err := e.site.User(ctx, rgw.Tool(e.ceph), objectstore.AdminUser)
	if admin == nil {
		caps := adminCaps
		if e.monmap.MinMonRelease >= accountsRelease {
			caps += ";accounts=*"
		}
		e.changes = append(e.changes, e.site.Command("user create", "--uid="+objectstore.AdminUser, "--display-name=RGW Admin Ops User", "--caps="+caps))
	}

	e.addClass("ceph-bucket", e.Namespace+"."+names.BucketProvisioner, object{"objectStoreName": storeName, "objectStoreNamespace": e.Namespace})
	return err
}

// addStore adds the manifest of a CephObjectStore for the gateway, and keeps a typed copy in e.store.
func (e *export) addStore() error {
	address := e.Gateway
	if !strings.Contains(address, "://") {
		address = "http://" + e.Gateway
		if e.Certificate != "" {
			address = "https://" + e.Gateway
		}
	}

	invalid := fmt.Errorf("--rgw-endpoint: %q is not of the form http[s]://host[:port]; a certificate needs https", e.Gateway)
	endpoint, err := url.Parse(address)
	if err != nil {
		return invalid
	}
	schemeFits := endpoint.Scheme == "https" || (endpoint.Scheme == "http" && e.Certificate == "")
	if endpoint.Hostname() == "" || len(endpoint.Path) > 1 || !schemeFits {
		return invalid
	}

	hostField := "hostname"
	portField := "port"
	defaultPort := "80"
	if net.ParseIP(endpoint.Hostname()) != nil {
		hostField = "ip"
	}
	if endpoint.Scheme == "https" {
		portField = "securePort"
		defaultPort = "443"
	}

	port, err := strconv.ParseUint(cmp.Or(endpoint.Port(), defaultPort), 10, 16)
	if err != nil || port == 0 {
		return invalid
	}

	gateway := object{portField: port, "externalRgwEndpoints": []object{{hostField: endpoint.Hostname()}}}
	if e.Certificate != "" {
		if strings.Contains(e.Certificate, "PRIVATE KEY") {
			return errors.New("--rgw-tls-cert-path: the file has a private key; pass only certificates")
		}
		gateway["sslCertificateRef"] = certificateSecret
		e.objects = append(e.objects, e.secret(certificateSecret, map[string]string{"cert": e.Certificate}))
	}

	e.addResource("CephObjectStore", storeName, object{"gateway": gateway})
	text, err := json.Marshal(e.objects[len(e.objects)-1])
	return cmp.Or(err, json.Unmarshal(text, &e.store))
}

// findSite returns the zone to export, which must be that of a running gateway. In a zone that no gateway serves, even reading
// a user would create pools.
func (e *export) findSite(ctx context.Context) (rgw.Site, error) {
	sites, err := rgw.ServedSites(ctx, e.ceph)
	if err != nil {
		return rgw.Site{}, err
	}

	for zone, site := range sites {
		if zone == e.Zone || (e.Zone == "" && len(sites) == 1) {
			return site, nil
		}
	}

	if len(sites) == 0 {
		return rgw.Site{}, errors.New("--rgw-endpoint: no gateway runs in this cluster; see `ceph status`")
	}
	return rgw.Site{}, fmt.Errorf("--rgw-zone-name: choose one of %s", kit.Few(slices.Sorted(maps.Keys(sites))))
}

// gatewaySecrets returns the Secret with the admin user's keys. It first tries the keys at the endpoint, which proves that the
// endpoint belongs to this cluster's realm.
func (e *export) gatewaySecrets(ctx context.Context) ([]object, error) {
	if e.store == nil {
		return nil, nil
	}

	admin, err := e.site.User(ctx, rgw.Tool(e.ceph), objectstore.AdminUser)
	if admin == nil || len(admin.Keys) == 0 {
		return nil, cmp.Or(err, fmt.Errorf("user %s has no key; add one with `radosgw-admin key create`", objectstore.AdminUser))
	}

	key := admin.Keys[0]
	store, err := (&objectstore.Opener{Transport: e.Transport}).Connect(e.store,
		objectstore.Connection{URL: objectstore.Direct(e.store).URL(), AccessKey: key.Access, SecretKey: key.Secret, Trust: e.Certificate})
	if err == nil {
		err = store.Ping(ctx)
	}
	if err != nil {
		return nil, fmt.Errorf("--rgw-endpoint: %s does not serve zone %s to %s: %w", e.Gateway, e.site.Zone, objectstore.AdminUser, err)
	}
	return []object{e.secret(objectstore.AdminUser, map[string]string{"accessKey": key.Access.Reveal(), "secretKey": key.Secret.Reveal()})}, nil
}
