package cluster

import (
	"context"
	"errors"
	"io"
	"strings"
	"testing"

	"github.com/grove-coordination/grove/core/state/roster"
	"github.com/grove-coordination/grove/sdk"
)

// TestAdvice checks that the error of a change of the members ends with advice.
func TestAdvice(t *testing.T) {
	join, leave := memberChange{id: "n4", addr: "h:1"}, memberChange{}
	for _, c := range []struct {
		change memberChange
		code   sdk.Code
		want   string
	}{
		{join, sdk.CodeNewConfigNoQuorum, ": check that n4 is running, and that the members reach it at h:1; or start it with --cluster.join instead"},
		{leave, sdk.CodeNewConfigNoQuorum, ""},
		{leave, sdk.CodeBadVersion, ": another client changed the members at the same time: check 'grove member list', and try again"},
		{join, sdk.CodeBadVersion, ": another client changed the members at the same time: check 'grove member list', and try again"},
		{join, sdk.CodeReconfigInProgress, ""},
	} {
		err := c.change.advise(c.code)
		if got := strings.TrimPrefix(err.Error(), c.code.Error()); got != c.want || !errors.Is(err, c.code) {
			t.Errorf("%v: got %q, want %q", c.code, got, c.want)
		}
	}
}

// chanWriter sends everything that is written to it to the channel.
type chanWriter chan string

// Write implements io.Writer.
func (h chanWriter) Write(p []byte) (int, error) {
	h <- string(p)
	return len(p), nil
}

// TestTellsWhoIsWaitedFor: nothing is printed if the change waits for no node, or is done in time.
func TestReportWait(t *testing.T) {
	said := make(chanWriter)
	join, leave := memberChange{id: "n4", addr: "h:1"}, memberChange{}
	stop := join.reportWait(said, 0)
	if got := <-said; got != "waiting until n4 at h:1 has copied the data\n" {
		t.Errorf("said %q", got)
	}
	stop()
	join.reportWait(nil, reconfigTimeout)()
	leave.reportWait(nil, 0)()
}

// changingMembers replaces its list of members by the next one whenever a reconfig arrives, as if the cluster had been
// faster.
type changingMembers struct {
	lists   []string
	version int64 // index of the present list
}

func (*changingMembers) Sync(context.Context, string) error { return nil }

func (c *changingMembers) Get(context.Context, string) ([]byte, sdk.Stat, error) {
	return []byte(c.lists[c.version]), sdk.Stat{Mzxid: c.version}, nil
}

func (c *changingMembers) Reconfig(_ context.Context, change sdk.Reshape) (string, sdk.Stat, error) {
	if c.version = min(c.version+1, int64(len(c.lists)-1)); change.Version != c.version {
		return "", sdk.Stat{}, sdk.CodeBadVersion
	}
	return c.lists[c.version], sdk.Stat{}, nil
}

func TestPromoteWhileTheMembersChange(t *testing.T) {
	const alone = "server.n1=h:1:1:participant\n"
	const joined, votes = alone + "server.n2=h:2:2:observer\n", alone + "server.n2=h:2:2:participant\n"
	apply := func(plan func(*roster.Roster) (memberChange, error), lists ...string) (string, error) {
		_, text, err := applyChange(t.Context(), &changingMembers{lists: lists}, io.Discard, plan)
		return text, err
	}
	promote := func(known *roster.Roster) (memberChange, error) { return planPromotion(known, "n2") }
	if text, err := apply(promote, joined, votes); err != nil || text != votes {
		t.Errorf("the member got its vote by itself: %q, %v", text, err)
	}
	if _, err := apply(promote, joined, alone); err == nil || !strings.Contains(err.Error(), "n2 is not a member") {
		t.Errorf("the member was removed: %v", err)
	}
	remove := func(*roster.Roster) (memberChange, error) {
		return memberChange{Reshape: sdk.Reshape{Leaving: "n1"}}, nil
	}
	if _, err := apply(remove, joined, votes); !errors.Is(err, sdk.CodeBadVersion) {
		t.Errorf("a removal went on with other members: %v", err)
	}
}
