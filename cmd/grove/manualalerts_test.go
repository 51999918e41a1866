package main

import (
	"slices"
	"strings"
	"testing"

	"go.yaml.in/yaml/v3"
)

// TestMonitoringListsTheCriticalAlerts compares the table in monitoring.md with the severities of the alert rules.
func TestMonitoringListsTheCriticalAlerts(t *testing.T) {
	var file struct {
		Groups []struct {
			Rules []struct {
				Alert  string
				Labels struct{ Severity string }
			}
		}
	}
	if err := yaml.Unmarshal([]byte(sourceText(t, "examples/monitoring/alerts.yaml")), &file); err != nil {
		t.Fatal(err)
	}
	var critical []string
	for _, group := range file.Groups {
		for _, rule := range group.Rules {
			if rule.Labels.Severity == "critical" {
				critical = append(critical, rule.Alert)
			} else if rule.Labels.Severity != "warning" {
				t.Errorf("%s has the severity %q, which monitoring.md does not explain", rule.Alert, rule.Labels.Severity)
			}
		}
	}
	slices.Sort(critical)
	listed := quoted(strings.Join(firstCells(section(pageSource(t, "monitoring"), "## Which alerts should page me?")), " "))
	if len(listed) == 0 || !slices.Equal(listed, critical) {
		t.Errorf("monitoring.md lists %v, and the critical alerts are %v", listed, critical)
	}
}
