package control

import (
	"fmt"
	"strings"

	"github.com/grove-coordination/grove/sdk/access"
)

// AccessRequest asks to change or list the accounts, roles, tokens or spaces. Package accounts decides who may.
type AccessRequest struct {
	access.Request
	Unreadable error // why the request could not be decoded
}

// describe leaves out the hashes.
func (r AccessRequest) describe() (operation, details string) {
	parts := []string{string(r.Do), r.Name, r.Path, string(r.Keys)}
	add := func(present bool, format string, args ...any) {
		if present {
			parts = append(parts, fmt.Sprintf(format, args...))
		}
	}
	add(r.Password != nil, "password")
	add(r.KeepOld > 0, "keep-old=%dms", r.KeepOld)
	add(r.DropOld, "drop-old")
	add(r.NoPassword, "no-password")
	add(len(r.Roles) > 0, "roles=%v", r.Roles)
	add(len(r.RemoveRoles) > 0, "remove-roles=%v", r.RemoveRoles)
	add(len(r.Identities) > 0, "identities=%v", r.Identities)
	add(len(r.RemoveIdentities) > 0, "remove-identities=%v", r.RemoveIdentities)
	add(len(r.Grants) > 0, "grants=%v", r.Grants)
	add(r.Range != nil, "%v", r.Range)
	add(len(r.Rights) > 0, "rights=%v", r.Rights)
	add(len(r.RemoveRights) > 0, "remove-rights=%v", r.RemoveRights)
	add(r.TokenHash != nil, "id=%s", access.TokenID(r.TokenHash))
	add(r.TTL != 0, "ttl=%dms", r.TTL)
	add(r.Limit != nil, "limit=%v", r.Limit)
	add(len(r.Paths) > 0, "paths=%v", r.Paths)
	add(r.Force, "force")
	for i, setting := range []*int64{r.Weight, r.MaxNodes, r.MaxBytes} {
		if setting != nil {
			add(true, "%s=%d", [...]string{"weight", "max-nodes", "max-bytes"}[i], *setting)
		}
	}
	return opAccess, strings.Join(strings.Fields(strings.Join(parts, " ")), " ")
}

// AccessResult is the outcome of an AccessRequest.
type AccessResult struct {
	Reply    access.Reply
	Outdated bool // the change has ended or changed the login of the session that asked for it
}
