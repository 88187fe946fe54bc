package v1

import (
	"cmp"
	"time"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/resource"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
)

// Defaults for auxiliary services.
const (
	// DefaultDashboardPort is the port of the dashboard over HTTP.
	DefaultDashboardPort = 7000
	// DefaultDashboardSSLPort is the port of the dashboard over HTTPS.
	DefaultDashboardSSLPort = 8443
	// DefaultMetricsPort is the port of the prometheus module of the mgr.
	DefaultMetricsPort = 9283
	// DefaultExporterPort is the port of ceph-exporter on each node.
	DefaultExporterPort = 9926
	// DefaultOSDMaintenanceTimeout is how long the OSDs of a drained failure domain are protected
	// from being marked out.
	DefaultOSDMaintenanceTimeout = 30 * time.Minute
)

// DashboardSpec is the web interface of the mgr. The user is admin, the
// password is in the Secret rook-ceph-dashboard-password.
type DashboardSpec struct {
	// Enabled turns on the dashboard.
	Enabled bool `json:"enabled,omitempty"`
	// URLPrefix is the path under which the dashboard is served behind a proxy.
	URLPrefix string `json:"urlPrefix,omitempty"`
	// Port is the dashboard's port. If unset or 0, it is 8443 with ssl and 7000 without.
	//
	// +kubebuilder:validation:Minimum=0
	// +kubebuilder:validation:Maximum=65535
	Port int `json:"port,omitempty"`
	// SSL serves HTTPS, with a self-signed certificate unless sslCertificateRef is set. Default: true, but a dashboard
	// that already serves HTTP keeps doing so.
	SSL *bool `json:"ssl,omitempty"`
	// SSLCertificateRef is a Secret of type kubernetes.io/tls in the cluster's namespace, whose certificate the
	// dashboard serves over HTTPS. A renewed certificate is applied automatically. If the field is removed, the
	// dashboard gets a self-signed certificate.
	//
	// +kubebuilder:validation:MinLength=1
	// +kubebuilder:validation:MaxLength=253
	// +kubebuilder:validation:Pattern=`^[a-z0-9]([-a-z0-9]*[a-z0-9])?(\.[a-z0-9]([-a-z0-9]*[a-z0-9])?)*$`
	SSLCertificateRef string `json:"sslCertificateRef,omitempty"`
	// PrometheusEndpoint is the URL of the Prometheus from which the dashboard
	// shows graphs.
	PrometheusEndpoint string `json:"prometheusEndpoint,omitempty"`
	// PrometheusEndpointSSLVerify checks the certificate of that Prometheus. Default: false.
	PrometheusEndpointSSLVerify bool `json:"prometheusEndpointSSLVerify,omitempty"`
}

// UsesTLS reports whether a new dashboard serves HTTPS.
func (d DashboardSpec) UsesTLS() bool { return d.SSL == nil || *d.SSL }

// EffectivePort returns the port of the dashboard, or the default for HTTP or HTTPS.
func (d DashboardSpec) EffectivePort() int {
	switch {
	case d.Port > 0:
		return d.Port
	case d.UsesTLS():
		return DefaultDashboardSSLPort
	default:
		return DefaultDashboardPort
	}
}

// MonitoringSpec configures metrics for Prometheus.
type MonitoringSpec struct {
	// Enabled creates ServiceMonitors; the Prometheus operator must be installed. Metrics are
	// served even without it.
	Enabled bool `json:"enabled,omitempty"`
	// MetricsDisabled turns off the metrics themselves: the prometheus module and the exporters.
	MetricsDisabled bool `json:"metricsDisabled,omitempty"`
	// ExternalMgrEndpoints are the addresses of an external cluster's mgrs.
	//
	// +nullable
	ExternalMgrEndpoints []corev1.EndpointAddress `json:"externalMgrEndpoints,omitempty"`
	// ExternalMgrPrometheusPort is the metrics port of the external mgrs, 9283 if unset or 0.
	//
	// +kubebuilder:validation:Minimum=0
	// +kubebuilder:validation:Maximum=65535
	ExternalMgrPrometheusPort uint16 `json:"externalMgrPrometheusPort,omitempty"`
	// Port is the port of the prometheus module, its Service and its container, 9283 if unset or 0.
	//
	// +kubebuilder:validation:Minimum=0
	// +kubebuilder:validation:Maximum=65535
	Port int `json:"port,omitempty"`
	// Interval is the time between two scrapes. Default: 10s.
	Interval *metav1.Duration `json:"interval,omitempty"`
	// Exporter configures ceph-exporter, which serves the performance counters of the daemons of
	// each node.
	Exporter *CephExporterSpec `json:"exporter,omitempty"`
}

// CephExporterSpec configures ceph-exporter.
type CephExporterSpec struct {
	// PerfCountersPrioLimit is the lowest priority that a counter needs to be served. 0 serves all counters, and 10
	// only a few.
	//
	// +kubebuilder:default=5
	PerfCountersPrioLimit int64 `json:"perfCountersPrioLimit,omitempty"`
	// StatsPeriodSeconds is how often the counters are read, in seconds.
	//
	// +kubebuilder:default=5
	StatsPeriodSeconds int64 `json:"statsPeriodSeconds,omitempty"`
	// HostNetwork runs the exporters on the host network. Default: the cluster's setting.
	//
	// +nullable
	HostNetwork *bool `json:"hostNetwork,omitempty"`
	// Port is the port of the exporters. Default: 9926.
	//
	// +kubebuilder:validation:Minimum=1
	// +kubebuilder:validation:Maximum=65535
	Port *int32 `json:"port,omitempty"`
}

// EffectiveExternalPort returns the port of external mgrs or its default.
func (m *MonitoringSpec) EffectiveExternalPort() int {
	return cmp.Or(int(m.ExternalMgrPrometheusPort), DefaultMetricsPort)
}

// EffectiveExporterPort returns the port of the exporters or its default.
func (m *MonitoringSpec) EffectiveExporterPort() int32 {
	if m.Exporter == nil || m.Exporter.Port == nil {
		return DefaultExporterPort
	}
	return *m.Exporter.Port
}

// LogCollectorSpec writes daemon logs to files under dataDirHostPath.
type LogCollectorSpec struct {
	// Enabled writes log files and rotates them. When off, logs go to the
	// container's output only.
	Enabled bool `json:"enabled,omitempty"`
	// Periodicity is how often logs are rotated: hourly, daily, weekly, monthly, 1h, 24h or 1d. Default: daily.
	//
	// +kubebuilder:validation:Pattern=`^$|^(hourly|daily|weekly|monthly|1h|24h|1d)$`
	Periodicity string `json:"periodicity,omitempty"`
	// MaxLogSize is the size at which a file is rotated early, a quantity of at least 1M, for
	// example 500M. Default: no limit.
	MaxLogSize *resource.Quantity `json:"maxLogSize,omitempty"`
}

// EffectivePeriodicity returns the logrotate period: hourly, daily, weekly or monthly.
func (l LogCollectorSpec) EffectivePeriodicity() string {
	switch l.Periodicity {
	case "1h":
		return "hourly"
	case "", "24h", "1d":
		return "daily"
	}
	return l.Periodicity
}

// CrashCollectorSpec gathers crash dumps.
type CrashCollectorSpec struct {
	// Disable removes the crash collectors.
	Disable bool `json:"disable,omitempty"`
	// DaysToRetain is the number of days Ceph keeps a crash report. 0 keeps reports forever.
	DaysToRetain uint `json:"daysToRetain,omitempty"`
}

// CephClusterHealthCheckSpec specifies how daemons and the cluster are checked.
type CephClusterHealthCheckSpec struct {
	// DaemonHealth are the checks that this operator runs.
	//
	// +nullable
	DaemonHealth DaemonHealthSpec `json:"daemonHealth,omitzero"`
	// LivenessProbe changes the liveness probes, by daemon type (mon, mgr, osd,
	// mds, ...).
	LivenessProbe map[KeyType]*ProbeSpec `json:"livenessProbe,omitempty"`
	// StartupProbe changes the startup probes, by daemon type.
	StartupProbe map[KeyType]*ProbeSpec `json:"startupProbe,omitempty"`
	// MuteHealthWarning mutes or unmutes Ceph health checks by code, such as OSD_NEARFULL.
	//
	// +kubebuilder:validation:MinProperties=0
	// +kubebuilder:validation:MaxProperties=10
	// +kubebuilder:validation:XValidation:rule="self.all(k, k.matches('^[A-Z]+(_[A-Z]+)+$'))",message="the keys of muteHealthWarning must be health codes of Ceph: upper case words joined by '_'; for example, OSD_NEARFULL"
	MuteHealthWarning map[string]HealthWarningMuteSpec `json:"muteHealthWarning,omitempty"`
}

// HealthWarningMutePolicy is what to do with a health code.
type HealthWarningMutePolicy string

const (
	// HealthWarningMute keeps the health check from affecting the cluster's health.
	HealthWarningMute HealthWarningMutePolicy = "mute"
	// HealthWarningUnmute lets the health check affect the cluster's health again.
	HealthWarningUnmute HealthWarningMutePolicy = "unmute"
)

// HealthWarningMuteSpec is what to do with a health code.
type HealthWarningMuteSpec struct {
	// Policy is mute or unmute.
	//
	// +kubebuilder:validation:Enum=mute;unmute
	Policy HealthWarningMutePolicy `json:"policy"`
}

// Defaults of the checks of this operator.
const (
	// DefaultMonHealthInterval is how often the quorum is checked.
	DefaultMonHealthInterval = 45 * time.Second
	// DefaultMonOutTimeout is how long a mon may be out of quorum before it is
	// replaced.
	DefaultMonOutTimeout = 600 * time.Second
	// DefaultStatusInterval is how often the health of the cluster is read.
	DefaultStatusInterval = 60 * time.Second
	// DefaultOSDHealthInterval is how often the state of the OSDs is read.
	DefaultOSDHealthInterval = 60 * time.Second
)

// DaemonHealthSpec are the checks that this operator runs.
type DaemonHealthSpec struct {
	// Status reads the health of the cluster. Default: every 60s.
	//
	// +nullable
	Status HealthCheckSpec `json:"status,omitzero"`
	// Monitor checks mon quorum, every 45s by default. A mon that is out of quorum for `timeout` is failed over. The
	// timeout defaults to 600s, and 0 disables failover.
	//
	// +nullable
	Monitor HealthCheckSpec `json:"mon,omitzero"`
	// ObjectStorageDaemon checks the OSDs. Default: every 60s.
	//
	// +nullable
	ObjectStorageDaemon HealthCheckSpec `json:"osd,omitzero"`
}

// EffectiveInterval returns the interval, or the default when there is none.
func (h HealthCheckSpec) EffectiveInterval(otherwise time.Duration) time.Duration {
	if h.Interval == nil || h.Interval.Duration <= 0 {
		return otherwise
	}
	return h.Interval.Duration
}

// EffectiveTimeout returns the timeout, or the default if unset. "0" and "0s" return 0, meaning no
// timeout. An invalid value returns the default and false.
func (h HealthCheckSpec) EffectiveTimeout(otherwise time.Duration) (time.Duration, bool) {
	if h.Timeout == "" {
		return otherwise, true
	}
	timeout, err := time.ParseDuration(h.Timeout)
	if err != nil || timeout < 0 {
		return otherwise, false
	}
	return timeout, true
}

// DisruptionManagementSpec keeps node drains from making data unavailable.
type DisruptionManagementSpec struct {
	// ManagePodBudgets creates PodDisruptionBudgets that let one failure domain be drained at a
	// time. Default: true, but false for a cluster that Rook or Castellan 0.1.0 created.
	ManagePodBudgets *bool `json:"managePodBudgets,omitempty"`
	// OSDMaintenanceTimeout is how many minutes the OSDs of a drained failure domain are kept from being marked out, 30
	// if unset or 0.
	OSDMaintenanceTimeout time.Duration `json:"osdMaintenanceTimeout,omitempty"`
	// PGHealthCheckTimeout is ignored. Deprecated: do not set it.
	PGHealthCheckTimeout time.Duration `json:"pgHealthCheckTimeout,omitempty"`
	// PGHealthyRegex is a regular expression (RE2) for the PG states that count as healthy before another failure
	// domain is drained. By default, a PG must be active and have all copies of every object.
	PGHealthyRegex string `json:"pgHealthyRegex,omitempty"`
	// ManageMachineDisruptionBudgets is ignored. Deprecated: do not set it.
	ManageMachineDisruptionBudgets bool `json:"manageMachineDisruptionBudgets,omitempty"`
	// MachineDisruptionBudgetNamespace is ignored. Deprecated: do not set it.
	MachineDisruptionBudgetNamespace string `json:"machineDisruptionBudgetNamespace,omitempty"`
}

// EffectiveOSDMaintenanceTimeout returns OSDMaintenanceTimeout as a real duration, or its default.
// (The field holds a bare number of minutes.)
func (d DisruptionManagementSpec) EffectiveOSDMaintenanceTimeout() time.Duration {
	if d.OSDMaintenanceTimeout <= 0 {
		return DefaultOSDMaintenanceTimeout
	}
	return minutes(d.OSDMaintenanceTimeout)
}

// minutes converts a field that has the type Duration but holds a plain number of minutes. It limits the result to
// a year, so that no value overflows.
func minutes(n time.Duration) time.Duration { return min(n, 365*24*60) * time.Minute }

// CSIDriverSpec configures the CSI drivers that mount from this cluster.
type CSIDriverSpec struct {
	// ReadAffinity lets clients read from the replica that is nearest to them.
	ReadAffinity ReadAffinitySpec `json:"readAffinity,omitzero"`
	// CephFS configures mounts of filesystems.
	CephFS CSICephFSSpec `json:"cephfs,omitzero"`
	// SkipUserCreation stops the operator from creating the drivers' cephx users and Secrets.
	// Default: false.
	SkipUserCreation bool `json:"skipUserCreation,omitempty"`
}

// ReadAffinitySpec configures reads from the nearest replica.
type ReadAffinitySpec struct {
	// Enabled turns on reads from the nearest replica.
	Enabled bool `json:"enabled,omitempty"`
	// CrushLocationLabels are the node labels that define a client's CRUSH location. Default: the
	// OSD topology labels.
	CrushLocationLabels []string `json:"crushLocationLabels,omitempty"`
}

// CSICephFSSpec configures mounts of filesystems.
type CSICephFSSpec struct {
	// KernelMountOptions are the kernel client's options, separated by commas, for example ms_mode=secure. They apply
	// to new mounts.
	KernelMountOptions string `json:"kernelMountOptions,omitempty"`
	// FuseMountOptions are the options of ceph-fuse, separated by commas.
	FuseMountOptions string `json:"fuseMountOptions,omitempty"`
}
