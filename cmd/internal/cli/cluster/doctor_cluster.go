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

// From here on, a check has found something.
const (
	muchLag    = 1000            // log entries
	muchDrift  = 2 * time.Second // between two clocks; they are read with a resolution of one second
	manyFiles  = 0.8             // of the limit
	daysToLive = 30              // of a certificate
)

// checkCluster checks all members of the cluster. An error means that no server says how its cluster is.
func checkCluster(ctx context.Context, env *cli.Env, found *findings) error {
	patience, cancel := context.WithTimeout(ctx, env.Conn.Timeout)
	defer cancel()
	report, server, err := env.Conn.ClusterReport(patience)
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
	run := slices.DeleteFunc(slices.Clone(report.Members), func(m zookeeper.MemberReport) bool { return m.Problem != "" })
	looks := make([]look, len(run))
	var all sync.WaitGroup
	for i := range run {
		all.Go(func() { looks[i] = probeMember(patience, env, &run[i], report, server) })
	}
	all.Wait()
	checkLooks(found, looks)
	return checkServed(patience, env.Conn, found, server)
}

// checkServed checks the certificates that a server shows to its clients, if the commands speak TLS.
func checkServed(ctx context.Context, conn *cli.Connection, found *findings, server string) error {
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
	found.otherwise("certificates", "no certificate of %s ends soon", server)
	return nil
}

// checkMembers checks whether there is a leader, and how far the cluster is from losing it.
func checkMembers(found *findings, report *zookeeper.ClusterReport) {
	const help = "grove member list"
	voters, run, leads := 0, 0, ""
	for _, m := range report.Members {
		if m.Leads {
			leads = m.ID
		}
		if !m.Observer {
			voters++
			if m.Problem == "" {
				run++
			}
		}
		switch {
		case m.Problem != "":
			found.warn("members", help, "%s is down: %s", m.ID, m.Problem)
		case m.Behind > muchLag:
			found.warn("lag", help, "%s is %d log entries behind", m.ID, m.Behind)
		}
	}
	switch majority := voters/2 + 1; {
	case leads == "" && run < majority:
		found.fail("quorum", "start or repair the members that are down", "only %d of %d voters run, and the cluster needs %d", run, voters, majority)
	case leads == "":
		found.fail("quorum", "grove doctor --server with the address of another member", "this server knows no leader")
	case voters > 2 && run == majority:
		found.warn("quorum", help, "only %d of %d voters run, and the cluster needs all of these", run, voters)
	default:
		found.ok("quorum", "%s leads, and %d of %d voters run", leads, run, voters)
	}
	found.otherwise("members", "all members run")
	found.otherwise("lag", "no member is far behind")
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

// look is what the admin port of a member says.
type look struct {
	id       string
	why      error // it says nothing
	ahead    time.Duration
	warnings []string
	files    float64 // share of the limit that is open
	rules    []admit.RuleStatus
}

// probeMember asks a member on its admin port. The server that has answered says where its own is, and so does each other
// one.
func probeMember(ctx context.Context, env *cli.Env, m *zookeeper.MemberReport, report *zookeeper.ClusterReport, server string) look {
	l := look{id: m.ID}
	address := cli.ReachableAddress(report.Admin, server)
	if m.ID != report.Node {
		conn := *env.Conn
		conn.Servers = m.Clients
		other, _, err := conn.ClusterReport(ctx)
		if m.Clients == "" || err != nil || other.Node != m.ID {
			l.why = fmt.Errorf("%s cannot be asked at %q", m.ID, m.Clients)
			return l
		}
		address = cli.ReachableAddress(other.Admin, m.Clients)
	} else if env.Admin.Explicit {
		address = env.Admin.Address
	}
	if l.why = l.clock(ctx, address); l.why != nil {
		return l
	}
	var s cli.ServerStatus
	if l.why = cli.GetJSON(ctx, address, "/status", &s); l.why == nil {
		l.warnings = s.Warnings
		l.why = cli.GetJSON(ctx, address, "/validators", &l.rules)
	}
	return l
}

var metricLine = regexp.MustCompile(`(?m)^process_(open|max)_fds (\S+)$`)

// clock compares the clock of a server with that of this machine, and reads how many files it has open.
func (l *look) clock(ctx context.Context, address string) error {
	begun := time.Now()
	response, err := cli.Get(ctx, "http://"+address+"/metrics")
	if err != nil {
		return err
	}
	defer response.Body.Close()
	if at, err := http.ParseTime(response.Header.Get("Date")); err == nil {
		l.ahead = at.Add(time.Second / 2).Sub(begun.Add(time.Since(begun) / 2))
	}
	text, err := io.ReadAll(io.LimitReader(response.Body, cli.MaxAdminReply))
	numbers := make(map[string]float64)
	for _, match := range metricLine.FindAllStringSubmatch(string(text), -1) {
		numbers[match[1]], _ = strconv.ParseFloat(match[2], 64) // 0 is as good as none
	}
	if numbers["max"] > 0 {
		l.files = numbers["open"] / numbers["max"]
	}
	return err
}

func checkLooks(found *findings, looks []look) {
	var least, most *look
	for i := range looks {
		l := &looks[i]
		if l.why != nil {
			found.warn("admin", "grove doctor --server with the address of this member", "%s does not tell more: %v", l.id, l.why)
			continue
		}
		if least == nil || l.ahead < least.ahead {
			least = l
		}
		if most == nil || l.ahead > most.ahead {
			most = l
		}
		for _, warning := range l.warnings {
			if strings.HasPrefix(warning, "little memory") {
				found.warn("memory", "delete nodes or raise the limit, see 'grove manual limits'", "%s: %s", l.id, warning)
				continue
			}
			found.warn("disk", "free space, or see 'grove manual limits'", "%s: %s", l.id, warning)
		}
		if l.files > manyFiles {
			found.warn("files", "raise the limit of open files (ulimit -n, LimitNOFILE)", "%s has %.0f %% of its files open", l.id, 100*l.files)
		}
		checkRules(found, l)
	}
	if least != nil && most.ahead-least.ahead > muchDrift {
		found.warn("clocks", "timedatectl, on both", "the clock of %s is %v ahead of that of %s", most.id, (most.ahead - least.ahead).Round(time.Second), least.id)
	}
	if least == nil {
		return
	}
	found.otherwise("clocks", "the clocks agree")
	found.otherwise("disk", "there is room on the disks")
	found.otherwise("memory", "there is memory for more data")
	found.otherwise("files", "there is room for more connections")
	found.otherwise("validators", "no validator fails")
}

func checkRules(found *findings, l *look) {
	for _, rule := range l.rules {
		help := "grove validator status " + rule.Name
		switch {
		case rule.Quarantined != 0:
			found.fail("validators", help, "%s: the validator %s is quarantined: %s", l.id, rule.Name, strings.TrimSpace(rule.LastFault))
		case rule.Error != "":
			found.fail("validators", help, "%s: the validator %s does not run: %s", l.id, rule.Name, rule.Error)
		}
	}
}
