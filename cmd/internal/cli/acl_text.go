package cli

import (
	"fmt"
	"regexp"
	"strings"

	"github.com/grove-coordination/grove/cmd/internal/identity"
	"github.com/grove-coordination/grove/sdk"
)

// aclEntry matches one complete entry. An ID can contain commas and colons, as in x509:CN=alice,O=org:r.
var aclEntry = regexp.MustCompile(`^([^:]+):(.*):([cdrwa]*)$`)

// ParseACL parses entries of the form SCHEME:ID:PERMISSIONS, separated by commas.
func ParseACL(typed string) (acl []sdk.ACL, err error) {
	entry := ""
	for part := range strings.SplitSeq(typed, ",") {
		entry += part
		m := aclEntry.FindStringSubmatch(entry)
		if m == nil {
			entry += ","
			continue
		}
		a := sdk.ACL{Identity: sdk.Identity{Scheme: m[1], ID: m[2]}}
		for _, letter := range m[3] {
			a.Perms |= 1 << strings.IndexRune(PermLetters, letter)
		}
		acl, entry = append(acl, a), ""
	}
	if entry != "" {
		return nil, fmt.Errorf("%q is no ACL: write SCHEME:ID:PERMISSIONS, such as world:anyone:cdrwa", strings.TrimSuffix(entry, ","))
	}
	return acl, nil
}

// ParseNewACL is ParseACL for an ACL that the user has typed. It also refuses an entry that matches no client, because such
// an entry can leave a node that only a superuser can use.
func ParseNewACL(typed string) ([]sdk.ACL, error) {
	acl, err := ParseACL(typed)
	for i := 0; err == nil && i < len(acl); i++ {
		err = identity.Check(acl[i].Identity)
	}
	return acl, err
}

// formatPerms returns the letters of permissions, in the order in which zkCli.sh prints them.
func formatPerms(perms sdk.Perm) string {
	var s strings.Builder
	for _, letter := range "cdrwa" {
		if perms>>strings.IndexRune(PermLetters, letter)&1 != 0 {
			s.WriteRune(letter)
		}
	}
	return s.String()
}

// FormatACL returns the entries of an ACL in the syntax of ParseACL.
func FormatACL(acl []sdk.ACL) (texts []string) {
	for _, a := range acl {
		texts = append(texts, a.Scheme+":"+a.ID+":"+formatPerms(a.Perms))
	}
	return texts
}
