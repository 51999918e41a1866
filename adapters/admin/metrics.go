package admin

import (
	"crypto/hmac"
	"crypto/sha256"
	"fmt"
	"net/http"
	"slices"
	"strings"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/promhttp"
	dto "github.com/prometheus/client_model/go"
)

func (s *Server) metrics(w http.ResponseWriter, r *http.Request) {
	promhttp.HandlerFor(s.metricsFor(r), promhttp.HandlerOpts{}).ServeHTTP(w, r)
}

// metricsFor returns the metrics that the sender of a request may see.
func (s *Server) metricsFor(r *http.Request) prometheus.Gatherer {
	if s.seesNames(r) {
		return s.cfg.Metrics
	}
	return s.nameless
}

// namelessMetrics replaces the names of spaces, rules and accounts in labels. All series stay, so alerts still fire.
type namelessMetrics struct {
	all prometheus.Gatherer
	key string // random, so that no client can test a guess of a name
}

// Gather implements prometheus.Gatherer.
func (n namelessMetrics) Gather() ([]*dto.MetricFamily, error) {
	families, err := n.all.Gather()
	aliases := make(map[string]*string)
	for _, family := range families {
		for _, m := range family.GetMetric() {
			for i, label := range m.GetLabel() {
				if label.GetValue() == "" || !namesTeam(label) && !namesUser(family, label) && !namesConsumerOwner(family, label) {
					continue
				}
				if aliases[label.GetValue()] == nil {
					aliases[label.GetValue()] = new(n.alias(label.GetValue()))
				}
				m.Label = slices.Clone(m.Label) // a collector may keep the list
				m.Label[i] = &dto.LabelPair{Name: label.Name, Value: aliases[label.GetValue()]}
			}
		}
	}
	return families, err
}

// namesUser reports whether a label has the user of a use.
func namesUser(family *dto.MetricFamily, label *dto.LabelPair) bool {
	return strings.HasPrefix(family.GetName(), "grove_owner_") && label.GetName() == "user"
}

// namesConsumerOwner reports whether a label has the account of some NATS consumers, or the name of one.
func namesConsumerOwner(family *dto.MetricFamily, label *dto.LabelPair) bool {
	return strings.HasPrefix(family.GetName(), "grove_frontend_nats_consumers") && (label.GetName() == "consumer" ||
		label.GetName() == "account" && !slices.Contains([]string{"(shared)", "(anonymous)", "(others)"}, label.GetValue()))
}

// namesTeam reports whether a label has the name of a space, or that of a rule SPACE:NAME.
func namesTeam(label *dto.LabelPair) bool {
	return label.GetName() == "space" || label.GetName() == "validator" && strings.Contains(label.GetValue(), ":")
}

func (n namelessMetrics) alias(name string) string {
	sum := hmac.New(sha256.New, []byte(n.key))
	sum.Write([]byte(name))
	return fmt.Sprintf("hidden-%x", sum.Sum(nil)[:8])
}
