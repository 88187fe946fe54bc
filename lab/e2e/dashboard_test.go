//go:build lab

package e2e

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"

	"github.com/castellan-storage/castellan/lab/ceph"
	"github.com/castellan-storage/castellan/lab/testlab"
)

// User-facing names.
const (
	dashboardService  = "rook-ceph-mgr-dashboard"
	dashboardPassword = "rook-ceph-dashboard-password"
)

// testMetrics scrapes the mgr through its Service.
func testMetrics(t *testing.T, c *cluster) {
	c.patch(t, `{"spec":{"monitoring":{"metricsDisabled":false}}}`)
	begun := time.Now()
	testlab.Until(t, stepTimeout, "the mgr serves metrics", func(ctx context.Context) error {
		out, err := c.curl(ctx, nil, "http://rook-ceph-mgr:9283/metrics")
		if err == nil && !bytes.Contains(out, []byte("ceph_health_status")) {
			err = fmt.Errorf("%d bytes without ceph_health_status", len(out))
		}
		return err
	})
	measured(t, "mgr/from-spec-to-metrics", time.Since(begun))
	c.patch(t, `{"spec":{"monitoring":{"metricsDisabled":true}}}`)
	testlab.Until(t, stepTimeout, "the module prometheus is off", func(ctx context.Context) error { return c.module(ctx, "prometheus", false) })
	c.untilHealthy(t, stepTimeout, c.ceph.OSDs)
}

// testDashboard enables the dashboard, changes its TLS setting, port, password and active mgr, and
// disables it.
func testDashboard(t *testing.T, c *cluster) {
	c.allowDashboard(t)
	c.patch(t, `{"spec":{"dashboard":{"enabled":true,"ssl":true}}}`)
	first := c.untilLogin(t, "tls", "https://"+dashboardService+":8443")
	for _, step := range []struct{ name, patch, url string }{
		{"port", `{"spec":{"dashboard":{"port":8450}}}`, "https://" + dashboardService + ":8450"},
		{"prefix", `{"spec":{"dashboard":{"port":null,"urlPrefix":"/ceph"}}}`, "https://" + dashboardService + ":8443/ceph"},
		{"plain", `{"spec":{"dashboard":{"ssl":false,"urlPrefix":null}}}`, "http://" + dashboardService + ":7000"},
		{"tls-again", `{"spec":{"dashboard":{"ssl":true}}}`, "https://" + dashboardService + ":8443"},
	} {
		c.patch(t, step.patch)
		if again := c.untilLogin(t, step.name, step.url); again != first {
			t.Errorf("%s: the password has changed", step.name)
		}
	}
	c.changePassword(t, first)
	c.patch(t, `{"spec":{"dashboard":{"enabled":false}}}`)
	testlab.Until(t, stepTimeout, "nothing of the dashboard is left", func(ctx context.Context) error {
		_, err := c.lab.Kube().CoreV1().Services(ceph.Namespace).Get(ctx, dashboardService, metav1.GetOptions{})
		if err == nil {
			return errors.New("its Service is there")
		}
		var options []struct{ Name string }
		if err := c.cephJSON(ctx, &options, "config", "dump"); err != nil {
			return err
		}
		for _, o := range options {
			for _, ours := range []string{"ssl", "server_port", "ssl_server_port", "url_prefix"} {
				if o.Name == "mgr/dashboard/"+ours {
					return errors.New(o.Name + " is set")
				}
			}
		}
		return c.module(ctx, "dashboard", false)
	})
	c.untilHealthy(t, stepTimeout, c.ceph.OSDs)
	var crashes []json.RawMessage
	if err := c.cephJSON(t.Context(), &crashes, "crash", "ls-new"); err != nil || len(crashes) != 0 {
		t.Errorf("crashes: %s, %v", crashes, err)
	}
}

// changePassword edits the Secret, as a user would.
func (c *cluster) changePassword(t *testing.T, old string) {
	t.Helper()
	const url = "https://" + dashboardService + ":8443"
	const text = "Another-Password-7\n" // as an editor leaves it
	var before struct{ Password string }
	noError(t, c.cephJSON(t.Context(), &before, "dashboard", "ac-user-show", "admin"))

	b, err := json.Marshal(map[string]any{"stringData": map[string]string{"password": text}})
	if err != nil {
		t.Fatal(err)
	}
	if _, err := c.lab.Kube().CoreV1().Secrets(ceph.Namespace).Patch(t.Context(), dashboardPassword, types.MergePatchType, b, metav1.PatchOptions{}); err != nil {
		t.Fatal(err)
	}
	begun := time.Now()

	// Ceph disables the account after ten failed logins, so the new password is tried only once Ceph has it.
	testlab.Until(t, stepTimeout, "Ceph has the new password", func(ctx context.Context) error {
		var now struct{ Password string }
		if err := c.cephJSON(ctx, &now, "dashboard", "ac-user-show", "admin"); err != nil {
			return err
		}
		if now == before {
			return errors.New("its hash is unchanged")
		}
		return nil
	})
	testlab.Until(t, stepTimeout, "the new password logs in", func(ctx context.Context) error { return c.login(ctx, url, strings.TrimSpace(text)) })
	measured(t, "dashboard/from-secret-to-login", time.Since(begun))
	if err := c.login(t.Context(), url, old); err == nil {
		t.Error("the old password logs in, too")
	}
	// The standby mgr must serve it after a failover.
	if _, err := c.ceph.Tool(t.Context(), nil, "ceph", "mgr", "fail"); err != nil {
		t.Fatal(err)
	}
	begun = time.Now()
	testlab.Until(t, stepTimeout, "the other mgr lets it log in", func(ctx context.Context) error { return c.login(ctx, url, strings.TrimSpace(text)) })
	measured(t, "dashboard/on-the-other-mgr", time.Since(begun))
}

// allowDashboard makes the dashboard module available. Lab mgrs skip unneeded modules by default.
func (c *cluster) allowDashboard(t *testing.T) {
	t.Helper()
	maps := c.lab.Kube().CoreV1().ConfigMaps(ceph.Namespace)
	m, err := maps.Get(t.Context(), "rook-config-override", metav1.GetOptions{})
	if err != nil {
		t.Fatal(err)
	}
	text := strings.Replace(m.Data["config"], " dashboard ", " ", 1)
	if text == m.Data["config"] {
		return // by an earlier run
	}
	m.Data["config"] = text
	if _, err := maps.Update(t.Context(), m, metav1.UpdateOptions{}); err != nil {
		t.Fatal(err)
	}
	if err := c.lab.Kube().CoreV1().Pods(ceph.Namespace).DeleteCollection(t.Context(), metav1.DeleteOptions{}, metav1.ListOptions{LabelSelector: "app=rook-ceph-mgr"}); err != nil {
		t.Fatal(err)
	}
	testlab.Until(t, stepTimeout, "the mgr offers it", func(ctx context.Context) error { return c.module(ctx, "dashboard", false) })
}

// module returns nil if the active mgr has the module in the given state.
func (c *cluster) module(ctx context.Context, name string, on bool) error {
	var m struct {
		Enabled  []string `json:"enabled_modules"`
		Disabled []struct {
			Name   string
			CanRun bool   `json:"can_run"`
			Error  string `json:"error_string"`
		} `json:"disabled_modules"`
	}
	if err := c.cephJSON(ctx, &m, "mgr", "module", "ls"); err != nil {
		return err
	}
	for _, e := range m.Enabled {
		if e == name && !on {
			return errors.New(name + " is on")
		}
		if e == name {
			return nil
		}
	}
	for _, d := range m.Disabled {
		if d.Name != name {
			continue
		}
		if on {
			return errors.New(name + " is off")
		}
		if !d.CanRun {
			return fmt.Errorf("%s cannot run: %s", name, d.Error)
		}
		return nil
	}
	return errors.New("there is no module " + name)
}

// untilLogin waits until the Secret's password is accepted at url, and returns it.
func (c *cluster) untilLogin(t *testing.T, name, url string) (password string) {
	t.Helper()
	begun := time.Now()
	testlab.Until(t, stepTimeout, "admin logs in at "+url, func(ctx context.Context) error {
		s, err := c.lab.Kube().CoreV1().Secrets(ceph.Namespace).Get(ctx, dashboardPassword, metav1.GetOptions{})
		if err != nil {
			return err
		}
		password = string(s.Data["password"])
		return c.login(ctx, url, password)
	})
	measured(t, "dashboard/"+name, time.Since(begun))
	if out, err := c.curl(t.Context(), nil, url+"/"); err != nil || !bytes.Contains(out, []byte("<html")) {
		t.Errorf("%s: its page is %.200q, %v", name, out, err)
	}
	return password
}

// login returns nil if the dashboard accepts this admin password.
func (c *cluster) login(ctx context.Context, url, password string) error {
	body, err := json.Marshal(map[string]string{"username": "admin", "password": password})
	if err != nil {
		return err
	}
	out, err := c.curl(ctx, body, url+"/api/auth", "-X", "POST",
		"-H", "Accept: application/vnd.ceph.api.v1.0+json", "-H", "Content-Type: application/json", "--data-binary", "@-")
	if err != nil {
		return err
	}
	var got struct{ Token string }
	if err := json.Unmarshal(out, &got); err != nil {
		return fmt.Errorf("reading what the dashboard answers: %w", err)
	}
	if got.Token == "" {
		return errors.New("the dashboard gave no token")
	}
	return nil
}

// curl fetches a URL from the toolbox. The body is passed on stdin to keep passwords out of argv.
func (c *cluster) curl(ctx context.Context, stdin []byte, url string, args ...string) ([]byte, error) {
	ctx, cancel := context.WithTimeout(ctx, 20*time.Second)
	defer cancel()
	return c.ceph.Tool(ctx, stdin, append([]string{"curl", "-skSLf", "--max-time", "10", url}, args...)...)
}
