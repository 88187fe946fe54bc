//go:build lab

package e2e

import (
	"context"
	"fmt"
	"io"
	"os"
	"strings"
	"testing"

	"github.com/castellan-storage/castellan/lab/ceph"
	"github.com/castellan-storage/castellan/lab/command"
	"github.com/castellan-storage/castellan/lab/network"
	"github.com/castellan-storage/castellan/lab/testlab"
)

// integrations runs servers and their clients from this machine in the lab's network, at network.ControlIP.
type integrations struct {
	*cluster
	store cephObject
	// dir has tls.crt and tls.key, which all servers use, and the files of testdata/integrations.
	dir string
	// enter is the command that enters the lab's network.
	enter []string
	// env holds shell assignments for each script.
	env string
}

// TestObjectIntegrations connects a store to Vault, RabbitMQ and Keystone as the examples do. Each subtest
// can run alone. The last one deletes the store.
// The test installs and starts all three, and crashes the broker. Debian's gateway cannot send to Kafka.
func TestObjectIntegrations(t *testing.T) {
	c := start(t, "integrations", 3)
	c.up(t)
	g := c.newIntegrations(t)
	g.store = cephObject{c, t, "CephObjectStore", "my-store"}
	// librabbitmq compares even an address with the DNS names.
	g.sh(t, `openssl req -x509 -newkey rsa:2048 -nodes -subj /CN=lab -keyout tls.key -out tls.crt -addext subjectAltName=DNS:$host,DNS:$ip,IP:$ip`)
	g.secret(t, "my-store-tls", "--from-file="+g.dir+"/tls.crt", "--from-file="+g.dir+"/tls.key")
	g.secret(t, "my-store-ca", "--from-file=cabundle="+g.dir+"/tls.crt")
	g.create(t, readExample(t, "object-store-minimal.yaml", "port: 80", "port: 80\n    securePort: 443\n    sslCertificateRef: my-store-tls"))
	g.awaitGateways(t)
	g.env = "gateway=" + c.lab.MustKubectl(t, "-n", ceph.Namespace, "get", "service", "rook-ceph-rgw-my-store", "-o=jsonpath={.spec.clusterIP}") + "\n"
	// Debian 12's curl signs uploads to a directory and query strings wrongly.
	g.env += "curl() { " + installConda(t, "curl=8.23.0") + `/curl "$@"; }` + "\n"

	for _, part := range []struct {
		name string
		run  func(*testing.T, integrations)
	}{{"Vault", testVault}, {"RabbitMQ", testRabbitMQ}, {"a Kafka login is stored", testKafkaLogin}, {"Keystone", testKeystone}} {
		t.Run(part.name, func(t *testing.T) {
			g.store.t = t
			part.run(t, g)
		})
	}
}

func (c *cluster) newIntegrations(t *testing.T) integrations {
	t.Helper()
	g := integrations{cluster: c, dir: t.TempDir(), enter: []string{"nsenter", fmt.Sprintf("--net=/proc/%d/ns/net", c.lab.Status(t).Components[0].Pid)}}
	noError(t, os.CopyFS(g.dir, os.DirFS("testdata/integrations")))
	return g
}

// awaitGateways waits until only gateways with the store's current settings run. The store is ready as soon as its
// Deployment has rolled out, but the Service sends requests to a terminating gateway for a moment longer.
func (g integrations) awaitGateways(t *testing.T) {
	t.Helper()
	g.store.ready()

	testlab.Until(t, stepTimeout, "the former gateways are gone", func(context.Context) error {
		terminating := g.lab.MustKubectl(t, "-n", ceph.Namespace, "get", "pods", "--selector=app=rook-ceph-rgw",
			"-o", "jsonpath={.items[?(@.metadata.deletionTimestamp)].metadata.name}")
		if terminating != "" {
			return fmt.Errorf("still terminating: %s", terminating)
		}
		return nil
	})
}

// serveVault starts Vault with TLS on port 8200, and lets later scripts use it as root. It needs tls.crt and tls.key.
func (g *integrations) serveVault(t *testing.T) {
	t.Helper()
	g.env += "PATH=" + installConda(t, "vault=1.21.4") + ":$PATH; export VAULT_ADDR=http://127.0.0.1:8100 VAULT_TOKEN=root\n"
	g.serve(t, "vault", "vault server -dev -dev-no-store-token -dev-root-token-id=root -dev-listen-address=127.0.0.1:8100 -config=vault.hcl", "vault secrets list")
}

func testVault(t *testing.T, g integrations) {
	g.serveVault(t)
	noError(t, os.WriteFile(g.dir+"/policy.hcl", []byte(readExample(t, "object-store-vault.hcl")), 0o600))
	const newToken = "vault token create -orphan -policy=my-store -period=768h -field=token >token"
	g.sh(t, `vault secrets enable transit; vault write -f transit/keys/reports; vault policy write my-store policy.hcl; `+newToken)
	g.secret(t, "my-store-vault", "--from-file="+g.dir+"/token", "--from-file=cert="+g.dir+"/tls.crt", "--from-file=key="+g.dir+"/tls.key")
	g.lab.Apply(t, readExample(t, "object-store-vault.yaml", "vault.example.net", network.ControlIP))
	defer g.store.kubectl("patch", "--type=merge", "-p", `{"spec": {"security": null}}`)
	g.awaitGateways(t)
	g.newCephObject(t, "CephObjectStoreUser", "sse", "store: my-store").ready()
	g.load(t, ceph.Namespace, "secret/rook-ceph-object-user-my-store-sse")

	t.Log("SSE-KMS with the transit engine, and SSE-S3 by request and by default")
	g.sh(t, `s3 /sse -X PUT; echo clear text | tee plain >small; s3 /sse/ -T plain
s3 /sse/kms -T small -H x-amz-server-side-encryption:aws:kms -H x-amz-server-side-encryption-aws-kms-key-id:reports
s3 /sse/s3 -T small -H x-amz-server-side-encryption:AES256
s3 '/sse?encryption=' -T encryption.xml; head -c 9M /dev/urandom >large; s3 /sse/ -T large
vault write -f transit/keys/reports/rotate >/dev/null
for name in kms s3; do s3 /sse/$name | cmp - small; done; s3 /sse/large | cmp - large
for name in kms s3 large; do echo $name $(s3 /sse/$name -I | grep -i ^x-amz-server-side-encryption:); done
vault list transit/keys`, "kms x-amz-server-side-encryption: aws:kms", "s3 x-amz-server-side-encryption: AES256", "large x-amz-server-side-encryption: AES256", "sse-s3-")
	g.toolboxScript(t, `pool=my-store.rgw.buckets.data
for name in plain kms s3; do rados -p $pool get $(rados -p $pool ls | grep _$name$) /tmp/stored; echo $name $(grep -c 'clear text' /tmp/stored); done`,
		"plain 1", "kms 0", "s3 0")

	degraded := func() string {
		return g.lab.MustKubectl(t, "-n", ceph.Namespace, "get", "cephobjectstore", "my-store", "-o", `jsonpath={.status.conditions[?(@.reason=="KMSUnavailable")].message}`)
	}
	if message := degraded(); message != "" {
		t.Errorf("the store says %q, want no report while Vault works", message)
	}

	t.Log("a revoked token, and its successor with a client certificate and the kv engine")
	g.sh(t, `vault token revoke $(cat token); for name in plain kms s3; do echo $name $(status /sse/$name); done
vault secrets enable -path=rgw kv-v2; until openssl rand -base64 32 | tr -d '\n' | vault kv put rgw/reports key=-; do sleep 1; done; `+newToken,
		"plain 200", "kms 4", "s3 4")
	g.store.expect("Degraded", "KMSUnavailable", "permission denied")
	token, err := os.ReadFile(g.dir + "/token")
	noError(t, err)
	g.lab.MustKubectl(t, "-n", ceph.Namespace, "patch", "secret", "my-store-vault", "-p", fmt.Sprintf(`{"stringData": {"token": %q}}`, token))
	mutual := `{"VAULT_ADDR": "https://` + network.ControlIP + `:8443", "VAULT_CLIENT_CERT": "my-store-vault", "VAULT_CLIENT_KEY": "my-store-vault"`
	g.store.kubectl("patch", "--type=merge", "-p", `{"spec": {"security": {"s3": {"connectionDetails": `+mutual+`}},
		"kms": {"connectionDetails": `+mutual+`, "VAULT_SECRET_ENGINE": "kv", "VAULT_BACKEND_PATH": "rgw"}}}}}`)
	g.awaitGateways(t)
	g.sh(t, `s3 /sse/kv -T small -H x-amz-server-side-encryption:aws:kms -H x-amz-server-side-encryption-aws-kms-key-id:reports
for name in kv s3; do s3 /sse/$name | cmp - small; done
for name in plain kms s3 large kv ''; do s3 /sse/$name -X DELETE; done
vault list -format=json transit/keys | jq -c .`, `["reports"]`)
	if message := degraded(); message != "" {
		t.Errorf("the store says %q, want no report with the new token", message)
	}

	t.Log("a token that is about to expire, and a sealed Vault")
	g.sh(t, "vault token create -orphan -policy=my-store -period=200s -field=token >token")
	token, err = os.ReadFile(g.dir + "/token")
	noError(t, err)
	g.lab.MustKubectl(t, "-n", ceph.Namespace, "patch", "secret", "my-store-vault", "-p", fmt.Sprintf(`{"stringData": {"token": %q}}`, token))
	g.store.expect("Degraded", "CredentialExpiring")
	g.sh(t, "vault operator seal")
	g.store.expect("Degraded", "KMSUnavailable", "sealed")
}

func testRabbitMQ(t *testing.T, g integrations) {
	g.env += "PATH=" + installConda(t, "rabbitmq-server=4.2.5") + `:$PATH
export RABBITMQ_NODENAME=rabbit@localhost RABBITMQ_CONFIG_FILE=$PWD/rabbitmq.conf RABBITMQ_ENABLED_PLUGINS_FILE=$PWD/rabbitmq.plugins
export RABBITMQ_MNESIA_BASE=$PWD/rabbitmq RABBITMQ_LOG_BASE=$PWD/rabbitmq
rabbit() { curl -sSf -u admin:admin -H content-type:application/json http://127.0.0.1:15672/api"$@"; }
received() { rabbit /queues/team-a/reports/get -d '{"count": 100, "ackmode": "ack_requeue_true", "encoding": "auto"}' |
	jq -r 'map(.payload | fromjson | .Records[].s3.object.key) | unique | join(" ")'; }
`
	const broker = "rabbitmq-server"
	kill := g.serve(t, "rabbitmq", broker, "rabbit /overview")
	g.sh(t, "rabbit /definitions -d @rabbitmq.json")
	g.store.kubectl("patch", "--type=merge", "-p", `{"spec": {"allowUsersInNamespaces": ["team-a"], "gateway": {"caBundleRef": "my-store-ca"}}}`)
	g.awaitGateways(t)
	g.create(t, "{apiVersion: v1, kind: Namespace, metadata: {name: team-a}}\n")
	g.create(t, readExample(t, "storageclass-bucket.yaml"))
	g.create(t, readExample(t, "bucket-notification-amqp.yaml", "rabbitmq.example.net", network.ControlIP))
	g.lab.MustKubectl(t, "-n", "team-a", "wait", "--timeout=2m", "--for=jsonpath={.status.phase}=Bound", "obc/reports")
	g.load(t, "team-a", "secret/reports")
	g.load(t, "team-a", "configmap/reports")
	g.until(t, "the bucket has the notification", `s3 "/$BUCKET_NAME?notification=" | grep reports`)
	g.sh(t, `s3 /$BUCKET_NAME/before -T tls.crt`)
	g.until(t, "the event is in the queue", `test "$(received)" = before`)

	t.Log("the broker crashes")
	kill()
	g.sh(t, `for i in 1 2 3; do s3 /$BUCKET_NAME/during$i -T tls.crt; done`)
	g.serve(t, "rabbitmq", broker, "rabbit /overview")
	g.until(t, "no event is missing", `test "$(received)" = "before during1 during2 during3"`)

	// A bucket with objects outlives its claim, and would block the deletion of the store.
	g.lab.MustKubectl(t, "-n", "team-a", "delete", "obc/reports", "--timeout=2m")
	g.purgeKeptBuckets(t)
}

// testKafkaLogin stops short of a broker, because Debian builds the gateway without librdkafka.
func testKafkaLogin(t *testing.T, g integrations) {
	const password = "a/b+c%41:d&e="
	g.secret(t, "kafka-login", "--from-literal=user=ann", "--from-literal=password="+password)
	g.newCephObject(t, "CephBucketTopic", "kafka", `objectStoreName: my-store, objectStoreNamespace: `+ceph.Namespace+`, endpoint: {kafka: {
  uri: "kafka://127.0.0.1:1", useSSL: true, userSecretRef: {name: kafka-login, key: user}, passwordSecretRef: {name: kafka-login, key: password}}}`).ready()
	g.toolboxScript(t, `radosgw-admin topic get --topic=kafka --rgw-realm=my-store --rgw-zonegroup=my-store --rgw-zone=my-store | jq -r .dest.push_endpoint`,
		"kafka://ann:"+password+"@127.0.0.1:1")
}

func testKeystone(t *testing.T, g integrations) {
	// Unlike the package keystone, these contain no service.
	installPackages(t, "python3-keystone", "python3-gunicorn", "python3-openstackclient", "python3-swiftclient")
	g.env += `PATH=/usr/bin:$PATH
export OS_KEYSTONE_CONFIG_DIR=$PWD OS_AUTH_URL=https://$ip:5000/v3 OS_IDENTITY_API_VERSION=3 OS_CACERT=$PWD/tls.crt
export OS_USER_DOMAIN_NAME=Default OS_PROJECT_DOMAIN_NAME=Default
as() { OS_USERNAME=$1 OS_PASSWORD=$1-password OS_PROJECT_NAME=$2 "${@:3}"; }
`
	g.sh(t, `manage() { keystone-manage --config-file keystone.conf "$@"; }
manage db_sync; for keys in fernet credential; do manage ${keys}_setup --keystone-user root --keystone-group root; done
manage bootstrap --bootstrap-password admin-password --bootstrap-public-url $OS_AUTH_URL --bootstrap-region-id RegionOne`)
	kill := g.serve(t, "keystone", "python3 -m gunicorn --bind $ip:5000 --certfile tls.crt --keyfile tls.key --timeout 300 keystone_app", "curl -sSf --cacert tls.crt $OS_AUTH_URL")
	g.sh(t, `as admin admin openstack <<END
project create service
project create team-a
project create team-b
user create --password rgw-password rgw
user create --password ann-password ann
user create --password bob-password bob
role add --user rgw --project service admin
role add --user ann --project team-a member
role add --user bob --project team-a reader
role add --user bob --project team-b member
service create --name swift object-store
endpoint create --region RegionOne swift public 'http://$gateway/swift/v1/AUTH_%(project_id)s'
END`)
	g.secret(t, "my-store-keystone", "--from-literal=OS_USERNAME=rgw", "--from-literal=OS_PASSWORD=rgw-password",
		"--from-literal=OS_PROJECT_NAME=service", "--from-literal=OS_USER_DOMAIN_NAME=Default")
	g.lab.Apply(t, readExample(t, "object-store-keystone.yaml", "keystone.example.net", network.ControlIP))
	g.awaitGateways(t)

	t.Log("Swift: a project's members, another project, a role that is not accepted")
	g.sh(t, `echo from swift >note; as ann team-a swift upload shared note; as ann team-a swift download shared note -o - | cmp - note
as ann team-a swift auth >ann; . ./ann; url=$OS_STORAGE_URL; unset OS_STORAGE_URL OS_AUTH_TOKEN
as bob team-b swift post shared; echo team-b lists "[$(as bob team-b swift list shared)]"; as bob team-b swift delete shared
for project in team-a team-b; do
	(eval "$(as bob $project swift auth)"; echo $project $(curl -so /dev/null -w '%{http_code}' -H "X-Auth-Token: $OS_AUTH_TOKEN" $url/shared/note))
done`, "team-b lists []", "team-a 401", "team-b 403")

	t.Log("S3 with EC2 credentials")
	g.sh(t, `eval "$(as ann team-a openstack ec2 credentials create -f shell -c access -c secret)"; AccessKey=$access
SecretKey=wrong; echo wrong key $(status /shared/note)
SecretKey=$secret; s3 /shared/note; s3 /shared/from-s3 -T note; as ann team-a swift list shared`, "wrong key 403", "from swift", "from-s3")

	t.Log("Swift at the root, without S3")
	g.store.kubectl("patch", "--type=merge", "-p", `{"spec": {"protocols": {"swift": {"urlPrefix": "/"}}}}`)
	g.awaitGateways(t)
	const atRoot = `. ./ann; OS_STORAGE_URL=${OS_STORAGE_URL/swift\//}; `
	g.sh(t, atRoot+`swift download shared from-s3 -o -`, "from swift")

	t.Log("a project's container blocks the deletion of the store")
	g.store.kubectl("delete", "--wait=false")
	g.store.expect("DeletionIsBlocked", "shared")
	g.sh(t, atRoot+`swift delete shared`)
	kill()
	g.store.delete()
}

// installConda installs a package from conda-forge and returns its bin directory.
func installConda(t *testing.T, spec string) string {
	t.Helper()
	out := strings.Fields(terminal{dir: repository}.run(t, "hack/conda-env "+spec))
	return out[len(out)-1]
}

// create applies manifests, and deletes their objects when the test ends.
func (g integrations) create(t *testing.T, manifests string) {
	t.Helper()
	g.lab.Apply(t, manifests)
	t.Cleanup(func() {
		if r, err := g.lab.Kubectl(context.Background(), strings.NewReader(manifests), "delete", "--ignore-not-found", "--timeout=2m", "-f", "-"); err != nil || r.Code != 0 {
			t.Errorf("cleaning up: %v %s", err, r.Stderr)
		}
	})
}

func (g integrations) secret(t *testing.T, name string, from ...string) {
	t.Helper()
	g.create(t, g.lab.MustKubectl(t, append([]string{"-n", ceph.Namespace, "create", "secret", "generic", name, "--dry-run=client", "-o=yaml"}, from...)...))
}

// load gives later scripts the keys of a Secret or ConfigMap as variables.
func (g *integrations) load(t *testing.T, namespace, object string) {
	t.Helper()
	g.env += g.lab.MustKubectl(t, "-n", namespace, "get", object, "-o=go-template="+shellVariables) + "\n"
}

// script returns the command for a bash script. Its function s3 takes a path, and then options of curl.
func (g integrations) script(script string, log io.Writer) command.Cmd {
	prelude := `ip=` + network.ControlIP + ` host=rook-ceph-rgw-my-store.` + ceph.Namespace + `.svc
s3() { curl -sS --fail-with-body --max-time 60 --cacert tls.crt --connect-to ::$gateway: -H x-amz-content-sha256:UNSIGNED-PAYLOAD \
	--aws-sigv4 aws:amz:default:s3 -u "$AccessKey$AWS_ACCESS_KEY_ID:$SecretKey$AWS_SECRET_ACCESS_KEY" https://$host"$@"; }
status() { s3 "$1" -o /dev/null -w '%{http_code}' 2>/dev/null; }
trap 'echo "failed: $BASH_COMMAND"' ERR
`
	return command.Cmd{
		Args: append(g.enter, "bash", "-eo", "pipefail", "-c", prelude+g.env+script),
		Dir:  g.dir, Env: []string{"HOME=" + g.dir, "no_proxy=*"}, Log: log, Contained: true,
	}
}

func (g integrations) try(ctx context.Context, script string) (string, error) {
	var out strings.Builder
	if err := command.Run(ctx, g.script(script, &out)); err != nil {
		return "", fmt.Errorf("%w\n%s", err, &out)
	}
	return out.String(), nil
}

// sh runs a script and checks that its output contains all words.
func (g integrations) sh(t *testing.T, script string, words ...string) {
	t.Helper()
	out, err := g.try(stepContext(t), script)
	noError(t, err)
	for _, w := range words {
		if !strings.Contains(out, w) {
			t.Errorf("%q is missing from:\n%s", w, out)
		}
	}
}

func (g integrations) until(t *testing.T, what, script string) {
	t.Helper()
	testlab.Until(t, stepTimeout, what, func(ctx context.Context) error {
		_, err := g.try(ctx, script)
		return err
	})
}

// serve starts a server and waits until the script ready succeeds. kill ends all its processes without warning.
func (g integrations) serve(t *testing.T, name, server, ready string) (kill func()) {
	t.Helper()
	var log strings.Builder
	ctx, cancel := context.WithCancel(t.Context())
	// The shell is the first process of its PID namespace, whose end kills the others.
	p, err := command.Start(ctx, g.script("trap exit TERM; setsid "+server+" & wait", &log))
	kill = func() {
		cancel()
		<-p.Done()
	}
	noError(t, err)
	t.Cleanup(func() {
		if kill(); t.Failed() {
			t.Logf("the log of %s ends with:\n%s", name, log.String()[max(0, log.Len()-8000):])
		}
	})
	g.until(t, name+" answers", ready)
	return kill
}
