//go:build slow

package main

import (
	"context"
	"fmt"
	"io"
	"maps"
	"path/filepath"
	"regexp"
	"runtime"
	"slices"
	"strings"
	"sync"
	"testing"
)

// metricSections are the sections of metrics.md. A metric goes to the first section that matches the start of its name.
var metricSections = []struct{ heading, pattern string }{
	{"Health and consensus", "grove_(serving|trouble|leading|learners|term|zxid|build|config|log_|processor)"},
	{"Memory, disk and backups", "grove_(memory|disk|data|feed|revisions|last|backup)"},
	{"Accounts and logins", "grove_(accounts|administrators|roles|token|login|oidc|certificate)"},
	{"Spaces and quotas", "grove_(space|owner|soft)"},
	{"Validators and modules", "grove_(validator|modules|damaged_modules)"},
	{"NATS", "grove_frontend_nats"},
	{"Frontends", "grove_(plugin|frontend)"},
	{"Clients and requests", "grove_"},
	{"Metrics with etcd's names", "etcd_|grpc_"},
	{"Metrics with ZooKeeper's names", ""},
}

// TestManualMetrics generates the tables of metrics.md from what a cluster exports.
func TestManualMetrics(t *testing.T) {
	if runtime.GOOS != "linux" {
		t.Skip("the page lists the metrics of a member on Linux")
	}
	t.Parallel()
	all := parseExposition(scrapeExampleCluster(t))
	for name := range metricHelp(t) {
		if _, ok := all[name]; !ok {
			t.Errorf("the example cluster does not export %s", name)
		}
	}
	describeFrontendMetrics(t, all)

	var page strings.Builder
	for _, s := range metricSections {
		fmt.Fprintf(&page, "\n## %s\n\n| Metric | Type | Labels | Description |\n|---|---|---|---|\n", s.heading)
		belongs := regexp.MustCompile("^(" + s.pattern + ")")
		for _, name := range slices.Sorted(maps.Keys(all)) {
			if m := all[name]; belongs.MatchString(name) {
				labels := slices.Compact(slices.Sorted(strings.FieldsSeq(m.labels)))
				fmt.Fprintf(&page, "| `%s` | %s | %s | %s |\n", name, m.kind, strings.Join(labels, ", "), m.help)
				delete(all, name)
			}
		}
	}
	expectPageEnd(t, "metrics", "## "+metricSections[0].heading, page.String())
}

// scrapeExampleCluster returns /metrics of all members of a cluster that has a space, and a rule that has refused a write.
// The members are processes, because the etcd port always listens on a real socket.
func scrapeExampleCluster(t *testing.T) (text string) {
	c, dir := sharedCluster{t}, filepath.Join(t.TempDir(), "cluster")
	c.must([]string{"init", "--dir", dir, "--members", "127.0.0.1"})
	certificate := filepath.Join(dir, "members/n1/member.pem")
	members := (&ensemble{t: t, steady: true}).open(func(string) []string {
		return []string{
			"--auth.super=sasl:super", "--sasl.users=super:secret", "--data.min_free=80MiB", "--etcd.listen=" + freeAddress(t),
			"--listen.http=off", "--listen.http_tls=" + freeAddress(t), "--tls.certificate=" + certificate, "--tls.key=" + certificate,
		}
	})
	leader := members.leader()
	as := func(login, command string) []string {
		return append([]string{"--server", leader.zookeeper, "--admin", leader.admin, "--timeout=2m", "--sasl", login}, strings.Fields(command)...)
	}
	ctx, stop := context.WithCancel(t.Context())
	var following sync.WaitGroup
	defer following.Wait()
	defer stop()
	following.Go(func() {
		run(ctx, append(as("super:secret", "backup follow --name=a"), dir+".backup"), nil, io.Discard, io.Discard)
	})
	eventually(t, "the backup has begun", func() bool { return leader.metric(`grove_backup_follow_timestamp_seconds{name="a"}`) > 0 })
	c.must(as("super:secret", "user add ann --password ann-secret"))
	c.must(as("super:secret", "space add shop /shop --owner ann"))
	c.must(as("super:secret", "validator install never --path /shop/* --cel false"))
	if _, _, status := runGrove(t, as("ann:ann-secret", "create /shop/price 10")...); status == 0 {
		t.Fatal("the rule has allowed the write")
	}
	for _, s := range members.servers {
		eventually(t, "the etcd port serves", func() bool {
			_, page := s.page("/metrics")
			text += page
			return strings.Contains(page, "\netcd_server_quota_backend_bytes ") && strings.Contains(page, "\ngrove_frontend_etcd_keys{")
		})
	}
	return text
}

// parseExposition returns the metrics in Prometheus' text format, without the metrics that every Go program has.
func parseExposition(text string) map[string]documentedMetric {
	all := make(map[string]documentedMetric)
	label := regexp.MustCompile(`[{,](\w+)="`)
	for _, family := range regexp.MustCompile(`# HELP (\w+) (.*)\n# TYPE \w+ (\w+)\n((?:\w.*\n)*)`).FindAllStringSubmatch(text, -1) {
		name := family[1]
		if strings.HasPrefix(name, "go_") || strings.HasPrefix(name, "process_") {
			continue
		}
		m := documentedMetric{kind: family[3], labels: all[name].labels, help: family[2]}
		for _, found := range label.FindAllStringSubmatch(family[4], -1) {
			if found[1] != "le" && found[1] != "quantile" {
				m.labels += " " + found[1]
			}
		}
		all[name] = m
	}
	return all
}

// describeFrontendMetrics adds frontendMetrics to all, and checks that the frontends report exactly those names.
// Some series appear only long after a client has connected, so it also reads names from the source.
func describeFrontendMetrics(t *testing.T, all map[string]documentedMetric) {
	t.Helper()
	var reported []string
	for _, dir := range []string{"nats", "nats/internal/consumers", "etcd/internal/metrics"} {
		for _, found := range regexp.MustCompile(`\{Name: "(\w+)"`).FindAllStringSubmatch(packageSource(t, "adapters/"+dir), -1) {
			reported = append(reported, found[1])
		}
	}
	for name := range all {
		if own, ok := strings.CutPrefix(name, "grove_frontend_"); ok {
			reported = append(reported, own)
		}
	}
	slices.Sort(reported)
	if got, want := slices.Sorted(maps.Keys(frontendMetrics)), slices.Compact(reported); !slices.Equal(got, want) {
		t.Errorf("frontendMetrics describes %s, and the frontends report %s", got, want)
	}
	for name, m := range frontendMetrics {
		m.labels += " plugin " + all["grove_frontend_"+name].labels
		all["grove_frontend_"+name] = m
	}
}
