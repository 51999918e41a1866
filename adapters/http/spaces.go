package http

import "github.com/grove-coordination/grove/sdk/access"

// spaces manages the spaces.
type spaces struct{}

func (h spaces) routes() []route {
	list := listing[access.Space]{
		access.ListSpaces, "spaces", func(r *access.Reply) []access.Space { return r.Spaces }, func(s *access.Space) string { return s.Name },
	}
	return []route{
		{"GET /v1/spaces", "name after limit", plain, list.get},
		{"POST /v1/spaces", "", plain, withBody(h.addSpace)},
		{"PATCH /v1/spaces", "name", plain, withBody(h.changeSpace)},
		{"DELETE /v1/spaces", "name force", plain, removing(access.RemoveSpace)},
	}
}

// spaceSettings is the body of a request that changes a space.
type spaceSettings struct {
	Weight   *int64 `json:"weight"`
	MaxNodes *int64 `json:"max_nodes"`
	MaxBytes *int64 `json:"max_bytes"`
}

// newSpace is the body of a request that adds a space.
type newSpace struct {
	Name string `json:"name"`
	Path string `json:"path"`
	spaceSettings
}

func (h spaces) addSpace(c *call, body *newSpace) (any, error) {
	return asCreated(h.write(c, access.Request{Do: access.AddSpace, Name: body.Name, Path: body.Path}, &body.spaceSettings))
}

func (h spaces) changeSpace(c *call, body *spaceSettings) (any, error) {
	name, err := c.query.required("name")
	if err != nil {
		return nil, err
	}
	return h.write(c, access.Request{Do: access.ChangeSpace, Name: name}, body)
}

// write completes a request and sends it.
func (h spaces) write(c *call, request access.Request, settings *spaceSettings) (any, error) {
	request.Weight, request.MaxNodes, request.MaxBytes = settings.Weight, settings.MaxNodes, settings.MaxBytes
	reply, err := askAccess(c, request)
	if err != nil {
		return nil, err
	}
	return struct {
		access.Space
		Warning string `json:"warning,omitempty"`
	}{reply.Spaces[0], reply.Warning}, nil
}
