package coretest

import (
	"context"
	"fmt"
	"math/rand/v2"
	"reflect"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/grove-coordination/grove/sdk"
)

// onKeys returns a transaction on the keys below /data, which furnish puts under a rule.
func onKeys(txn sdk.KeyTxn) sdk.Op { return sdk.Op{Kind: sdk.OpKeys, Path: "/data", Keys: &txn} }

func putKey(key, value string) []sdk.KeyStep {
	return []sdk.KeyStep{{Kind: sdk.KeyPut, Span: sdk.KeySpan{Start: key}, Data: []byte(value)}}
}

func hasValue(key, value string) []sdk.KeyComparison {
	return []sdk.KeyComparison{{Span: sdk.KeySpan{Start: key}, Field: sdk.KeyData, Data: []byte(value)}}
}

// openKeys returns three members on which every value below /data must begin with A, and a client of each.
func openKeys(t *testing.T, seed uint64) (*Cluster, []sdk.Session) {
	c, ctx := Open(t, seed, 3, judging), t.Context()
	t.Cleanup(c.Close)
	must(t, c.Serve(ctx), furnish(ctx, c, "enforce"))
	var sessions []sdk.Session
	for i := range c.Size() {
		s, err := c.Node(i).Open(ctx, sdk.Login{Timeout: time.Minute})
		must(t, err)
		t.Cleanup(func() { _ = s.Close() })
		sessions = append(sessions, s)
	}
	for exchange(ctx, sessions[0], []sdk.Op{{Kind: sdk.OpCountRevisions, Path: "/data"}})[0].Code != sdk.OK { // until it has the level
		time.Sleep(10 * time.Millisecond)
	}
	return c, sessions
}

// The follower still has the value with which the comparison holds, so its validator refuses the put. The client must not
// get that refusal, because the comparison has failed since before the request.
func TestARefusalOfKeysDoesNotRestOnAStaleMember(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c, sessions := openKeys(t, *first)
		ctx := t.Context()
		leader := c.leader(ctx)
		behind := (leader + 1) % 3
		c.Delay(c.Name(leader), c.Name(behind), 40*time.Millisecond)
		for round := range 10 {
			must(t, exchange(ctx, sessions[behind], []sdk.Op{onKeys(sdk.KeyTxn{Then: putKey("/k", "A old")})})[0].Code.Err())
			must(t, exchange(ctx, sessions[leader], []sdk.Op{onKeys(sdk.KeyTxn{Then: putKey("/k", "A new")})})[0].Code.Err())
			m := exchange(ctx, sessions[behind], []sdk.Op{onKeys(sdk.KeyTxn{If: hasValue("/k", "A old"), Then: putKey("/k", "bad")})})[0]
			if m.Code != sdk.OK || m.Result.Keys.Held || len(c.Node(behind).Denials()) > 0 {
				t.Fatalf("round %d: %v, %+v, with the denials %+v", round, m.Code, m.Result.Keys, c.Node(behind).Denials())
			}
		}
	})
}

// flip writes a value that the rule accepts in one branch, and one that it refuses in the other, until ctx ends. Other
// clients keep changing which branch runs.
func (c *Client) flip(ctx context.Context, t *testing.T) {
	for ; ctx.Err() == nil; time.Sleep(time.Duration(c.rand.Int64N(int64(20 * time.Millisecond)))) {
		if c.session == nil && !c.connect(ctx) {
			continue
		}
		key := func() string { return fmt.Sprint("/", c.rand.IntN(2)) }
		value := func() string { return fmt.Sprint("A", c.rand.IntN(2)) }
		txn := sdk.KeyTxn{If: hasValue(key(), value()), Then: putKey(key(), "bad"), Else: putKey(key(), value())}
		for _, m := range c.ask(ctx, onKeys(txn), onKeys(sdk.KeyTxn{Then: putKey(key(), value())})) {
			if m.Code == sdk.OK && len(m.Result.Keys.Steps) != 1 {
				t.Errorf("client %d gets %+v", c.ID, m.Result.Keys)
			}
		}
	}
	c.hangUp()
}

// While leaders go, no member applies a branch that the rule would have refused, and all have the same keys.
func TestRulesHoldForKeys(t *testing.T) {
	for seed := *first; seed < *first+(*seeds+9)/10; seed++ {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				c, _ := openKeys(t, seed)
				ctx := t.Context()
				working, stop := context.WithCancel(ctx)
				var running sync.WaitGroup
				for id := range clients {
					writer := Client{ID: id, Cluster: c, History: new(History), rand: rand.New(rand.NewPCG(seed, uint64(id)+2))}
					running.Go(func() { writer.flip(working, t) })
				}
				c.killLeaders(ctx, rand.New(rand.NewPCG(seed, 0)), 2)
				stop()
				running.Wait()
				must(t, c.Serve(ctx))
				committed, err := drain(ctx, c, 0)
				must(t, err)
				written := int64(0)
				for i := range committed {
					_, events := sdk.KeyRoot("/data").Events(&committed[i])
					if written += int64(len(events)); len(events) > 0 && !strings.HasPrefix(string(events[0].Key.Data), "A") {
						t.Errorf("zxid %#x writes %q", committed[i].Zxid, events[0].Key.Data)
					}
				}
				var first []sdk.KeyStepResult
				for i := range c.Size() {
					must(t, c.Node(i).Sync(ctx))
					r, err := c.Node(i).ReadKeys(ctx, "/data", 1+written, &sdk.KeyTxn{Then: []sdk.KeyStep{{Span: sdk.KeyPrefix("")}}})
					if must(t, err); i == 0 {
						first = r.Steps
					}
					if !reflect.DeepEqual(r.Steps, first) || written < 50 {
						t.Errorf("after %d writes n%d has %+v, and n1 %+v", written, i+1, r.Steps, first)
					}
				}
			})
		})
	}
}
