//go:build oracle

package oracle

import (
	"fmt"
	"math/rand/v2"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/grove-coordination/grove/core"
	"github.com/grove-coordination/grove/sdk"
	"github.com/grove-coordination/grove/sdk/shared/digest"
	"github.com/grove-coordination/grove/sdk/shared/wire"
)

// boss may do everything on both.
const boss = "super:secret"

// TestReconfig changes the members of two ensembles of one, with other requests and pings in front and behind, and compares
// the order of the answers, their codes and the member lists. The servers that join are observers that do not run.
func TestReconfig(t *testing.T) {
	t.Parallel()
	super := digest.Identity([]byte(boss))
	original := startZooKeeper(t, ensemble, "-Dzookeeper.DigestAuthenticationProvider.superDigest="+super.ID)
	ours := startGrove(t, core.Config{Super: []sdk.Identity{super}, JoinTime: 100 * time.Millisecond})
	for seed := *first; seed < *first+*seeds; seed++ {
		r := rand.New(rand.NewPCG(seed, 1))
		var lines [2]*line
		for i, addr := range []string{original, ours} {
			l, err := dial(addr, nil)
			if err != nil {
				t.Fatal(err)
			}
			defer l.leave()
			lines[i] = l
		}
		for step := range 20 {
			ops := pipelineOfReconfig(r, step)
			one, other := reconfigure(t, lines[0], ops), reconfigure(t, lines[1], ops)
			if one != other {
				var asked []string
				for i := range ops {
					asked = append(asked, words(&ops[i]))
				}
				t.Fatalf("seed %d, step %d:\n%s\nZooKeeper says\n%s\nGrove\n%s", seed, step, strings.Join(asked, "\n"), one, other)
			}
		}
	}
}

// pipelineOfReconfig is a reconfiguration with something in front and behind. At first it is not permitted.
func pipelineOfReconfig(r *rand.Rand, step int) []sdk.Op {
	others := func() (ops []sdk.Op) {
		for range r.IntN(4) {
			ops = append(ops, []sdk.Op{
				{Kind: sdk.OpPing}, {Kind: sdk.OpPing}, {Kind: sdk.OpExists, Path: "/"}, {Kind: sdk.OpSync, Path: "/"},
				{Kind: sdk.OpSetData, Path: "/", Version: sdk.AnyVersion},
			}[r.IntN(5)])
		}
		return ops
	}
	if step == 5 { // alone, because ZooKeeper answers it before earlier requests
		return []sdk.Op{{Kind: sdk.OpAuth, Scheme: "digest", Data: []byte(boss)}}
	}
	ops := append(others(), sdk.Op{Kind: sdk.OpReconfig, Members: change(r, step > 5)})
	return append(ops, others()...)
}

// change is a change of the members, good or bad. The voters that join do not run.
func change(r *rand.Rand, permitted bool) *sdk.Reshape {
	id := 2 + r.IntN(3)
	observer := fmt.Sprintf("server.%[1]d=127.0.0.1:%[1]d:1%[1]d:observer;127.0.0.1:2%[1]d", id)
	changes := []sdk.Reshape{
		{Joining: observer, Version: -1}, {Joining: observer, Version: -1}, {Joining: observer, Version: -1},
		{Leaving: fmt.Sprint(id), Version: -1}, {Leaving: fmt.Sprint(id), Version: -1},
		{Version: -1}, {Joining: observer, Version: 12345}, {Joining: "nonsense", Version: -1}, {Joining: "server.2=127.0.0.1", Version: -1},
		{Leaving: "1", Version: -1}, {Joining: observer, Leaving: "1", Version: -1}, {Members: "server.1=nonsense", Version: -1},
	}
	if permitted { // Grove checks the permission before it checks a new voter
		changes = append(changes, sdk.Reshape{Joining: strings.Replace(observer, "observer", "participant", 1), Version: -1})
	}
	return &changes[r.IntN(len(changes))]
}

var member = regexp.MustCompile(`(?m)^server\.(\d+)=.*:(participant|observer)`)

// reconfigure asks all in one go, and puts down the answers in their order.
func reconfigure(t *testing.T, l *line, ops []sdk.Op) string {
	t.Helper()
	var questions []question
	for i, op := range ops {
		xid := int32(i + 1)
		if op.Kind == sdk.OpPing {
			xid = wire.XidPing
		}
		questions = append(questions, question{xid: xid, op: op})
	}
	if err := l.ask(questions...); err != nil {
		t.Fatal(err)
	}
	all, err := l.listen(false)
	var said []string
	for _, h := range all {
		text := h.kind()
		if h.op != nil && h.op.Kind == sdk.OpReconfig && h.header.Code == sdk.OK {
			var members []string
			for _, parts := range member.FindAllStringSubmatch(string(h.reply.Result.Data), -1) {
				members = append(members, parts[1]+" "+parts[2])
			}
			slices.Sort(members)
			text += fmt.Sprintf(" %q", members)
		}
		said = append(said, text)
	}
	return strings.Join(append(slices.Clip(said), ending(err)), "\n")
}
