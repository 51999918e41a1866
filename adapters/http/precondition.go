package http

import (
	"bytes"
	"net/http"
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

// optionalBody decodes the body of a request that has its arguments in the query, if there is a body.
func (c *call) optionalBody(into any) error {
	body, err := c.read(c.bodyLimit())
	if body = bytes.TrimSpace(body); err != nil || len(body) == 0 || string(body) == "null" {
		return err
	}
	return decodeJSON(body, into)
}

// noBody returns an error if the body of a request has a key. The client may mean that key as a condition.
func (c *call) noBody() error { return c.optionalBody(&struct{}{}) }

// versionInBody adds the version in the body of a DELETE to a change. The body may repeat the path and the version.
func (c *call) versionInBody(ch *change) error {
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
