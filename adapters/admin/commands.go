package admin

import (
	"context"
	"fmt"
	"html"
	"maps"
	"math"
	"net/http"
	"net/url"
	"strings"

	"github.com/prometheus/client_golang/prometheus"
	dto "github.com/prometheus/client_model/go"

	"github.com/grove-coordination/grove/adapters/internal/outsider"
	"github.com/grove-coordination/grove/sdk"
)

// Commands answers the commands of the AdminServer of Apache ZooKeeper.
type Commands interface {
	// Commands are the names of all commands.
	Commands() []string
	// Answer returns the values of one command, or an error for the program that asks.
	Answer(ctx context.Context, host sdk.Host, name string) (map[string]any, error)
}

// listCommands shows a link to each command, as ZooKeeper does.
func (s *Server) listCommands(w http.ResponseWriter, _ *http.Request) {
	w.Header().Set("Content-Type", "text/html; charset=utf-8")
	if s.cfg.Commands == nil {
		return
	}
	for _, name := range s.cfg.Commands.Commands() {
		fmt.Fprintf(w, "<a href=\"/commands/%s\">%s</a>\n<br/>\n", url.PathEscape(name), html.EscapeString(name))
	}
}

// command answers a command with status 200 also if there is an error: monitoring programs look at the field error.
func (s *Server) command(host sdk.Host) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		name, host := r.PathValue("name"), host
		if !s.seesNames(r) {
			host = outsider.Host{Host: host}
		}
		values, problem := map[string]any{}, any(nil)
		if s.cfg.Commands == nil {
			problem = "Unknown command: " + name
		} else if answer, err := s.cfg.Commands.Answer(r.Context(), host, name); err != nil {
			problem = err.Error()
		} else {
			values = answer
		}
		if problem == nil && (name == "monitor" || name == "mntr") {
			numbers, err := numbersOf(s.metricsFor(r))
			if err != nil {
				http.Error(w, err.Error(), http.StatusInternalServerError)
				return
			}
			maps.Copy(numbers, values)
			values = numbers
		}
		values["command"], values["error"] = name, problem
		s.show(w, values)
	}
}

// numbersOf returns the metrics by the names that the command monitor gives them: name{label="value"}.
func numbersOf(metrics prometheus.Gatherer) (map[string]any, error) {
	families, err := metrics.Gather()
	if err != nil {
		return nil, err
	}
	numbers := make(map[string]any)
	for _, family := range families {
		for _, m := range family.GetMetric() {
			addNumbers(numbers, family.GetName(), m)
		}
	}
	return numbers, nil
}

func addNumbers(numbers map[string]any, name string, m *dto.Metric) {
	labels := make([]string, 0, len(m.GetLabel())+1)
	for _, l := range m.GetLabel() {
		labels = append(labels, fmt.Sprintf("%s=%q", l.GetName(), l.GetValue()))
	}
	set := func(suffix string, value float64, more ...string) {
		key := name + suffix
		if all := append(labels, more...); len(all) > 0 {
			key += "{" + strings.Join(all, ",") + "}"
		}
		if math.IsNaN(value) || math.IsInf(value, 0) { // JSON has no such numbers
			numbers[key] = fmt.Sprint(value)
			return
		}
		numbers[key] = value
	}
	switch {
	case m.GetSummary() != nil:
		for _, q := range m.GetSummary().GetQuantile() {
			set("", q.GetValue(), fmt.Sprintf("quantile=%q", fmt.Sprint(q.GetQuantile())))
		}
		set("_count", float64(m.GetSummary().GetSampleCount()))
		set("_sum", m.GetSummary().GetSampleSum())
	case m.GetHistogram() != nil:
		set("_count", float64(m.GetHistogram().GetSampleCount()))
		set("_sum", m.GetHistogram().GetSampleSum())
	case m.GetCounter() != nil:
		set("", m.GetCounter().GetValue())
	default:
		set("", m.GetGauge().GetValue()+m.GetUntyped().GetValue())
	}
}
