package core

import (
	"context"
	"encoding/json"
	"errors"
	"reflect"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/grove-coordination/grove/core/internal/control"
	"github.com/grove-coordination/grove/sdk"
)

func (c *client) changedIs(request ChangedRequest, want func(ChangedReply) bool) {
	c.t.Helper()
	var reply ChangedReply
	text := c.must(sdk.Op{Kind: sdk.OpReconfig, Members: new(request.Reshape())}).Result.Data
	if err := json.Unmarshal(text, &reply); err != nil || !want(reply) {
		c.t.Errorf("%+v: %s", request, text)
	}
}

func tellsOnly(err error) func(ChangedReply) bool {
	return func(r ChangedReply) bool { return reflect.DeepEqual(r, ChangedReply{Error: err.Error()}) }
}

func TestChangedNodesRevealsNoPrivateChange(t *testing.T) {
	simulate(t, func(t *testing.T) {
		w := openTeams(t)
		owner, stranger := w.as("nora"), w.as("")
		w.root.must(create("/p", ""))
		private := createFor("nora", "/p/priv", "")
		owner.must(private)
		owner.must(createFor("nora", "/p/priv/child", ""))
		for _, op := range []sdk.Op{remove("/p/priv/child"), remove("/p/priv")} {
			request := ChangedRequest{Path: "/p", After: w.node.store.Zxid()}
			owner.must(op)
			stranger.changedIs(request, tellsOnly(errHiddenNodes))
			owner.changedIs(request, func(r ChangedReply) bool { return len(r.Nodes) == 1 })
		}

		owner.must(createFor("nora", "/p/kept", ""))
		request := ChangedRequest{Path: "/p", After: w.node.store.Zxid()}
		owner.must(setACLOf("/p/kept", private.ACL...))
		private.Mode = sdk.ModeEphemeral
		owner.must(private)
		owner.must(createFor("nora", "/elsewhere", ""))
		stranger.changedIs(request, func(r ChangedReply) bool { return r.Error == "" && !r.Ephemeral && r.ACLs == 0 })
		owner.changedIs(request, func(r ChangedReply) bool { return r.Ephemeral && r.ACLs == 1 })
	})
}

func TestChangedNodesRefusesAReaderBeforeItsTurn(t *testing.T) {
	simulate(t, func(t *testing.T) {
		w := openTeams(t)
		w.root.must(create("/p", ""))
		w.root.must(create("/open", ""))
		w.root.must(setACLOf("/p", sdk.ACL{Perms: sdk.PermRead, Identity: sdk.Anyone}))
		w.node.feeds.searches.running <- struct{}{}
		for _, path := range []string{"/p", "/p/missing", "/apps/red"} {
			w.as("").changedIs(ChangedRequest{Path: path, Time: 1}, tellsOnly(errNoWriter))
		}
		ctx, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		reply := w.node.listChanged(ctx, sdk.Operator{}, ChangedRequest{Path: "/open", After: w.node.store.Zxid()})
		if !tellsOnly(context.DeadlineExceeded)(reply) {
			t.Errorf("beside another search: %+v", reply)
		}
	})
}

func TestPartiesAlternateInSearches(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		turns, order := newSearchTurns(), make(chan string, 5)
		for _, party := range []string{"red", "red", "red", "blue", "gone"} {
			go func() {
				patience := map[string]time.Duration{"red": time.Hour, "blue": time.Hour, "gone": time.Millisecond}[party]
				ctx, cancel := context.WithTimeout(t.Context(), patience)
				defer cancel()
				err := turns.run(ctx, party, func(context.Context) error { time.Sleep(time.Second); return nil })
				if errors.Is(err, context.DeadlineExceeded) != (party == "gone") {
					t.Errorf("%s: %v", party, err)
				}
				order <- party
			}()
			synctest.Wait()
		}
		began := time.Now()
		got := []string{<-order, <-order, <-order, <-order, <-order}
		if !slices.Equal(got, []string{"gone", "red", "blue", "red", "red"}) || time.Since(began) != 4*time.Second || len(turns.queues) > 0 {
			t.Errorf("%v after %v, with %d queues left", got, time.Since(began), len(turns.queues))
		}
	})
}

// Release 0.7.0 reads the request as this test does. It logs and counts a request that it cannot read.
func TestChangedRequestIsHarmlessToTheLastRelease(t *testing.T) {
	request := ChangedRequest{Path: "/p", After: 7}
	var seen ReadinessRequest
	text, known := strings.CutPrefix(request.Reshape().Members, "ready=")
	if err := json.Unmarshal([]byte(text), &seen); !known || err != nil || len(seen.Rules) > 0 {
		t.Errorf("%s: %+v, %v", text, seen, err)
	}
	if got := control.Decode(new(request.Reshape())); got != request {
		t.Errorf("this release reads %+v", got)
	}
}
