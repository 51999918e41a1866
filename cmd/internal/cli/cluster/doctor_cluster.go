package cluster

import (
	"context"
	"crypto/tls"
	"fmt"
	"io"
	"net/http"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/grove-coordination/grove/adapters/zookeeper"
	"github.com/grove-coordination/grove/cmd/internal/cli"
	"github.com/grove-coordination/grove/core/admit"
)

// A value beyond one of these thresholds causes a warning.
const (
	maxLag             = 1000            // log entries
	maxClockDrift      = 2 * time.Second // between two clocks, which are read with a resolution of one second
	maxFileUsage       = 0.8             // fraction of the limit of open files
	minCertificateDays = 30              // until a certificate expires
)

// checkCluster checks all members of the cluster. It returns an error if no server sends a cluster report.
func checkCluster(ctx context.Context, env *cli.Env, found *findings) error {
	timeoutCtx, cancel := context.WithTimeout(ctx, env.Conn.Timeout)
	defer cancel()
	report, server, err := env.Conn.ClusterReport(timeoutCtx)
	if err != nil {
		return err
	}
	if report.Problem != "" {
		found.fail("server", "grove manual troubleshooting", "%s does not serve clients: %s", report.Node, report.Problem)
	} else {
		found.ok("server", "%s serves clients", report.Node)
	}
	checkMembers(found, report)
	checkLevel(found, report)
	running := slices.DeleteFunc(slices.Clone(report.Members), func(m zookeeper.MemberReport) bool { return m.Problem != "" })
	probes := make([]probe, len(running))
	var wg sync.WaitGroup
	for i := range running {
		wg.Go(func() { probes[i] = probeMember(timeoutCtx, env, &running[i], report, server) })
	}
	wg.Wait()
	checkProbes(found, probes)
	return checkServedCertificates(timeoutCtx, env.Conn, found, server)
}

// checkServedCertificates checks the certificates that a server presents to its clients. It does nothing without TLS flags.
func checkServedCertificates(ctx context.Context, conn *cli.Connection, found *findings, server string) error {
	config, err := conn.ClientConfig()
	if err != nil || config.TLS == nil {
		return err
	}
	raw, err := cli.DialRaw(ctx, config, server)
	if err != nil {
		return err
	}
	defer raw.Close()
	for _, certificate := range raw.(*tls.Conn).ConnectionState().PeerCertificates {
		checkValidity(found, server, certificate, time.Now())
	}
	found.okIfNone("certificates", "no certificate of %s ends soon", server)
	return nil
}

// checkMembers checks whether the cluster has a leader, and how close it is to losing its quorum.
func checkMembers(found *findings, report *zookeeper.ClusterReport) {
	const help = "grove member list"
	voters, running, leader := 0, 0, ""
	for _, m := range report.Members {
		if m.Leads {
			leader = m.ID
		}
		if !m.Observer {
			voters++
			if m.Problem == "" {
				running++
			}
		}
		switch {
		case m.Problem != "":
			found.warn("members", help, "%s is down: %s", m.ID, m.Problem)
		case m.Behind > maxLag:
			found.warn("lag", help, "%s is %d log entries behind", m.ID, m.Behind)
		}
	}
	switch majority := voters/2 + 1; {
	case leader == "" && running < majority:
		found.fail("quorum", "start or repair the members that are down", "only %d of %d voters run, and the cluster needs %d", running, voters, majority)
	case leader == "":
		found.fail("quorum", "grove doctor --server with the address of another member", "this server knows no leader")
	case voters > 2 && running == majority:
		found.warn("quorum", help, "only %d of %d voters run, and the cluster needs all of these", running, voters)
	default:
		found.ok("quorum", "%s leads, and %d of %d voters run", leader, running, voters)
	}
	found.okIfNone("members", "all members run")
	found.okIfNone("lag", "no member is far behind")
}

// checkLevel checks whether the operator has confirmed an upgrade.
func checkLevel(found *findings, report *zookeeper.ClusterReport) {
	lowest := 0
	for _, m := range report.Members {
		if m.Level > 0 && (lowest == 0 || m.Level < lowest) {
			lowest = m.Level
		}
	}
	if lowest > report.Level && report.Level > 0 {
		found.warn("level", "grove member upgrade", "the cluster has feature level %d, and all members support %d", report.Level, lowest)
		return
	}
	found.ok("level", "feature level %d", report.Level)
}

// probe holds what the admin port of one member reports.
type probe struct {
	id          string
	err         error // why the admin port could not be read
	clockOffset time.Duration
	warnings    []string
	fileUsage   float64 // open files as a fraction of the limit
	rules       []admit.RuleStatus
	frontends   []cli.FrontendStatus
}

// probeMember reads the admin port of a member. The report has the admin address of the server that sent it. probeMember
// asks any other member for its own report first.
func probeMember(ctx context.Context, env *cli.Env, m *zookeeper.MemberReport, report *zookeeper.ClusterReport, server string) probe {
	p := probe{id: m.ID}
	address := cli.ReachableAddress(report.Admin, server)
	if m.ID != report.Node {
		conn := *env.Conn
		conn.Servers = m.Clients
		other, _, err := conn.ClusterReport(ctx)
		if m.Clients == "" || err != nil || other.Node != m.ID {
			p.err = fmt.Errorf("%s cannot be asked at %q", m.ID, m.Clients)
			return p
		}
		address = cli.ReachableAddress(other.Admin, m.Clients)
	} else if env.Admin.Explicit {
		address = env.Admin.Address
	}
	if p.err = p.readMetrics(ctx, address); p.err != nil {
		return p
	}
	var s cli.ServerStatus
	if p.err = cli.GetJSON(ctx, address, "/status", &s); p.err == nil {
		p.warnings = s.Warnings
		p.err = cli.GetJSON(ctx, address, "/validators", &p.rules)
		p.frontends = awaitFrontends(ctx, address, s.Frontends)
	}
	return p
}

var metricLine = regexp.MustCompile(`(?m)^process_(open|max)_fds (\S+)$`)

// readMetrics reads from /metrics how many files the server has open, and from the Date header how far its clock is ahead.
func (p *probe) readMetrics(ctx context.Context, address string) error {
	start := time.Now()
	response, err := cli.Get(ctx, "http://"+address+"/metrics")
	if err != nil {
		return err
	}
	defer response.Body.Close()
	if at, err := http.ParseTime(response.Header.Get("Date")); err == nil {
		p.clockOffset = at.Add(time.Second / 2).Sub(start.Add(time.Since(start) / 2))
	}
	text, err := io.ReadAll(io.LimitReader(response.Body, cli.MaxAdminReply))
	numbers := make(map[string]float64)
	for _, match := range metricLine.FindAllStringSubmatch(string(text), -1) {
		numbers[match[1]], _ = strconv.ParseFloat(match[2], 64) // an unreadable value counts as missing
	}
	if numbers["max"] > 0 {
		p.fileUsage = numbers["open"] / numbers["max"]
	}
	return err
}

func checkProbes(found *findings, probes []probe) {
	var least, most *probe
	for i := range probes {
		p := &probes[i]
		if p.err != nil {
			found.warn("admin", "grove doctor --server with the address of this member", "%s does not tell more: %v", p.id, p.err)
			continue
		}
		if least == nil || p.clockOffset < least.clockOffset {
			least = p
		}
		if most == nil || p.clockOffset > most.clockOffset {
			most = p
		}
		for _, warning := range p.warnings {
			if strings.HasPrefix(warning, "little memory") {
				found.warn("memory", "delete nodes or raise the limit, see 'grove manual limits'", "%s: %s", p.id, warning)
				continue
			}
			found.warn("disk", "free space, or see 'grove manual limits'", "%s: %s", p.id, warning)
		}
		if p.fileUsage > maxFileUsage {
			found.warn("files", "raise the limit of open files (ulimit -n, LimitNOFILE)", "%s has %.0f %% of its files open", p.id, 100*p.fileUsage)
		}
		checkRules(found, p)
		checkFrontends(found, p)
	}
	if least != nil && most.clockOffset-least.clockOffset > maxClockDrift {
		found.warn("clocks", "timedatectl, on both", "the clock of %s is %v ahead of that of %s", most.id, (most.clockOffset - least.clockOffset).Round(time.Second), least.id)
	}
	if least == nil {
		return
	}
	found.okIfNone("clocks", "the clocks agree")
	found.okIfNone("disk", "there is room on the disks")
	found.okIfNone("memory", "there is memory for more data")
	found.okIfNone("files", "there is room for more connections")
	found.okIfNone("validators", "no validator fails")
	confirmFrontends(found, probes)
}

func checkRules(found *findings, p *probe) {
	for _, rule := range p.rules {
		help := "grove validator status " + rule.Name
		switch {
		case rule.Quarantined != 0:
			found.fail("validators", help, "%s: the validator %s is quarantined: %s", p.id, rule.Name, strings.TrimSpace(rule.LastFault))
		case rule.Error != "":
			found.fail("validators", help, "%s: the validator %s does not run: %s", p.id, rule.Name, rule.Error)
		}
	}
}
