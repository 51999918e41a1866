package admit

import (
	"slices"
	"strings"
	"testing"

	"github.com/grove-coordination/grove/sdk/shared/digest"
)

func TestTheHashOfEveryFunctionIsFoundInCode(t *testing.T) {
	for _, name := range []string{"MD5", "SHA-1", "SHA-224", "SHA-256", "SHA-384", "SHA-512"} {
		algorithm, err := digest.ParseAlgorithm(name)
		if err != nil {
			t.Fatal(err)
		}
		id := algorithm.Identity([]byte("ci:secret")).ID
		found := (&Rule{Module: "some"}).findMentions([]byte("beforedigest:" + id + "after"))
		if !slices.Contains(found, mention{strings.TrimPrefix(id, "ci:"), "ci", ofIdentity}) {
			t.Errorf("%s: %s is not among %v", name, id, found)
		}
	}
}
