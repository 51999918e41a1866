package main

import (
	"go/ast"
	"go/parser"
	"go/token"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/prometheus/client_golang/prometheus"
	"go.yaml.in/yaml/v3"

	"github.com/grove-coordination/grove/adapters/zookeeper"
	"github.com/grove-coordination/grove/cmd/internal/server/metrics"
	"github.com/grove-coordination/grove/plugins"
)

// TestMonitoringNamesOnlyRealMetrics checks the metrics in the page's table, and all names of Grove's own in its text,
// in logs.md and in limits.md. A name that ends with "…" means all that begin so.
func TestMonitoringNamesOnlyRealMetrics(t *testing.T) {
	p, _ := readPage("monitoring")
	logs, _ := readPage("logs")
	limits, _ := readPage("limits")
	var named []string
	for line := range strings.Lines(section(p.Text, "## Which metrics to watch")) {
		if strings.HasPrefix(line, "| ") {
			named = append(named, quoted(strings.Split(line, "|")[2])...)
		}
	}
	if len(named) < 20 {
		t.Errorf("only %d metrics in the table", len(named))
	}
	for _, found := range regexp.MustCompile("`(grove_\\w+[a-z])`").FindAllStringSubmatch(p.Text+logs.Text+limits.Text, -1) {
		named = append(named, found[1])
	}
	exported := metricNames(t)
	for _, name := range named {
		start, family := strings.CutSuffix(name, "…")
		if !slices.ContainsFunc(exported, func(m string) bool { return m == name || family && strings.HasPrefix(m, start) }) {
			t.Errorf("the manual names %s, which no server exports", name)
		}
	}
}

// TestMonitoringHasHelpForEveryMetric checks the HELP lines, from which metrics.md is generated.
func TestMonitoringHasHelpForEveryMetric(t *testing.T) {
	for name, help := range metricHelp(t) {
		if len(strings.Fields(help)) < 2 || !strings.HasSuffix(help, ".") {
			t.Errorf("the help of %s explains nothing, or lacks its full stop: %q", name, help)
		}
	}
}

// expression is a query in a file of rules or in a dashboard.
var expression = regexp.MustCompile(`(?m)^\s*"?expr"?: (.*)$`)

// Alert rules and dashboard ask for metrics that servers have.
func TestQueriesNameMetrics(t *testing.T) {
	exported := metricNames(t)
	for _, file := range []string{"alerts.yaml", "grafana.json"} {
		text, err := os.ReadFile("../../examples/monitoring/" + file)
		if err != nil {
			t.Fatal(err)
		}
		found := 0
		for _, query := range expression.FindAllStringSubmatch(string(text), -1) {
			bare := regexp.MustCompile(`\{[^}]*\}|\[[^\]]*\]|\bby \([^)]*\)|\w+\(`).ReplaceAllString(query[1], "")
			for _, name := range regexp.MustCompile(`[a-z]+(_[a-z]+)+|\b(up|uptime|learners|fsynctime|updatelatency|readlatency)\b`).FindAllString(bare, -1) {
				found++
				name = strings.TrimSuffix(strings.TrimSuffix(name, "_sum"), "_count")
				ofProgram := name == "up" || strings.HasPrefix(name, "process_")
				if !ofProgram && !slices.Contains(exported, name) && !slices.Contains(exported, name+"_count") {
					t.Errorf("%s: no server has the metric %s", file, name)
				}
			}
		}
		if found < 10 {
			t.Errorf("%s: only %d metrics found", file, found)
		}
	}
}

func metricNames(t *testing.T) []string {
	t.Helper()
	names := slices.Collect(maps.Keys(metricHelp(t)))
	for name := range frontendMetrics {
		names = append(names, "grove_frontend_"+name)
	}
	return names
}

// metricHelp returns the help text of each metric of a server, except those that every Go program has.
func metricHelp(t *testing.T) map[string]string {
	t.Helper()
	help := make(map[string]string)
	all := metrics.New()
	all.Observe(nil, nil, zookeeper.AdminServer{})
	all.ObserveVitals(nil, "", nil, nil)
	all.ObserveIntegrity(nil)
	all.ObserveLogins(nil, nil)
	all.ObserveLogs(nil)
	all.ObserveAdmission(nil)
	all.ObserveProviders(nil)
	all.ObserveEngine(nil)
	all.ObserveUses(nil)
	described := make(chan *prometheus.Desc, 1000)
	all.Registry.Describe(described)
	plugins.New(nil, nil).Describe(described)
	close(described)
	for desc := range described {
		found := regexp.MustCompile(`fqName: "([^"]+)", help: "(.*?)", \w+: `).FindStringSubmatch(desc.String())
		if found == nil {
			t.Fatalf("no name in %v", desc)
		}
		if name := found[1]; !strings.HasPrefix(name, "go_") && !strings.HasPrefix(name, "process_") {
			help[name] = found[2]
		}
	}
	return help
}

// TestManualQuotesMessages: the messages that these pages explain are messages of the program.
func TestManualQuotesMessages(t *testing.T) {
	if testing.Short() {
		t.Skip("it only reads text, which has no race")
	}
	logs, _ := readPage("logs")
	troubleshooting, _ := readPage("troubleshooting")
	messages := literals(t)
	for _, cell := range firstCells(section(logs.Text, "## Log") + troubleshooting.Text) {
		for _, text := range quoted(cell) {
			for part := range strings.SplitSeq(text, "…") {
				if part = strings.Trim(part, " :"); !strings.Contains(messages, part) && !slices.Contains(notOurs, part) {
					t.Errorf("the manual explains %q, which is no message of the program", part)
				}
			}
		}
	}
}

// notOurs are messages and names in these tables that do not come from Grove's source.
var notOurs = []string{"connection refused", "too many open files", "Error listening on port"}

// literals is the text of all string literals in the module's source, without tests.
func literals(t *testing.T) string {
	t.Helper()
	var all strings.Builder
	for _, folder := range []string{"adapters", "cmd", "core", "plugins", "sdk", "wasm"} {
		err := filepath.WalkDir(filepath.Join("..", "..", folder), func(name string, _ fs.DirEntry, err error) error {
			if err != nil || !strings.HasSuffix(name, ".go") || strings.HasSuffix(name, "_test.go") {
				return err
			}
			file, err := parser.ParseFile(token.NewFileSet(), name, nil, parser.SkipObjectResolution)
			if err != nil {
				return err
			}
			ast.Inspect(file, func(n ast.Node) bool {
				if literal, ok := n.(*ast.BasicLit); ok && literal.Kind == token.STRING {
					text, _ := strconv.Unquote(literal.Value)
					all.WriteString(text + "\n")
				}
				return true
			})
			return nil
		})
		if err != nil {
			t.Fatal(err)
		}
	}
	return all.String()
}

// section is the part of a page from a heading to the next one of its level.
func section(page, head string) string {
	_, rest, _ := strings.Cut(page, head+"\n")
	part, _, _ := strings.Cut(rest, "\n## ")
	return part
}

// firstCells are the first cells of the rows of all tables in a text.
func firstCells(text string) (cells []string) {
	for line := range strings.Lines(text) {
		if strings.HasPrefix(line, "| ") {
			cells = append(cells, strings.Split(line, "|")[1])
		}
	}
	return cells
}

// quoted are the texts in backquotes.
func quoted(text string) []string {
	texts := make(map[string]bool)
	for _, found := range regexp.MustCompile("`([^`]+)`").FindAllStringSubmatch(text, -1) {
		texts[found[1]] = true
	}
	return slices.Sorted(maps.Keys(texts))
}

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

// documentedMetric is a row of metrics.md.
type documentedMetric struct {
	kind   string
	labels string // separated by spaces
	help   string
}

// frontendMetrics describes the metrics that the built-in frontends report, because an sdk.Metric has no help text.
// The server adds the prefix grove_frontend_ and the label plugin.
var frontendMetrics = map[string]documentedMetric{
	"etcd_bytes":                    {"gauge", "", "Size of etcd's keys."},
	"etcd_client_bytes":             {"gauge", "use", "Memory that the clients of the etcd port hold."},
	"etcd_compacted_revision":       {"gauge", "", "The oldest revision that can be read."},
	"etcd_history_bytes":            {"gauge", "", "Size of the earlier revisions."},
	"etcd_keys":                     {"gauge", "", "Number of etcd's keys."},
	"etcd_limited_total":            {"counter", "result", "Calls that were refused, and clients that were disconnected, at a limit."},
	"etcd_requests_total":           {"counter", "code method", "Calls at the etcd port."},
	"etcd_revision":                 {"gauge", "", "The newest revision."},
	"etcd_watchers":                 {"gauge", "", "Watchers at the etcd port."},
	"login_failures_total":          {"counter", "frontend mechanism", "Failed logins. `grove_login_failures_total` includes them."},
	"nats_account_streams":          {"gauge", "", "Account streams."},
	"nats_account_streams_unwell":   {"gauge", "", "Account streams that have a fault."},
	"nats_consumers":                {"gauge", "account", "Subscriptions and JetStream consumers of the account."},
	"nats_consumers_in_jetstream":   {"gauge", "account", "Those of them that are JetStream consumers."},
	"nats_consumers_max_deliveries": {"gauge", "account", "Most deliveries of the oldest unacknowledged change of a subscription."},
	"nats_consumers_silent":         {"gauge", "account consumer", "Names up to 20 JetStream consumers that do not answer."},
	"nats_missing_replicas":         {"gauge", "server", "Replicas of JetStream streams and consumers that a NATS server has lacked for 10 seconds."},
	"nats_consumers_limit_ratio":    {"gauge", "account", "Consumers of the account's fullest stream, as a fraction of their limit."},
	"nats_consumers_max_pending":    {"gauge", "account", "Undelivered and unacknowledged messages of the consumer that is furthest behind."},
	"nats_consumers_unwanted_ratio": {"gauge", "account", "Estimated fraction of an account stream's messages whose paths no consumer asks for."},
	"nats_consumers_unwell":         {"gauge", "account state", "Consumers in the state `lagging`, `near_limit`, `abandoned`, `no_answer` or `missed_changes`."},
	"nats_damaged_files_total":      {"counter", "", "Damaged files that were found in the store of the embedded NATS server."},
	"nats_split_queue_groups":       {"gauge", "account client group", "Queue groups that can get duplicates. The labels name a client of the first group."},
	"nats_resting":                  {"gauge", "", "1 while the shared stream stores nothing, because no client has used it."},
}
