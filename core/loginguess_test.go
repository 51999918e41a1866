package core

import (
	"context"
	"errors"
	"slices"
	"testing"

	"github.com/grove-coordination/grove/sdk"
	"github.com/grove-coordination/grove/sdk/access"
)

// failedPasswords is a guard that lists the passwords of failed logins.
type failedPasswords struct {
	sdk.LoginGuard
	list []string
}

func (g *failedPasswords) Admit(_ context.Context, attempt sdk.LoginAttempt, failure error) error {
	if failure != nil {
		g.list = append(g.list, attempt.Password)
	}
	return nil
}

func TestGuessCountsEvenIfItsClientHangsUp(t *testing.T) {
	simulate(t, func(t *testing.T) {
		guard := new(failedPasswords)
		n := openNode(t, Config{ID: "n1", Logins: guard})
		gone, hangUp := context.WithCancel(t.Context())
		hangUp()
		try := func(ctx context.Context, secret string, want error, counted ...string) {
			t.Helper()
			guard.list = nil
			_, err := n.LogIn(ctx, sdk.Credentials{User: "ann", Secret: secret})
			if !errors.Is(err, want) || !slices.Equal(guard.list, counted) {
				t.Errorf("%s: got %v and the failures %q, want %v and %q", secret, err, guard.list, want, counted)
			}
		}
		mustAccess(t, n, access.Request{Do: access.AddAccount, Name: "ann", Password: hashed(t, "ann", "first")})
		try(gone, "early", context.Canceled) // the right password waits too
		try(gone, "first", context.Canceled)
		try(t.Context(), "first", nil)
		try(gone, "guess", context.Canceled, "guess")
		try(t.Context(), "guess", sdk.ErrWrongLogin, "guess")

		mustAccess(t, n, access.Request{Do: access.ChangeAccount, Name: "ann", Password: hashed(t, "ann", "second"), KeepOld: 60_000})
		try(gone, "second", context.Canceled)
		try(gone, "another", context.Canceled, "another")
		try(t.Context(), "second", nil)

		mustAccess(t, n, access.Request{Do: access.ChangeAccount, Name: "ann", DropOld: true})
		mustAccess(t, n, access.Request{Do: access.ChangeAccount, Name: "ann", Password: hashed(t, "ann", "third"), KeepOld: 60_000})
		try(gone, "typo", context.Canceled)
		try(t.Context(), "third", nil, "third") // only the hash gives the verdict
		try(t.Context(), "third", nil)
	})
}
