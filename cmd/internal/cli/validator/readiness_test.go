package validator

import (
	"fmt"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/grove-coordination/grove/core"
	"github.com/grove-coordination/grove/sdk"
)

func TestTheWaitForAMember(t *testing.T) {
	const never = time.Hour
	for _, c := range []struct {
		state          string
		refusal        error
		readyAt, waits time.Duration
		prints, fails  string
	}{
		{state: core.MemberReady},
		{state: core.MemberCompiling, readyAt: 90 * time.Second, waits: 90 * time.Second,
			prints: "note: 1 of 2 members are ready after 6s: the member n2 is still compiling the rule r\n"},
		{state: core.MemberCompiling, readyAt: never, waits: 10 * time.Minute, prints: "note:", fails: "n2 is still compiling"},
		{state: core.MemberBehind, readyAt: never, waits: time.Minute, prints: "note:", fails: "n2 has not got the change"},
		{state: core.MemberFailed, readyAt: never, fails: "n2 cannot load the rule r: why"},
		{state: core.MemberAway, readyAt: never, waits: 10 * time.Second, prints: "warning: the member n2 does not answer"},
		{state: core.MemberDown, readyAt: never, waits: time.Second, prints: "warning: the member n2 cannot be reached"},
		{refusal: sdk.CodeConnectionLoss, fails: "it is not known"},
	} {
		synctest.Test(t, func(t *testing.T) {
			var stderr strings.Builder
			began := time.Now()
			err := awaitMembers(t.Context(), &stderr, func() ([]core.MemberReadiness, error) {
				other := core.MemberReadiness{Member: "n2", State: c.state, Rule: "r", Error: "why"}
				if time.Since(began) >= c.readyAt {
					other.State = core.MemberReady
				}
				return []core.MemberReadiness{{Member: "n1", State: core.MemberReady}, other}, c.refusal
			})
			if time.Since(began) != c.waits || (err == nil) != (c.fails == "") || !strings.Contains(fmt.Sprint(err), c.fails) ||
				(stderr.Len() == 0) != (c.prints == "") || !strings.Contains(stderr.String(), c.prints) {
				t.Errorf("%+v: after %v: %v\n%s", c, time.Since(began), err, &stderr)
			}
		})
	}
}
