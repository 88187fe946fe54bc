package kit

import (
	"errors"
	"fmt"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/castellan-storage/castellan/internal/names"
)

// Metrics of all controllers of a process. A nil *Metrics counts nothing.
type Metrics struct {
	reconciles  *prometheus.CounterVec
	step        *prometheus.HistogramVec
	effects     *prometheus.CounterVec
	waits       *prometheus.CounterVec
	waitSeconds *prometheus.CounterVec
}

// NewMetrics creates and registers the metrics, reusing collectors already in reg.
func NewMetrics(reg prometheus.Registerer) (*Metrics, error) {
	counter := func(metric names.Metric) *prometheus.CounterVec {
		return prometheus.NewCounterVec(prometheus.CounterOpts{Name: metric.Name, Help: metric.Help}, metric.Labels)
	}
	step := names.MetricStepDuration
	buckets := []float64{.0005, .002, .01, .05, .2, 1, 5, 30, 120}
	m := &Metrics{
		reconciles:  counter(names.MetricReconciles),
		step:        prometheus.NewHistogramVec(prometheus.HistogramOpts{Name: step.Name, Help: step.Help, Buckets: buckets}, step.Labels),
		effects:     counter(names.MetricEffects),
		waits:       counter(names.MetricWaits),
		waitSeconds: counter(names.MetricWaitSeconds),
	}

	var err error
	m.reconciles, err = registerOrReuse(reg, m.reconciles, err)
	m.step, err = registerOrReuse(reg, m.step, err)
	m.effects, err = registerOrReuse(reg, m.effects, err)
	m.waits, err = registerOrReuse(reg, m.waits, err)
	m.waitSeconds, err = registerOrReuse(reg, m.waitSeconds, err)
	if err != nil {
		return nil, fmt.Errorf("registering metrics of the controllers: %w", err)
	}
	return m, nil
}

// registerOrReuse registers c, or returns the collector already registered under its name. Its error includes earlierErr, so
// that a series of calls needs only one check.
func registerOrReuse[C prometheus.Collector](reg prometheus.Registerer, c C, earlierErr error) (C, error) {
	err := reg.Register(c)
	if already, ok := errors.AsType[prometheus.AlreadyRegisteredError](err); ok {
		if same, ok := already.ExistingCollector.(C); ok {
			return same, earlierErr
		}
	}
	return c, errors.Join(earlierErr, err)
}

func (m *Metrics) reconciled(controller, outcome string) {
	if m != nil {
		m.reconciles.WithLabelValues(controller, outcome).Inc()
	}
}

func (m *Metrics) took(controller, step string, d time.Duration) {
	if m != nil {
		m.step.WithLabelValues(controller, step).Observe(d.Seconds())
	}
}

func (m *Metrics) effect(controller, kind string, err error) {
	if m == nil {
		return
	}
	result := "ok"
	if err != nil {
		result = "error"
	}
	m.effects.WithLabelValues(controller, kind, result).Inc()
}

func (m *Metrics) wait(controller, reason string, d time.Duration) {
	if m != nil {
		m.waits.WithLabelValues(controller, reason).Inc()
		m.waitSeconds.WithLabelValues(controller, reason).Add(d.Seconds())
	}
}
