package data

import (
	"testing"

	"github.com/grove-coordination/grove/core"
	"github.com/grove-coordination/grove/sdk"
)

func TestDescribeMigration(t *testing.T) {
	link := core.LinkStatus{Leader: "zk2:2888", Latest: 7<<32 | 12, Seconds: 0.25}
	for want, r := range map[string]core.MigrationReply{
		"no migration\n": {Phase: "none"},
		"copying the data of zk1:2888\nleader of the ensemble: zk2:2888\n1 node, 0 sessions\n": {
			Phase: "copying", From: "zk1:2888", Nodes: 1, Link: &link,
		},
		"following zk1:2888\nleader of the ensemble: zk2:2888\nbehind: 2 transactions, 0.2 s\n5 nodes, 1 session\n" +
			"does not carry over: odd permissions: 2\n  /a\n  /b\nlarge nodes: 1; raise the limit\n  /c\n": {
			Phase: "following", From: "zk1:2888", Zxid: 7<<32 | 10, Nodes: 5, Sessions: 1, Link: &link,
			Left: []core.Left{
				{What: "odd permissions", Count: 2, Paths: []string{"/a", "/b"}},
				{What: "large nodes", Count: 1, Paths: []string{"/c"}, Advice: "raise the limit"},
			},
		},
		"following zk1:2888\nnot connected: a; b\nbehind: 3.0 s\n5 nodes, 0 sessions\n": {
			Phase: "following", From: "zk1:2888", Nodes: 5, Link: &core.LinkStatus{Problem: "a\nb", Seconds: 3},
		},
		"zk1:2888 has stopped, and this cluster has all its data: 'grove migrate finish' takes over\n5 nodes, 0 sessions\n": {
			Phase: "stopped", From: "zk1:2888", Nodes: 5, Link: &core.LinkStatus{Problem: "refused", Seconds: 3},
		},
	} {
		if got := describeMigration(r); got != want {
			t.Errorf("%s\ninstead of\n%s", got, want)
		}
	}
}

// Each leader of the ensemble numbers its transactions from 1.
func TestLag(t *testing.T) {
	for _, test := range []struct{ latest, has, want int64 }{
		{7<<32 | 5, 7<<32 | 5, 0}, {7<<32 | 5, 7<<32 | 2, 3}, {8<<32 | 5, 7<<32 | 99, 5}, {7<<32 | 5, 8 << 32, 0}, {0, 7 << 32, 0},
	} {
		if got := lag(test.latest, test.has); got != test.want {
			t.Errorf("lag(%#x, %#x) = %d and not %d", test.latest, test.has, got, test.want)
		}
	}
}

// A lost reply says nothing about the step. The command looks at the status, and repeats a step that was not done.
func TestLostReply(t *testing.T) {
	following := core.MigrationReply{Phase: "following", From: "zk:2888", Starts: 1}
	for do, after := range map[string]core.MigrationReply{
		"start": {Phase: "copying", From: "zk:2888", Starts: 2}, "finish": {Phase: "serving"}, "close": {Phase: "closed"},
	} {
		state, sent := following, 0
		reply, err := requestStep(t.Context(), core.MigrationRequest{Do: do, From: "zk:2888"}, func(r core.MigrationRequest) (core.MigrationReply, error) {
			if r.Do == "status" {
				return state, nil
			}
			if sent++; sent == 2 { // the first request does not arrive
				state = after
			}
			return core.MigrationReply{}, sdk.CodeConnectionLoss
		})
		if err != nil || reply.Phase != after.Phase || sent != 2 {
			t.Errorf("%s: %+v, %v after %d requests", do, reply, err, sent)
		}
	}
}
