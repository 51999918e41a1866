package accounts

import (
	"fmt"
	"slices"
	"strings"

	"github.com/grove-coordination/grove/sdk/access"
)

// grantsHelp explains what parseGrants reads.
const grantsHelp = "PATH:PERMS allows operations on a node and on all below it. The letters are c (create), d (delete), r (read), w (write)\n" +
	"and a (admin). A RIGHT is a task of operators: backup, members, rules or sessions.\n" + keysHelp

// parseGrants parses items of the forms PATH:PERMS and RIGHT. It joins the permissions of items with the same path.
func parseGrants(items []string) (all access.Limit, _ error) {
	for _, item := range items {
		if slices.Contains(access.AllRights(), access.Right(item)) {
			all.Rights = append(all.Rights, access.Right(item))
			continue
		}
		colon := strings.LastIndexByte(item, ':')
		if !isPathOrKey(item[:max(colon, 0)]) || colon == len(item)-1 {
			return all, fmt.Errorf("%.200q is neither PATH:PERMS, such as /team/app:cdrw, nor backup, members, rules or sessions", item)
		}
		grant := access.Grant{Path: item[:colon]}
		if err := grant.Perms.UnmarshalText([]byte(item[colon+1:])); err != nil {
			return all, fmt.Errorf("%.200q: %w", item, err)
		}
		if err := checkPath(grant.Path); err != nil {
			return all, fmt.Errorf("%.200q: %w", item, err)
		}
		all.Grants = withGrant(all.Grants, grant)
	}
	return all, nil
}

func isPathOrKey(text string) bool {
	return strings.HasPrefix(text, "/") || strings.HasPrefix(text, keyMark)
}

// withGrant appends a grant, and joins it with an earlier grant on the same path.
func withGrant(grants []access.Grant, grant access.Grant) []access.Grant {
	grant.Perms |= permsOn(grants, grant.Path)
	return append(slices.DeleteFunc(grants, func(g access.Grant) bool { return g.Path == grant.Path }), grant)
}

// permsOn returns the permissions of the grant with exactly this path.
func permsOn(grants []access.Grant, path string) access.Perms {
	if i := slices.IndexFunc(grants, func(g access.Grant) bool { return g.Path == path }); i >= 0 {
		return grants[i].Perms
	}
	return 0
}

// formatGrants is the reverse of parseGrants.
func formatGrants(grants []access.Grant, rights []access.Right) (items []string) {
	for _, g := range grants {
		items = append(items, g.Path+":"+g.Perms.String())
	}
	for _, right := range rights {
		items = append(items, string(right))
	}
	return items
}
