package metrics

import (
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/collectors"

	"github.com/grove-coordination/grove/cmd/internal/access/clientcerts"
	"github.com/grove-coordination/grove/cmd/internal/doctor"
	"github.com/grove-coordination/grove/core"
)

var (
	buildMetric       = prometheus.NewDesc("grove_build_info", "Always 1; the label has the release of this server.", []string{"version"}, nil)
	certificateMetric = prometheus.NewDesc("grove_certificate_expiry_timestamp_seconds",
		"Unix time at which the next certificate of a setting ends.", []string{"setting"}, nil)
	clientMetric = prometheus.NewDesc("grove_client_certificate_expiry_timestamp_seconds",
		"Unix time at which the next client certificate in use at this member expires; 0: none expires soon.", nil, nil)
	diskFreeMetric = prometheus.NewDesc("grove_disk_free_bytes", "Free space on the disk of the data folder.", nil, nil)
	diskMinMetric  = prometheus.NewDesc("grove_disk_min_free_bytes", "Free space below which this server pauses, or the cluster accepts only deletes.", nil, nil)
	backupMetric   = prometheus.NewDesc("grove_last_backup_timestamp_seconds",
		"Unix time of the last backup from any member; 0: none is known.", nil, nil)
	followMetric = prometheus.NewDesc("grove_backup_follow_timestamp_seconds",
		"Unix time up to which a continuous backup has stored all changes; at first, the time at which it began.", []string{"name"}, nil)
	tokenMetric = prometheus.NewDesc("grove_token_expiry_timestamp_seconds",
		"Unix time at which the next long-lived token in use at this member expires; 0: no token expires soon.", nil, nil)
)

// vitalsCollector reads the version, and the values that announce a foreseeable failure, at each scrape.
type vitalsCollector struct {
	node         *core.Node
	version      string
	certificates func() []doctor.Certificate
	clients      func() []clientcerts.Certificate
}

// ObserveVitals registers the metrics of the version, the certificates, the tokens, the disk and the last backup. It must
// be called only once.
func (m *Metrics) ObserveVitals(node *core.Node, version string, certificates func() []doctor.Certificate, clients func() []clientcerts.Certificate) {
	m.Registry.MustRegister(vitalsCollector{node, version, certificates, clients})
}

// Describe implements prometheus.Collector.
func (vitalsCollector) Describe(out chan<- *prometheus.Desc) {
	for _, desc := range []*prometheus.Desc{buildMetric, certificateMetric, clientMetric, diskFreeMetric, diskMinMetric, backupMetric, followMetric, tokenMetric} {
		out <- desc
	}
}

// Collect implements prometheus.Collector.
func (c vitalsCollector) Collect(out chan<- prometheus.Metric) {
	set := func(desc *prometheus.Desc, value float64, labels ...string) {
		out <- prometheus.MustNewConstMetric(desc, prometheus.GaugeValue, value, labels...)
	}
	set(buildMetric, 1, c.version)
	for _, certificate := range c.certificates() {
		set(certificateMetric, float64(certificate.NotAfter.Unix()), certificate.Setting)
	}
	v := c.node.Vitals()
	if v.DiskKnown {
		set(diskFreeMetric, float64(v.DiskFree))
	}
	set(diskMinMetric, float64(v.DiskMinFree))
	set(backupMetric, float64(max(v.LastBackup.Unix(), 0)))
	c.node.ContinuousBackups(func(name string, at time.Time, _ bool) { set(followMetric, float64(at.Unix()), name) })
	var expiry int64
	if tokens := core.ExpiringTokens(c.node); len(tokens) > 0 {
		expiry = tokens[0].Expires / 1000
	}
	set(tokenMetric, float64(expiry))
	expiry = 0
	if clients := c.clients(); len(clients) > 0 {
		expiry = clients[0].Expires.Unix()
	}
	set(clientMetric, float64(expiry))
}

// FileUsage returns the open files of the process as a fraction of their limit, or 0 if the system does not tell.
func FileUsage() float64 {
	registry := prometheus.NewRegistry()
	registry.MustRegister(collectors.NewProcessCollector(collectors.ProcessCollectorOpts{}))
	families, _ := registry.Gather() // what cannot be read is missing
	values := make(map[string]float64)
	for _, family := range families {
		values[family.GetName()] = family.GetMetric()[0].GetGauge().GetValue()
	}
	if limit := values["process_max_fds"]; limit > 0 {
		return values["process_open_fds"] / limit
	}
	return 0
}
