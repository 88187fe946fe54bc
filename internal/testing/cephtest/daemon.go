package cephtest

// DaemonOption configures a simulated daemon.
type DaemonOption func(*daemonSpec)

type daemonSpec struct {
	version, host string
	location      map[string]string
}

// Version is the version a daemon runs, e.g. "20.2.4".
func Version(v string) DaemonOption { return func(d *daemonSpec) { d.version = v } }

// OnHost is the host name a daemon reports.
func OnHost(h string) DaemonOption { return func(d *daemonSpec) { d.host = h } }

// At is the CRUSH location of a mon, from bucket type to name.
func At(location map[string]string) DaemonOption {
	return func(d *daemonSpec) { d.location = location }
}

func (c *Cluster) daemon(opts []DaemonOption) daemonSpec {
	d := daemonSpec{version: c.version}
	for _, o := range opts {
		o(&d)
	}
	return d
}
