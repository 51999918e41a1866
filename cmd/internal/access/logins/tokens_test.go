package logins

import (
	"fmt"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/grove-coordination/grove/sdk"
	"github.com/grove-coordination/grove/sdk/access"
)

func TestWrongTokensBehindAProxyDelayNobody(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		g, _ := newGuard()
		var crowd sync.WaitGroup
		defer crowd.Wait()
		for i := range 50 {
			ended, _ := access.NewToken()
			for _, attempt := range []sdk.LoginAttempt{
				{Mechanism: sdk.MechanismToken, Password: fmt.Sprint("foreign.", i)},
				{Mechanism: sdk.MechanismDigest, User: "ann", Password: ended},
				{Mechanism: sdk.MechanismPassword, User: ended},
			} {
				crowd.Go(func() {
					if err := g.Admit(t.Context(), attempt, sdk.ErrWrongLogin); err != nil {
						t.Errorf("%s: the client does not learn that its token is wrong: %v", attempt.Mechanism, err)
					}
				})
			}
		}
		synctest.Wait()
		if took, err := try(g, "", "ann", "right"); took != 0 || err != nil {
			t.Errorf("a right password: %v, %v", took, err)
		}
	})
}

func TestGuessesDoNotDelayAToken(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		g, _ := newGuard()
		defer exhaust(g, "", "ann")()
		began := time.Now()
		err := g.Admit(t.Context(), sdk.LoginAttempt{Mechanism: sdk.MechanismToken, User: "ann", Password: "a.b.c"}, nil)
		if err != nil || time.Since(began) > 0 {
			t.Error(err, time.Since(began))
		}
	})
}
