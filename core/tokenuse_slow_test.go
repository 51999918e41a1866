//go:build slow

package core

import (
	"testing"
	"time"

	"github.com/grove-coordination/grove/sdk"
	"github.com/grove-coordination/grove/sdk/access"
)

// The services have the oldest tokens, and use other members than the jobs.
func TestTokensInUseOutlastThoseOfJobs(t *testing.T) {
	simulate(t, func(t *testing.T) {
		c := openCluster(t, nil)
		withTeam(t, c.nodes[0])
		logIn := func() string {
			token, _ := newTokenOf(t, c.nodes[0], "ben", access.Request{Comment: access.LoginComment + "host"})
			return token
		}
		check := func(token string) ([]sdk.Identity, error) {
			return c.nodes[2].LogIn(within(t), sdk.Credentials{Secret: token})
		}
		connected, polling, following, left := logIn(), logIn(), logIn(), logIn()
		session := loggedInWith(t, c.nodes[1], connected)
		who, _ := check(following)
		rights, _ := c.nodes[2].AwaitRights(within(t), who, 0)
		go func() { _, _ = c.nodes[2].AwaitRights(t.Context(), who, rights.Version) }()
		for i := range access.MaxAccountTokens + 10 {
			if i%100 == 0 {
				time.Sleep(time.Second)
				session.must(sdk.Op{Kind: sdk.OpPing})
				_, _ = check(polling)
			}
			logIn()
		}
		c.agree()
		for i, token := range []string{connected, polling, following, left} {
			if _, err := check(token); (err != nil) != (token == left) {
				t.Errorf("token %d: %v", i, err)
			}
		}
	})
}
