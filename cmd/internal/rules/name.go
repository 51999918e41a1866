package rules

import (
	"context"
	"errors"
	"fmt"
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

// FullName adds the space to the name of a rule, for an owner who is no operator. An empty name stands for all rules. Pass
// the patterns of the rules if they are known: any owner can give the user a further space, which must not matter.
func FullName(ctx context.Context, c *client.Client, name string, patterns ...string) (string, error) {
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
	space, err := defaultSpace(ctx, c, reply.Caller, name, patterns)
	if space == "" || err != nil {
		return name, err
	}
	return space + admit.SpaceMark + name, nil
}

// FindToRead returns the full name of an installed rule for a command that changes nothing. If FullName leads to no rule, it
// takes the rule with this short name in any space that the user can list.
func FindToRead(ctx context.Context, c *client.Client, name string) (string, error) {
	full, others, err := candidates(ctx, c, name)
	switch {
	case len(others) == 0:
		return full, err
	case len(others) > 1:
		return "", needsFullName(others)
	}
	return others[0], nil
}

// FindToChange is FindToRead for a command that changes the rule. It takes only a space of which an administrator has made
// the user an owner, and none for an operator, whose short names mean the cluster's rules.
func FindToChange(ctx context.Context, c *client.Client, name string) (string, error) {
	full, others, err := candidates(ctx, c, name)
	if len(others) == 0 {
		return full, err
	}
	reply, err := access.Do(ctx, c, access.Request{Do: access.Self})
	if err != nil {
		return "", err
	}
	caller := reply.Caller
	own := slices.DeleteFunc(slices.Clone(others), func(other string) bool {
		space := strings.TrimSuffix(SpacePrefix(other), admit.SpaceMark)
		return !slices.Contains(ownedSpaces(caller), space) || slices.Contains(caller.GuestRoles, access.OwnerRole(space))
	})
	if len(own) != 1 || slices.Contains(caller.Rights, access.RightRules) {
		return "", needsFullName(others)
	}
	return own[0], nil
}

// candidates returns the result of FullName. If no rule has that name, others lists the spaces' rules with the short name.
func candidates(ctx context.Context, c *client.Client, name string) (full string, others []string, err error) {
	full, err = FullName(ctx, c, name)
	if err != nil || SpacePrefix(name) != "" {
		return full, nil, err
	}
	names, _, _ := c.Children(ctx, admit.RulesRoot) // a user who may not list the rules can still name a rule
	if slices.Contains(names, full) {
		return full, nil, nil
	}
	others = slices.DeleteFunc(names, func(other string) bool { return SpacePrefix(other) == "" || other != SpacePrefix(other)+name })
	slices.Sort(others)
	return full, others, nil
}

func needsFullName(names []string) error {
	return fmt.Errorf("give the full name of the rule: %s", strings.Join(names, " or "))
}

// defaultSpace returns the caller's space that has the patterns, or else the only one that an administrator has given it,
// or else the first that an owner has. It returns "" for the rules outside spaces.
func defaultSpace(ctx context.Context, c *client.Client, caller *access.Caller, name string, patterns []string) (string, error) {
	owned := ownedSpaces(caller)
	if len(owned) == 0 || slices.Contains(caller.Rights, access.RightRules) {
		return "", nil
	}
	if space, err := spaceWith(ctx, c, owned, patterns); space != "" || err != nil {
		return space, err
	}
	rank := func(space string) int { return slices.Index(caller.GuestRoles, access.OwnerRole(space)) }
	slices.SortFunc(owned, func(a, b string) int { return rank(a) - rank(b) })
	switch {
	case len(owned) > 1 && rank(owned[1]) < 0:
		return "", nil
	case rank(owned[0]) < 0:
		return owned[0], nil
	}
	shared, err := meansSharedRules(ctx, c, name, patterns)
	if shared {
		return "", err
	}
	return owned[0], err
}

// spaceWith returns the one of some spaces that has the first pattern, or "".
func spaceWith(ctx context.Context, c *client.Client, spaces, patterns []string) (string, error) {
	if len(patterns) == 0 {
		return "", nil
	}
	for _, name := range spaces {
		reply, err := access.Do(ctx, c, access.Request{Do: access.ListSpaces, Name: name})
		if err != nil && !errors.Is(err, sdk.CodeNoNode) { // the limit of a token can hide a space
			return "", err
		}
		if err == nil && sdk.Below(patterns[0], reply.Spaces[0].Path) {
			return name, nil
		}
	}
	return "", nil
}

// meansSharedRules reports whether ACLs let the user write rules outside spaces, and a command is about these. It is if it
// has patterns, which lie in no space of the user, or if it names such a rule.
func meansSharedRules(ctx context.Context, c *client.Client, name string, patterns []string) (bool, error) {
	if name == "" && len(patterns) == 0 {
		return false, nil
	}
	reply, err := access.Do(ctx, c, access.Request{Do: access.Can, Operation: string(access.RightRules)})
	if err != nil || !reply.Decision.Allowed {
		return false, err
	}
	if len(patterns) > 0 {
		return true, nil
	}
	_, exists, err := c.Exists(ctx, Named{Name: name}.Path())
	if errors.Is(err, sdk.CodeNoAuth) { // the rule of an operator
		return false, nil
	}
	return exists, err
}

// isGuest reports whether the server says that an owner has given the user a role.
func isGuest(ctx context.Context, c *client.Client) bool {
	reply, err := access.Do(ctx, c, access.Request{Do: access.Self})
	return err == nil && len(reply.Caller.GuestRoles) > 0
}

// ownedSpaces returns the spaces that a caller owns. A token with a limit owns none, and gets those of its account, unless
// that also has a role outside the spaces.
func ownedSpaces(caller *access.Caller) (owned []string) {
	if caller.Token == nil || caller.Token.Limit == nil {
		return slices.Clone(caller.Owns)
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
