package http

import (
	"net/http"

	"github.com/grove-coordination/grove/adapters/internal/jsonop"
)

// conditionHeaders are the headers with which a client may expect to make a request depend on a version.
var conditionHeaders = []string{"If-Match", "If-None-Match", "If-Unmodified-Since", "If", "Grove-Version"}

// refuseConditionHeaders returns an error for a write with a condition in a header, which the API does not evaluate.
func refuseConditionHeaders(r *http.Request) error {
	if r.Method == http.MethodGet {
		return nil
	}
	for _, name := range conditionHeaders {
		if len(r.Header.Values(name)) > 0 {
			return bad("the header %s is not supported, and nothing was changed; use version, or a check in /v1/multi", name)
		}
	}
	return nil
}

// versionInBody adds the version in the body of a DELETE to a change. The body may repeat the path and the version.
func versionInBody(c *call, ch *jsonop.Change) error {
	var body struct {
		Path    *string `json:"path"`
		Version *int32  `json:"version"`
	}
	switch err := c.optionalBody(&body); {
	case err != nil:
		return err
	case body.Path != nil && *body.Path != ch.Path:
		return bad("the body and the query have different paths")
	case body.Version == nil || *body.Version == -1:
		return nil
	case ch.Version != nil && *ch.Version != *body.Version:
		return bad("the body and the query have different versions")
	}
	ch.Version = body.Version
	return nil
}
