package survey

import (
	"context"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/grove-coordination/grove/adapters/zookeeper"
	"github.com/grove-coordination/grove/sdk/shared/simtest"
)

// reportOf returns the report of a member of three on the hosts a, b and c. The absent members do not answer it.
func reportOf(node, leader, absent string, knowsClients bool) *zookeeper.ClusterReport {
	report := &zookeeper.ClusterReport{Node: node}
	if leader == "" {
		report.Problem = "no leader"
	}
	for _, id := range []string{"a", "b", "c"} {
		m := zookeeper.MemberReport{ID: id, Peer: id + ":2888", Leads: id == leader}
		if strings.Contains(absent, id) {
			m.Problem = "no answer within 400ms"
		}
		if knowsClients || m.Problem == "" {
			m.Clients = id + ":2181"
		}
		report.Members = append(report.Members, m)
	}
	return report
}

func TestExamine(t *testing.T) {
	type servers = map[string]*zookeeper.ClusterReport // the other addresses drop all packets
	cutOff, leader := reportOf("a", "", "bc", true), reportOf("b", "b", "a", true)
	late := reportOf("b", "", "ac", true)
	late.Problem = ""
	unrelated := reportOf("b", "b", "", true)
	unrelated.Members[1].Peer = "elsewhere:2888"
	for name, c := range map[string]struct {
		given   string
		servers servers
		want    string
	}{
		"a healthy cluster gets one question": {"a:2181 b:2181 c:2181", servers{"a:2181": reportOf("a", "b", "", true)},
			"a after 0s: up up up; silent []; unasked []"},
		"the first server drops packets": {"a:2181 b:2181 c:2181", servers{"b:2181": leader},
			"b after 3s: down up up; silent [a:2181]; unasked []"},
		"a cut-off member names the others": {"a:2181", servers{"a:2181": cutOff, "b:2181": leader},
			"b after 0s: unreachable up up; silent []; unasked []"},
		"the others use the same port": {"a:2181", servers{"a:2181": reportOf("a", "", "bc", false), "b:2181": leader},
			"b after 0s: unreachable up up; silent []; unasked []"},
		"a leader has not noticed the partition yet": {"a:2181", servers{"a:2181": reportOf("a", "a", "bc", true), "b:2181": leader},
			"b after 0s: unreachable up up; silent []; unasked []"},
		"two members have answered each other too late": {"a:2181", servers{"a:2181": cutOff, "b:2181": late, "c:2181": reportOf("c", "c", "ab", true)},
			"c after 0s: unreachable unreachable up; silent []; unasked []"},
		"the command is behind the same partition": {"a:2181", servers{"a:2181": cutOff},
			"a after 5s: up unreachable unreachable; silent [b:2181 c:2181]; unasked []"},
		"an address leads to an unrelated server": {"a:2181", servers{"a:2181": cutOff, "b:2181": unrelated},
			"a after 5s: up unreachable unreachable; silent [c:2181]; unasked [b]"},
	} {
		t.Run(name, func(t *testing.T) {
			simtest.Run(t, func(t *testing.T) {
				start := time.Now()
				r := Examine(t.Context(), strings.Fields(c.given), func(ctx context.Context, address string) (*zookeeper.ClusterReport, error) {
					if report := c.servers[address]; report != nil {
						return report, nil
					}
					<-ctx.Done()
					return nil, ctx.Err()
				})
				var states []string
				for _, m := range r.Report.Members {
					states = append(states, r.State(&m))
				}
				got := fmt.Sprintf("%s after %v: %s; silent %v; unasked %v", r.Report.Node, time.Since(start), strings.Join(states, " "), r.Silent(), r.Unasked())
				if got != c.want {
					t.Errorf("got  %s\nwant %s", got, c.want)
				}
			})
		})
	}
}
