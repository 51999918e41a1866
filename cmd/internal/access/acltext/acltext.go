// Package acltext reads and writes ACLs in the syntax of the commands and of exported files.
package acltext

import (
	"fmt"
	"regexp"
	"strings"

	"github.com/grove-coordination/grove/cmd/internal/access/identity"
	"github.com/grove-coordination/grove/sdk"
)

// PermLetters lists the letters that users type for the permissions of an ACL. The letter at index i sets bit i.
const PermLetters = "rwcda"

// aclEntry matches one complete entry. An ID can contain commas and colons, as in x509:CN=alice,O=org:r.
var aclEntry = regexp.MustCompile(`^([^:]+):(.*):([cdrwa]*)$`)

// Parse parses entries of the form SCHEME:ID:PERMISSIONS, separated by commas.
func Parse(typed string) (acl []sdk.ACL, err error) {
	start, end, colons := 0, -1, 0 // of the entry so far
	for part := range strings.SplitSeq(typed, ",") {
		end, colons = end+1+len(part), colons+strings.Count(part, ":")
		if colons < 2 || !strings.HasSuffix(strings.TrimRight(part, PermLetters), ":") {
			continue
		}
		m := aclEntry.FindStringSubmatch(typed[start:end])
		if m == nil {
			break // more text would not mend it
		}
		a := sdk.ACL{Identity: sdk.Identity{Scheme: m[1], ID: m[2]}}
		for _, letter := range m[3] {
			a.Perms |= 1 << strings.IndexRune(PermLetters, letter)
		}
		acl, start, colons = append(acl, a), end+1, 0
	}
	if start <= len(typed) {
		return nil, fmt.Errorf("%.200q is no ACL: write SCHEME:ID:PERMISSIONS, such as world:anyone:cdrwa", typed[start:])
	}
	return acl, nil
}

// ParseNew is Parse for an ACL that the user has typed. It also refuses an entry that matches no client, because such
// an entry can leave a node that only a superuser can use.
func ParseNew(typed string) ([]sdk.ACL, error) {
	acl, err := Parse(typed)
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

// Format returns the entries of an ACL in the syntax of Parse.
func Format(acl []sdk.ACL) (texts []string) {
	for _, a := range acl {
		texts = append(texts, a.Scheme+":"+a.ID+":"+formatPerms(a.Perms))
	}
	return texts
}
