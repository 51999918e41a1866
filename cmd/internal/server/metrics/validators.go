package metrics

import (
	"github.com/prometheus/client_golang/prometheus"

	"github.com/grove-coordination/grove/core/admit"
)

// ObserveDamagedModules registers the count of the damaged files in the cache of compiled validators.
func (m *Metrics) ObserveDamagedModules(count func() int64) {
	m.Registry.MustRegister(prometheus.NewCounterFunc(prometheus.CounterOpts{
		Name: "grove_damaged_modules_total", Help: "Compiled validators that were damaged on disk, and were compiled again.",
	}, func() float64 { return float64(count()) }))
}

// ruleMetric describes one metric of a validator, and computes its value from the status of the validator's rule.
type ruleMetric struct {
	desc  *prometheus.Desc
	kind  prometheus.ValueType
	value func(*admit.RuleStatus) float64
}

func ruleCounter(name, help string, value func(*admit.RuleStatus) int64) ruleMetric {
	return ruleMetric{ruleDesc(name, help), prometheus.CounterValue, func(r *admit.RuleStatus) float64 { return float64(value(r)) }}
}

func ruleGauge(name, help string, value func(*admit.RuleStatus) float64) ruleMetric {
	return ruleMetric{ruleDesc(name, help), prometheus.GaugeValue, value}
}

// ruleDesc describes a metric whose first label is the name of a validator.
func ruleDesc(name, help string, labels ...string) *prometheus.Desc {
	return prometheus.NewDesc(name, help, append([]string{"validator"}, labels...), nil)
}

var ruleMetrics = []ruleMetric{
	ruleCounter("grove_validator_calls_total", "Writes that a validator judged.",
		func(r *admit.RuleStatus) int64 { return r.Calls }),
	ruleCounter("grove_validator_audited_total", "Writes that a validator would have refused, in mode audit.",
		func(r *admit.RuleStatus) int64 { return r.Audited }),
	ruleCounter("grove_validator_warned_total", "Writes that have succeeded with a warning of a validator.",
		func(r *admit.RuleStatus) int64 { return r.Warned }),
	ruleCounter("grove_validator_failed_total", "Writes on which the module of a validator failed.",
		func(r *admit.RuleStatus) int64 { return r.Failed }),
	ruleCounter("grove_validator_bypassed_total", "Operations of auth.super that a validator did not judge.",
		func(r *admit.RuleStatus) int64 { return r.Bypassed }),
	ruleGauge("grove_validator_ready", "1 when the module of a validator is loaded.",
		func(r *admit.RuleStatus) float64 { return boolValue(r.Ready) }),
	ruleGauge("grove_validator_quarantined", "1 while the module of a validator has failed on the last 16 writes or more.",
		func(r *admit.RuleStatus) float64 { return boolValue(r.Quarantined > 0) }),
	ruleGauge("grove_validator_instances", "Instances of the module of a validator.",
		func(r *admit.RuleStatus) float64 { return float64(r.Instances) }),
	ruleGauge("grove_validator_memory_bytes", "Memory of all instances of a validator.",
		func(r *admit.RuleStatus) float64 { return float64(r.Memory) }),
	ruleGauge("grove_validator_rules_version", "Version of the rules in force; equal on servers that are up to date.",
		func(r *admit.RuleStatus) float64 { return float64(r.Version) }),
	ruleGauge("grove_validator_slowest_seconds", "Longest time of a call of a validator.",
		func(r *admit.RuleStatus) float64 { return float64(r.MaxNanos) / 1e9 }),
	ruleGauge("grove_validator_most_fuel", "Most fuel that a call of a validator used.",
		func(r *admit.RuleStatus) float64 { return float64(r.MaxFuel) }),
	ruleGauge("grove_validator_last_denial_seconds", "Time of the last refusal of a validator, in seconds since 1970.",
		func(r *admit.RuleStatus) float64 {
			if r.LastDenial == nil {
				return 0
			}
			return float64(r.LastDenial.Time) / 1e3
		}),
}

var (
	ruleDenied = ruleDesc("grove_validator_denied_total", "Writes that a validator refused, by the error that the client got.", "code")
	ruleTimes  = ruleDesc("grove_validator_call_seconds", "Time of the calls of a validator.")
	ruleFuels  = ruleDesc("grove_validator_call_fuel", "Fuel of the calls of a validator.")
)

func describeRules(out chan<- *prometheus.Desc) {
	for _, n := range ruleMetrics {
		out <- n.desc
	}
	out <- ruleDenied
	out <- ruleTimes
	out <- ruleFuels
}

func collectRules(rules []admit.RuleStatus, out chan<- prometheus.Metric) {
	for i := range rules {
		r := &rules[i]
		for _, n := range ruleMetrics {
			out <- prometheus.MustNewConstMetric(n.desc, n.kind, n.value(r), r.Name)
		}
		for code, count := range r.Codes {
			out <- prometheus.MustNewConstMetric(ruleDenied, prometheus.CounterValue, float64(count), r.Name, code)
		}
		out <- constHistogram(ruleTimes, r.Times, float64(r.Nanos), 1e9, r.Name)
		out <- constHistogram(ruleFuels, r.Fuels, float64(r.Fuel), 1, r.Name)
	}
}

// constHistogram converts a validator's histogram for Prometheus. It divides the bounds and the sum by unit.
func constHistogram(desc *prometheus.Desc, h admit.Histogram, sum, unit float64, name string) prometheus.Metric {
	buckets := make(map[float64]uint64, len(h.Bounds))
	total := uint64(0)
	for i, count := range h.Counts {
		if total += uint64(count); i < len(h.Bounds) {
			buckets[float64(h.Bounds[i])/unit] = total
		}
	}
	return prometheus.MustNewConstHistogram(desc, total, sum/unit, buckets, name)
}
