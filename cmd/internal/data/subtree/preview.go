package subtree

import (
	"fmt"
	"strings"

	"github.com/grove-coordination/grove/cmd/internal/access/acltext"
	"github.com/grove-coordination/grove/sdk"
)

// Overwrites returns the data that a step replaces and the data that it writes, or false if it replaces none.
func (s *Step) Overwrites() (before, after []byte, ok bool) {
	if s.Do != "replace" && (s.Do != "set" || s.node.change != set) {
		return nil, nil, false
	}
	return s.node.live.Data, s.node.copied.Data, true
}

// Explain says what a step changes beside the data, or returns "". It shows no hashes of passwords.
func (s *Step) Explain() string {
	switch n := s.node; s.Do {
	case "counter":
		_, wants := n.sequences()
		return fmt.Sprintf("its next sequential child gets the number %d", wants)
	case "replace":
		return "it is deleted, and created again as " + KindName(n.copied.Attributes)
	case "acl":
		if n.live == nil {
			return "its ACL becomes " + maskedACL(s.ops[0].ACL)
		}
		return fmt.Sprintf("its ACL becomes %s; now it is %s", maskedACL(s.ops[0].ACL), maskedACL(n.live.ACL))
	}
	return ""
}

func maskedACL(acl []sdk.ACL) string {
	masked := make([]sdk.ACL, len(acl))
	for i, entry := range acl {
		masked[i] = sdk.ACL{Perms: entry.Perms, Identity: entry.Masked()}
	}
	return strings.Join(acltext.Format(masked), ",")
}
