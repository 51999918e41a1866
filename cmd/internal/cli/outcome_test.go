package cli

import (
	"io"
	"testing"

	"github.com/grove-coordination/grove/core"
	"github.com/grove-coordination/grove/sdk"
	"github.com/grove-coordination/grove/sdk/access"
)

func TestOnlyALostChangeHasAnUnknownOutcome(t *testing.T) {
	for want, requests := range map[int][]sdk.Reshape{
		ExitFailed: {
			access.Request{Do: access.ListAccounts}.Reshape(), core.BackupRequest{Do: "end"}.Reshape(), core.ReadinessRequest{}.Reshape(),
			core.MigrationRequest{Do: "status"}.Reshape(), core.FrontendRequest{Do: "list"}.Reshape(),
		},
		ExitUnknown: {
			access.Request{Do: access.AddToken}.Reshape(), core.MigrationRequest{Do: "finish"}.Reshape(),
			core.FrontendRequest{Do: "restart"}.Reshape(), {Leaving: "2"}, {Members: "level=6"},
		},
	} {
		for _, request := range requests {
			conn := NewEnv(nil, io.Discard, io.Discard).Conn
			conn.onUnknownOutcome(sdk.Op{Kind: sdk.OpReconfig, Members: &request})
			got := ExitStatus(conn.MarkUnknownOutcome(Fail(sdk.CodeConnectionLoss)))
			if got != want {
				t.Errorf("%+v: status %d, want %d", request, got, want)
			}
		}
	}
}

func TestStatusOfAnUnknownOutcome(t *testing.T) {
	for name, c := range map[string]struct {
		unanswered bool
		err        error
		want       int
	}{
		"the repeat succeeds":     {true, nil, ExitOK},
		"the repeat is refused":   {true, Fail(sdk.CodeNoAuth), ExitUnknown},
		"the job of a lock fails": {true, &ExitError{Err: ErrPrinted, Status: 1}, 1},
		"the leader is lost":      {false, Fail(&access.Error{Code: sdk.CodeConnectionLoss, Message: access.ReasonUnconfirmed}), ExitUnknown},
		"there was no leader":     {false, Fail(&access.Error{Code: sdk.CodeConnectionLoss, Message: sdk.ErrNotServing.Error()}), ExitFailed},
	} {
		conn := NewEnv(nil, io.Discard, io.Discard).Conn
		conn.unanswered.Store(c.unanswered)
		got := ExitStatus(conn.MarkUnknownOutcome(c.err))
		if got != c.want {
			t.Errorf("%s: status %d, want %d", name, got, c.want)
		}
	}
}
