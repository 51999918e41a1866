package cluster

import (
	"errors"
	"strings"
	"testing"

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
