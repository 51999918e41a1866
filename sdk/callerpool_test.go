package sdk_test

import (
	"testing"

	"github.com/grove-coordination/grove/sdk"
)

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
