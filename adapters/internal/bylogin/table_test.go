package bylogin

import (
	"context"
	"errors"
	"fmt"
	"testing"
	"testing/synctest"
	"time"

	"github.com/grove-coordination/grove/adapters/internal/share"
)

type entry = Entry[string, context.Context]

// rig is a table whose logins belong to the user of their first letter.
type rig struct {
	*Table[string, context.Context]
	t *testing.T
}

func withTable(t *testing.T, soft bool, story func(*testing.T, rig)) {
	synctest.Test(t, func(t *testing.T) {
		table := New[string, context.Context](t.Context(), Limits{Total: 3, PerUser: 2, Soft: soft, Idle: time.Minute})
		defer table.Close()
		story(t, rig{table, t})
	})
}

func (r rig) enter(login string, want error) *entry {
	r.t.Helper()
	e, err := r.Add(login, share.Owner{User: login[:1]}, (*entry).Context, func(ctx context.Context) { <-ctx.Done() })
	if fmt.Sprint(err) != fmt.Sprint(want) {
		r.t.Fatalf("%s gets %v, want %v", login, err, want)
	}
	return e
}

func ended(e *entry) bool {
	synctest.Wait()
	return e.Context().Err() != nil
}

func TestLimitsEndOnlyIdleEntries(t *testing.T) {
	withTable(t, false, func(t *testing.T, r rig) {
		a1, a2, b1 := r.enter("a1", nil), r.enter("a2", nil), r.enter("b1", nil)
		r.enter("c1", errors.New("the user c has 0 logins in use, and its limit is now 0 of the 3 at this port"))
		b1.Leave()
		r.enter("a3", errors.New("the user a has 2 logins in use, and its limit is now 2 of the 3 at this port"))
		a1.Leave()
		r.enter("c1", nil)
		if !ended(a1) || ended(a2) || ended(b1) {
			t.Error("the largest user has not lost its idle entry")
		}
	})
}

func TestSoftLimitsRefuseNobody(t *testing.T) {
	withTable(t, true, func(_ *testing.T, r rig) {
		for _, login := range []string{"a1", "a2", "a3", "a4"} {
			r.enter(login, nil)
		}
	})
}

func TestEntryEndsAMinuteAfterItsLastRequest(t *testing.T) {
	withTable(t, false, func(t *testing.T, r rig) {
		e := r.enter("a1", nil)
		e.Retain()
		e.Leave()
		<-time.After(time.Hour + time.Second)
		e.Leave()
		<-time.After(time.Minute - time.Millisecond)
		if ended(e) {
			t.Error("it has ended early")
		}
		<-time.After(time.Millisecond)
		if !ended(e) || r.Join("a1") != nil {
			t.Error("it has not ended")
		}
	})
}

func TestEndedEntryLeavesItsSuccessorAlone(t *testing.T) {
	withTable(t, false, func(t *testing.T, r rig) {
		first := r.enter("a1", nil)
		first.End()
		second := r.enter("a1", nil)
		first.End()
		if !ended(first) || ended(second) || r.Join("a1") != second {
			t.Error("the login has lost its second entry")
		}
		r.Close()
		r.enter("a1", ErrClosed)
	})
}
