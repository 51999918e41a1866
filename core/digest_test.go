package core

import (
	"testing"

	"github.com/grove-coordination/grove/sdk"
	"github.com/grove-coordination/grove/sdk/digest"
)

// Passwords prove what the hash function of the configuration makes of them.
func TestDigestAlgorithm(t *testing.T) {
	simulate(t, func(t *testing.T) {
		algorithm, err := digest.ParseAlgorithm("SHA-256")
		if err != nil {
			t.Fatal(err)
		}
		boss := algorithm.Identity([]byte("boss:secret"))
		n := openNode(t, Config{ID: "n1", Digest: algorithm, Super: []sdk.Identity{boss}})
		c := openClient(t, n, sdk.Login{})
		secret := create("/secret", "")
		secret.ACL = []sdk.ACL{{Perms: sdk.PermAll, Identity: algorithm.Identity([]byte("bob:b"))}}
		c.must(secret)
		for password, code := range map[string]sdk.Code{"bob:c": sdk.CodeNoAuth, "bob:b": sdk.OK} {
			other := openClient(t, n, sdk.Login{})
			other.must(sdk.Op{Kind: sdk.OpAuth, Scheme: "digest", Data: []byte(password)})
			if m := other.ask(sdk.Op{Kind: sdk.OpGetData, Path: "/secret"}); m.Code != code {
				t.Errorf("%s: %v", password, m.Code)
			}
		}
		c.must(sdk.Op{Kind: sdk.OpAuth, Scheme: "digest", Data: []byte("boss:secret")})
		c.must(sdk.Op{Kind: sdk.OpGetData, Path: "/secret"})
	})
}
