package access

import (
	"encoding/hex"
	"strings"
	"testing"

	"github.com/grove-coordination/grove/sdk"
)

func TestHashMatchesOnlyItsPassword(t *testing.T) {
	first, _ := HashPassword("bob", "secret", true)
	second, _ := HashPassword("bob", "secret", false)
	if !first.Valid() || !first.Matches("secret") || first.Matches("secret ") || first.Hash == second.Hash || second.SASL != nil {
		t.Errorf("the hashes are %+v and %+v", first, second)
	}
	if got := hex.EncodeToString(first.SASL); got != "2b5bc1ed7f9243f62e5456aebdf86774" { // md5sum of bob:zk-sasl-md5:secret
		t.Errorf("the secret for SASL is %s", got)
	}
	token, _ := NewToken()
	for _, password := range []string{"", token, strings.Repeat("x", MaxPassword+1)} {
		if _, err := HashPassword("bob", password, false); err == nil {
			t.Errorf("%.80q is accepted", password)
		}
	}
}

func TestUnknownFieldIsNotIgnored(t *testing.T) {
	if _, ok, err := Parse(&sdk.Reshape{Members: `access={"do": "add-token", "limits": {}}`}); !ok || err == nil {
		t.Errorf("got %v, %v", ok, err)
	}
}
