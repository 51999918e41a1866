package login

import (
	"context"
	"errors"
	"fmt"
	"net"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/grove-coordination/grove/adapters/zookeeper"
	"github.com/grove-coordination/grove/cmd/internal/cli"
	"github.com/grove-coordination/grove/cmd/internal/config/parse"
)

// surveyTimeout limits the wait for the other members.
const surveyTimeout = 5 * time.Second

var otherPorts = []cli.Port{cli.PortHTTP, cli.PortAdmin, cli.PortNATS, cli.PortEtcd}

// member is what the survey has found out about a member.
type member struct {
	id, address string
	report      *zookeeper.ClusterReport // nil if err is set
	err         error
}

// survey asks all members for their ports, and returns the keys of a profile that lead there. It warns of what it leaves
// out. With onlyLoopback it leaves out the members on other machines.
func (s *server) survey(ctx context.Context, env *cli.Env, onlyLoopback bool) map[string]string {
	lists := make(map[string][]string)
	for _, m := range s.members(ctx) {
		if host, _, _ := net.SplitHostPort(m.address); onlyLoopback && host != "" && !cli.IsLoopback(host) {
			fmt.Fprintf(env.Out.Stderr, "warning: the profile lacks the member %s, because your token would go there without TLS: --no-tls accepts that\n", m.id)
			continue
		}
		if m.address != "" {
			lists["server"] = append(lists["server"], m.address)
		}
		if m.err != nil {
			fmt.Fprintf(env.Out.Stderr, "warning: the profile lacks ports of the member %s: %v\n", m.id, m.err)
			continue
		}
		for _, port := range otherPorts {
			if url, err := cli.PortURL(m.report, m.address, port, s.tls != nil); err == nil { // a command that needs the port says why not
				lists[port.Key()] = append(lists[port.Key()], url)
			}
		}
	}
	values := make(map[string]string)
	for key, list := range lists {
		values[key] = strings.Join(list, ",")
	}
	if s.tls != nil {
		values["tls"] = "true"
	}
	return values
}

// members returns the server itself, and then the other members.
func (s *server) members(ctx context.Context) []member {
	ctx, cancel := context.WithTimeout(ctx, surveyTimeout)
	defer cancel()
	others := slices.DeleteFunc(slices.Clone(s.report.Members), func(m zookeeper.MemberReport) bool { return m.ID == s.report.Node })
	found := make([]member, len(others))
	var asking sync.WaitGroup
	for i, m := range others {
		asking.Go(func() { found[i] = s.ask(ctx, m) })
	}
	asking.Wait()
	return append([]member{{id: s.report.Node, address: s.address, report: s.report}}, found...)
}

// ask gets the report of another member. The result has an address only if that leads to the member, or with TLS if the
// member is down, because its certificate is then checked later.
func (s *server) ask(ctx context.Context, m zookeeper.MemberReport) member {
	address := m.Clients
	if address != "" && parse.IsWildcard(address) {
		address = cli.ReachableAddress(address, m.Peer)
	}
	own, _, _ := net.SplitHostPort(s.address)
	if host, _, _ := net.SplitHostPort(address); host == "" || cli.IsLoopback(host) && !cli.IsLoopback(own) {
		return member{id: m.ID, err: errors.New("it has no address for this machine in cluster.clients")}
	}
	report, err := cli.FetchClusterReport(ctx, address, s.tls)
	sameMember := func(a, b zookeeper.MemberReport) bool { return a.ID == b.ID && a.Peer == b.Peer }
	switch {
	case err != nil && m.Problem != "" && s.tls != nil:
		return member{id: m.ID, address: address, err: errors.New(m.Problem)}
	case err != nil:
		return member{id: m.ID, err: fmt.Errorf("connect to %s: %w", address, err)}
	case report.Node != m.ID || !slices.EqualFunc(report.Members, s.report.Members, sameMember):
		return member{id: m.ID, err: fmt.Errorf("another server answers at %s", address)}
	}
	return member{id: m.ID, address: address, report: report}
}
