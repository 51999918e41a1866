package http

import "github.com/grove-coordination/grove/sdk/access"

// roles manages the roles.
type roles struct{}

func (h roles) routes() []route {
	list := listing[access.Role]{
		access.ListRoles, "roles", func(r *access.Reply) []access.Role { return r.Roles }, func(r *access.Role) string { return r.Name },
	}
	return []route{
		{"GET /v1/roles", "name after limit", plain, list.get},
		{"POST /v1/roles", "", plain, withBody(h.addRole)},
		{"PATCH /v1/roles", "name", plain, withBody(h.changeRole)},
		{"DELETE /v1/roles", "name", plain, removing(access.RemoveRole)},
	}
}

// allowance has what a role grants, or the limit of a token, in a request.
type allowance struct {
	Grants []struct {
		Path  string  `json:"path"`
		Perms *string `json:"perms"`
	} `json:"grants"`
	Rights []access.Right `json:"rights"`
}

// parseGrants converts the grants. The host checks their paths.
func (a *allowance) parseGrants() ([]access.Grant, error) {
	grants := make([]access.Grant, len(a.Grants))
	for i, g := range a.Grants {
		if g.Perms == nil { // empty ones remove a grant
			return nil, bad("grants[%d].perms is missing: some of the letters cdrwa", i)
		}
		grants[i].Path = g.Path
		if err := grants[i].Perms.UnmarshalText([]byte(*g.Perms)); err != nil {
			return nil, bad("grants[%d].perms: %v", i, err)
		}
	}
	return grants, nil
}

// newRole is the body of a request that adds a role.
type newRole struct {
	Name string `json:"name"`
	allowance
}

// roleChange is the body of a request that changes a role.
type roleChange struct {
	allowance
	RemoveRights []access.Right `json:"remove_rights"`
}

func (h roles) addRole(c *call, body *newRole) (any, error) {
	return asCreated(h.write(c, access.Request{Do: access.AddRole, Name: body.Name}, &body.allowance))
}

func (h roles) changeRole(c *call, body *roleChange) (any, error) {
	name, err := c.query.required("name")
	if err != nil {
		return nil, err
	}
	return h.write(c, access.Request{Do: access.ChangeRole, Name: name, RemoveRights: body.RemoveRights}, &body.allowance)
}

// write completes a request and sends it.
func (h roles) write(c *call, request access.Request, allowed *allowance) (_ any, err error) {
	request.Rights = allowed.Rights
	if request.Grants, err = allowed.parseGrants(); err != nil {
		return nil, err
	}
	reply, err := askAccess(c, request)
	if err != nil {
		return nil, err
	}
	return struct {
		access.Role
		Warning string `json:"warning,omitempty"`
	}{reply.Roles[0], reply.Warning}, nil
}
