//go:build lab

package e2e

import (
	"context"
	"os"
	"regexp"
	"strings"
	"testing"

	"github.com/castellan-storage/castellan/lab/guide"
	"github.com/castellan-storage/castellan/lab/testlab"
)

// refusesUnsignedHeaders reports whether the gateways have the defect of docs/reference/ceph-versions.md.
func (c *cluster) refusesUnsignedHeaders(t *testing.T) bool {
	t.Helper()
	return regexp.MustCompile(` (19\.2\.6|20\.2\.4)\b`).MatchString(c.toolboxScript(t, "radosgw --version"))
}

// acceptUnsignedHeaders applies the documented remedy for that defect, if the gateways have it.
func (c *cluster) acceptUnsignedHeaders(t *testing.T) {
	t.Helper()
	if c.refusesUnsignedHeaders(t) {
		c.terminal(t).run(t, guide.Versions.Command(t, `"rgw_sigv4_insecure":"true"`))
		c.awaitOutput(t, "ceph config get client.rgw rgw_sigv4_insecure", "true")
	}
}

// TestS3Clients backs up and restores files through a bucket claim, with clients that do not use AWS's SDK for Go as it is.
func TestS3Clients(t *testing.T) {
	programs := map[string]string{"restic": installConda(t, "restic=0.18.1") + "/restic", "rclone": "/usr/bin/rclone"}
	c := startOneNode(t, "s3clients")
	c.up(t)
	c.smallStore(t)
	d := diagnosis{c}

	for name, path := range programs {
		program, err := os.ReadFile(path)
		noError(t, err)
		_, err = c.ceph.Tool(t.Context(), program, "sh", "-c", "mkdir -p /tmp/clients && cat >/tmp/clients/$0 && chmod +x /tmp/clients/$0", name)
		noError(t, err)

		version, _, _ := strings.Cut(c.toolboxScript(t, "HOME=/tmp /tmp/clients/"+name+" version"), "\n")
		t.Logf("RAN WITH %s", strings.Join(strings.Fields(version)[:2], " "))
	}

	clients := c.claimBucket(t) + `cd /tmp/clients; url=http://$BUCKET_HOST:$BUCKET_PORT
export HOME=$PWD RESTIC_PASSWORD=test RESTIC_REPOSITORY=s3:$url/$BUCKET_NAME/` + uniqueName("restic") + `
rclone() { ./rclone -q --retries=1 --s3-provider=Ceph --s3-no-check-bucket --s3-env-auth --s3-endpoint=$url "$@"; }
`
	c.toolboxScript(t, clients+"rm -rf data restored copy; mkdir data; head -c 40M /dev/urandom >data/large; for i in $(seq 100); do echo $i >data/$i; done")

	t.Run("rclone", func(t *testing.T) {
		c.toolboxScript(t, clients+"rclone sync --s3-upload-cutoff=5M data :s3:$BUCKET_NAME/rclone; rclone sync :s3:$BUCKET_NAME/rclone copy; diff -r data copy")
	})

	defective := c.refusesUnsignedHeaders(t)
	t.Run("the defect is shown", func(t *testing.T) {
		if !defective {
			t.Skip("this release of Ceph does not have it")
		}
		c.toolboxScript(t, clients+"! timeout 60 ./restic init 2>&1", "Access Denied")

		const note = `Note: +known defect: .* answers 403 to S3 uploads.*20\.2\.5`
		t.Log(d.expect(t, "", "verify rook-ceph-bucket", 2, `unsigned Content-Type.*\n+`+note))
		d.why(t, "-n default obc/app-bucket", note)
		d.why(t, "cluster", note)
	})

	c.acceptUnsignedHeaders(t)
	t.Run("restic", func(t *testing.T) {
		c.toolboxScript(t, clients+`./restic init; ./restic backup -q data; echo later >data/later; ./restic backup -q data
./restic forget -q --keep-last 1 --prune; ./restic check --read-data; ./restic restore latest --target restored; diff -r data restored/data`)
		d.expect(t, "", "verify rook-ceph-bucket", 0, " 0 failed")
	})

	if defective {
		c.terminal(t).run(t, guide.Versions.Command(t, `"rgw_sigv4_insecure":null`))
		testlab.Until(t, stepTimeout, "the gateway checks signatures strictly again", func(ctx context.Context) error {
			_, err := d.try(ctx, "", "verify rook-ceph-bucket", 2, "unsigned Content-Type")
			return err
		})
	}
}
