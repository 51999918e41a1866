package replica

import (
	"fmt"
	"log/slog"
	"strings"
	"testing"
	"time"

	"github.com/grove-coordination/grove/core/replica/simnet"
)

// A member lacks entries that its line needs many seconds for. It serves only when it has them all, and says so only then.
func TestMemberServesOnlyAfterItHasCaughtUp(t *testing.T) {
	t.Parallel()
	const entries = 200
	write := func(t *testing.T, leader *testNode) {
		for i := range entries {
			leader.propose(t, fmt.Sprint(i, strings.Repeat("x", 4<<10)))
			pass(10 * time.Millisecond)
		}
	}
	join := func(observer bool) func(*testing.T, *testNodes, *testNode, []*testNode) *testNode {
		return func(t *testing.T, c *testNodes, leader *testNode, _ []*testNode) *testNode {
			write(t, leader)
			n := c.add("n4")
			n.cfg.Join, n.cfg.Observer = []string{simnet.Addr(leader.cfg.ID)}, observer
			return n
		}
	}
	for name, fallBehind := range map[string]func(t *testing.T, c *testNodes, leader *testNode, others []*testNode) *testNode{
		"new voter":    join(false),
		"new observer": join(true),
		"restarted": func(t *testing.T, c *testNodes, leader *testNode, others []*testNode) *testNode {
			c.stop(others[0])
			write(t, leader)
			return others[0]
		},
		"cut off": func(t *testing.T, c *testNodes, leader *testNode, others []*testNode) *testNode {
			c.net.Pause(others[0].cfg.ID)
			write(t, leader)
			pass(time.Minute)
			c.net.Resume(others[0].cfg.ID)
			return others[0]
		},
		"the leader has only a snapshot": func(t *testing.T, c *testNodes, leader *testNode, others []*testNode) *testNode {
			c.stop(others[0])
			write(t, leader)
			c.settle()
			for _, n := range c.running() {
				must(t, n.log.Snapshot())
				c.kill(n)
			}
			c.start(leader)
			c.start(others[1])
			c.settle()
			return others[0]
		},
	} {
		t.Run(name, func(t *testing.T) {
			logs := make(map[string]*errorLog)
			tune := func(c *Config) {
				logs[c.ID] = new(errorLog)
				c.Logger = slog.New(slog.NewTextHandler(logs[c.ID], nil))
			}
			inBubble(t, 3, tune, func(t *testing.T, c *testNodes) {
				leader, others := c.leader()
				n := fallBehind(t, c, leader, others)
				c.net.Limit(n.cfg.ID, 128<<10)
				if n.log == nil {
					c.start(n)
				}
				saysItServes := func() bool {
					e := logs[n.cfg.ID]
					e.mu.Lock()
					defer e.mu.Unlock()
					return strings.Contains(e.lines.String(), "serves clients again")
				}
				for end := time.Now().Add(time.Minute); !n.serves() && !saysItServes(); pass(10 * time.Millisecond) {
					if time.Now().After(end) {
						t.Fatalf("the member does not serve: %q", string(n.log.Trouble()))
					}
				}
				if has := len(n.state()); has < entries {
					t.Errorf("the member serves with %d of %d records", has, entries)
				}
			})
		})
	}
}
