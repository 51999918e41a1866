package validators

import (
	"errors"
	"fmt"
	"slices"

	"github.com/grove-coordination/grove/sdk"
)

// Owner returns a validator under which only the creator of a node can change it. It takes no settings.
func Owner(settings []byte) (Validator, error) {
	if settings != nil {
		return Validator{}, errors.New("this validator takes no settings")
	}
	return Validator{Reads: "none", Judge: judgeOwner}, nil
}

// shared are schemes that say nothing about who somebody is.
var shared = []string{"world", "ip"}

func judgeOwner(write *sdk.Write) error {
	proved := make(map[string]bool) // the nodes that earlier operations set, which the tree lets only the owner do
	for i := range write.Ops {
		if reason := checkOwner(write.Identities, &write.Ops[i], proved); reason != "" {
			return &sdk.Rejection{Op: i, Code: sdk.CodeNoAuth, Reason: write.Ops[i].Path + ": " + reason}
		}
	}
	return nil
}

func checkOwner(who []sdk.Identity, op *sdk.WriteOp, proved map[string]bool) string {
	switch op.Kind {
	case sdk.OpSetData:
		proved[op.Path] = true
		return "" // the tree asks for WRITE, which nobody else has
	case sdk.OpDelete:
		if !proved[op.Path] {
			return "must be set and deleted in one multi: the tree asks the parent about a delete, and the node about a set"
		}
		return ""
	default:
		return lists(who, op.ACL)
	}
}

// lists says what is wrong with an access list: it must leave everything but reading to the writer, and to him the right
// to write and to change the list.
func lists(who []sdk.Identity, acl []sdk.ACL) string {
	mine := sdk.Perm(0)
	for _, entry := range acl {
		switch {
		case entry.Perms&^sdk.PermRead == 0:
		case owns(who, entry.Identity):
			mine |= entry.Perms
		default:
			return fmt.Sprintf("its ACL must give %s:%s nothing but READ", entry.Scheme, entry.ID)
		}
	}
	if need := sdk.PermWrite | sdk.PermAdmin; mine&need != need {
		return "its ACL must give its maker WRITE and ADMIN, by an identity that he has proved"
	}
	return ""
}

// owns reports whether an entry of an access list stands for the writer and nobody else. "auth" stands for all that he has
// proved.
func owns(who []sdk.Identity, entry sdk.Identity) bool {
	return slices.ContainsFunc(who, func(id sdk.Identity) bool {
		return !slices.Contains(shared, id.Scheme) && (entry.Scheme == "auth" || entry == id)
	})
}
