package core

import (
	"context"
	"testing"

	"github.com/grove-coordination/grove/sdk"
)

// passwordsLater is a guard whose allowance for passwords is used up.
type passwordsLater struct{ sdk.LoginGuard }

func (passwordsLater) Admit(_ context.Context, attempt sdk.LoginAttempt, _ error) error {
	if attempt.Mechanism == sdk.MechanismPassword {
		return sdk.ErrTooManyLogins
	}
	return nil
}

func TestLoginOfAPluginIsLaterOnlyForPasswords(t *testing.T) {
	simulate(t, func(t *testing.T) {
		const likeAToken = "eyJhbGciOiJSUzI1NiJ9.e30.guess"
		c := openClient(t, openNode(t, Config{ID: "n1", Logins: passwordsLater{}}), sdk.Login{Frontend: "plugin"})
		for login, want := range map[string]sdk.Code{
			"ann:secret": sdk.CodeConnectionLoss, "ann:" + likeAToken: sdk.CodeConnectionLoss,
			"foreign.7": sdk.CodeAuthFailed, likeAToken: sdk.CodeAuthFailed,
		} {
			if got := c.ask(sdk.Op{Kind: sdk.OpAuth, Scheme: sdk.SchemeAccount, Data: []byte(login)}).Code; got != want {
				t.Errorf("%s: %v, want %v", login, got, want)
			}
		}
	})
}
