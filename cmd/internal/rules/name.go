package rules

import (
	"context"
	"slices"
	"strings"

	"github.com/grove-coordination/grove/cmd/internal/config/parse"
	"github.com/grove-coordination/grove/core/admit"
	"github.com/grove-coordination/grove/sdk"
	"github.com/grove-coordination/grove/sdk/access"
	"github.com/grove-coordination/grove/sdk/client"
)

// CheckName returns an error unless a text is the name of a rule: NAME, or SPACE:NAME.
func CheckName(name string) error {
	space := SpacePrefix(name)
	if space == admit.SpaceMark || strings.Contains(space, "/") {
		space = ""
	}
	_, err := parse.Name(name[len(space):])
	return err
}

// SpacePrefix returns the start of the name of a space's rule, which its modules share. It returns "" for other rules.
func SpacePrefix(name string) string { return name[:strings.Index(name, admit.SpaceMark)+1] }

// FullName adds the space to the name of a rule, for a user who owns one space and may write no other rules.
func FullName(ctx context.Context, c *client.Client, name string) (string, error) {
	if SpacePrefix(name) != "" {
		return name, nil
	}
	me, err := c.Do(ctx, sdk.Op{Kind: sdk.OpWhoAmI})
	if err != nil || !slices.ContainsFunc(me.Who, func(id sdk.Identity) bool { return id.Scheme == sdk.SchemeCredential }) {
		return name, err
	}
	reply, err := access.Do(ctx, c, access.Request{Do: access.Self})
	if err != nil {
		return name, err
	}
	owned := ownedSpaces(reply.Caller)
	if len(owned) != 1 || slices.Contains(reply.Caller.Rights, access.RightRules) {
		return name, nil
	}
	return owned[0] + admit.SpaceMark + name, nil
}

// ownedSpaces returns the spaces that a caller owns. A token with a limit owns none, and gets those of its account, unless
// that also has a role outside the spaces.
func ownedSpaces(caller *access.Caller) (owned []string) {
	if caller.Token == nil || caller.Token.Limit == nil {
		return caller.Owns
	}
	for _, role := range caller.Roles {
		space, _, ofSpace := strings.Cut(role, ".")
		if !ofSpace {
			return nil
		}
		if role == access.OwnerRole(space) {
			owned = append(owned, space)
		}
	}
	return owned
}
