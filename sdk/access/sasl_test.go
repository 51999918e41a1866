package access_test

import (
	"encoding/hex"
	"testing"

	"github.com/grove-coordination/grove/sdk/access"
)

// Clusters have stored these secrets, so the expected values must never change.
func TestAPasswordKeepsItsSASLSecret(t *testing.T) {
	for _, test := range []struct{ user, password, want string }{
		{"ann", "secret", "ef00c9e3a0e98198a38286ba642dd244"},
		{"jörg", "Grüße\u0080ÿ", "16dd97fc0fac016d0bf0773cfcef7c60"},
		{"jörg", "Grüße für 5 €", "b146b47d6ba4a37b4a3ed9e1da9012bf"},
		{"茶", "Grüße", "4fcef1998676801af3665e6a5d879731"},
		{"ann", "ü and \xfc", "93016465fcf5b18abd3861baf1f3f78e"},
	} {
		stored, err := access.HashPassword(test.user, test.password, true)
		if err != nil {
			t.Fatal(err)
		}
		if got := hex.EncodeToString(stored.SASL); got != test.want {
			t.Errorf("%q, %q: want %s, got %s", test.user, test.password, test.want, got)
		}
	}
}
