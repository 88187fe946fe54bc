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
	reconciles *prometheus.CounterVec
	step       *prometheus.HistogramVec
	effects    *prometheus.CounterVec
	waits      *prometheus.CounterVec
	waiting    *prometheus.CounterVec
}

// NewMetrics creates and registers the metrics, reusing collectors already in reg.
func NewMetrics(reg prometheus.Registerer) (*Metrics, error) {
	counter := func(all names.Metric) *prometheus.CounterVec {
		return prometheus.NewCounterVec(prometheus.CounterOpts{Name: all.Name, Help: all.Help}, all.Labels)
	}
	step := names.MetricStepDuration
	buckets := []float64{.0005, .002, .01, .05, .2, 1, 5, 30, 120}
	all := &Metrics{
		reconciles: counter(names.MetricReconciles),
		step:       prometheus.NewHistogramVec(prometheus.HistogramOpts{Name: step.Name, Help: step.Help, Buckets: buckets}, step.Labels),
		effects:    counter(names.MetricEffects),
		waits:      counter(names.MetricWaits),
		waiting:    counter(names.MetricWaitSeconds),
	}

	var err error
	all.reconciles, err = shared(reg, all.reconciles, err)
	all.step, err = shared(reg, all.step, err)
	all.effects, err = shared(reg, all.effects, err)
	all.waits, err = shared(reg, all.waits, err)
	all.waiting, err = shared(reg, all.waiting, err)
	if err != nil {
		return nil, fmt.Errorf("registering metrics of the controllers: %w", err)
	}
	return all, nil
}

// shared registers c, or returns the collector already registered under its name.
func shared[C prometheus.Collector](reg prometheus.Registerer, c C, before error) (C, error) {
	err := reg.Register(c)
	if already, ok := errors.AsType[prometheus.AlreadyRegisteredError](err); ok {
		if same, ok := already.ExistingCollector.(C); ok {
			return same, before
		}
	}
	return c, errors.Join(before, err)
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
		m.waiting.WithLabelValues(controller, reason).Add(d.Seconds())
	}
}
