package teams

import (
	"context"
	"io"
	"testing"
	"testing/synctest"

	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"

	"github.com/grove-coordination/grove/sdk"
)

// The server gives the answers in turn, and repeats the last one.
func TestOnlyTheExpectedErrorIsARefusal(t *testing.T) {
	for name, story := range map[string]struct {
		answers        []error
		refused, fails bool
	}{
		"a refusal after an election": {answers: []error{rpctypes.ErrGRPCNoLeader, rpctypes.ErrGRPCCompacted}, refused: true},
		"a success after an election": {answers: []error{rpctypes.ErrGRPCNoLeader, nil, rpctypes.ErrGRPCCompacted}},
		"no login works":              {answers: []error{rpctypes.ErrGRPCAuthFailed}, fails: true},
	} {
		synctest.Test(t, func(t *testing.T) {
			asked := 0
			refused, err := compacted.await(func(context.Context) error {
				asked++
				return story.answers[min(asked, len(story.answers))-1]
			})
			if refused != story.refused || (err != nil) != story.fails {
				t.Errorf("%s: refused: %v, error: %v", name, refused, err)
			}
		})
	}
}

func TestAWriterCountsNoLostConnectionAsARefusal(t *testing.T) {
	passed, failed := Result{Made: 1}, Result{Made: 1, Failed: 1}
	for name, story := range map[string]struct {
		conn           fakeConn
		privacy, rules Result
	}{
		"both are refused":  {fakeConn{getErr: sdk.CodeNoAuth, putErr: sdk.CodeBadArguments}, passed, passed},
		"both succeed":      {fakeConn{data: []byte("secret")}, failed, failed},
		"the read is lost":  {fakeConn{getErr: io.EOF}, Result{}, Result{}},
		"the write is lost": {fakeConn{getErr: sdk.CodeNoAuth, putErr: io.EOF}, passed, Result{}},
	} {
		w, report := newWriter()
		for range count {
			w.team.all.teams = append(w.team.all.teams, &team{name: "ben"})
		}
		err := w.tryForbidden(t.Context(), &story.conn)
		if (err == nil) != (story.rules.Made > 0) {
			t.Errorf("%s: the error is %v", name, err)
		}
		for check, want := range map[Check]Result{Privacy: story.privacy, Rules: story.rules} {
			if got := report.Results()[check]; got.Made != want.Made || got.Failed != want.Failed {
				t.Errorf("%s: %s: %+v", name, check, got)
			}
		}
	}
}
