package validator

import (
	"errors"
	"strings"

	"github.com/grove-coordination/grove/sdk"
)

// writerFlag holds the identities of the flag --as.
type writerFlag []sdk.Identity

// Set implements pflag.Value.
func (w *writerFlag) Set(text string) error {
	scheme, id, _ := strings.Cut(text, ":")
	switch {
	case scheme == sdk.SchemeSuper:
		return errors.New("a superuser could bypass the rule: name another writer")
	case scheme == "" || id == "":
		return errors.New("an identity is SCHEME:ID, such as sasl:ann")
	}
	*w = append(*w, sdk.Identity{Scheme: scheme, ID: id})
	return nil
}

// Type implements pflag.Value.
func (*writerFlag) Type() string { return "stringArray" }

// String implements pflag.Value. It omits the hash of a password.
func (w *writerFlag) String() string {
	var names []string
	for _, who := range *w {
		if who.Scheme == sdk.SchemeDigest {
			who.ID, _, _ = strings.Cut(who.ID, ":")
		}
		names = append(names, who.Scheme+":"+who.ID)
	}
	return strings.Join(names, " + ")
}

// writerNote returns the line that says as whom a scan has tried a module.
func writerNote(writer writerFlag) string {
	as := ""
	if len(writer) > 0 {
		as = ", as " + writer.String() + ","
	}
	return "note: validated without a login" + as + " and as the writers in each node's ACL; --as names another writer"
}
