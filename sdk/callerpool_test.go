package sdk_test

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"github.com/grove-coordination/grove/sdk"
)

// muteHost opens sessions that take every operation, and answer none.
type muteHost struct{ sdk.UnimplementedHost }

type muteSession struct{ sdk.Session }

func (muteHost) Open(context.Context, sdk.Login) (sdk.Session, error) { return muteSession{}, nil }

func (muteSession) Info() sdk.SessionInfo                         { return sdk.SessionInfo{} }
func (muteSession) Submit(context.Context, uint64, *sdk.Op) error { return nil }
func (muteSession) Close() error                                  { return nil }

func (muteSession) Next(ctx context.Context, _ []sdk.Message) (int, error) {
	<-ctx.Done()
	return 0, ctx.Err()
}

func TestAPoolLendsNoOtherClientASessionWithOperationsLeftBehind(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		pool := sdk.NewCallerPool(muteHost{}, sdk.Login{}, 2)
		defer pool.Close()
		ctx, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		clogged, giveBack := pool.Borrow("flood")
		_, _ = clogged.Do(ctx, sdk.Op{Kind: sdk.OpSetData})
		giveBack()
		other, _ := pool.Borrow("other")
		if again, _ := pool.Borrow("flood"); other == clogged || again != clogged {
			t.Errorf("the other client gets that session: %v; its own client: %v", other == clogged, again == clogged)
		}
	})
}

func TestAPoolKeepsBusyClientsApart(t *testing.T) {
	pool := sdk.NewCallerPool(nil, sdk.Login{}, 3)
	defer pool.Close()
	check := func(what string, holds bool) {
		t.Helper()
		if !holds {
			t.Error("not so: ", what)
		}
	}
	first, giveBack := pool.Borrow("once")
	giveBack()
	flood, _ := pool.Borrow("flood")
	check("an idle session comes before a new one", flood == first)
	again, _ := pool.Borrow("flood")
	check("the calls of a client take one session", again == flood)

	ann, annIsDone := pool.Borrow("ann")
	ben, benIsDone := pool.Borrow("ben")
	check("busy clients have a session each", ann != flood && ben != flood && ann != ben)
	extra, extraIsDone := pool.Borrow("extra")
	check("one client too many shares the session with the fewest calls", extra != flood)
	extraIsDone()
	annIsDone()
	benIsDone()
	again, _ = pool.Borrow("ben")
	check("a client returns to its session", again == ben)
}
