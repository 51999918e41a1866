package http

import (
	"encoding/json"
	"errors"
	"net/http"
	"slices"

	"github.com/grove-coordination/grove/sdk"
)

// created is the body of an answer with the status 201.
type created struct{ body any }

// problem is how an error looks in JSON.
type problem struct {
	Error   string `json:"error"`
	Message string `json:"message"`
}

// reply writes an answer as JSON.
func (c *call) reply(status int, v any) {
	text, err := json.Marshal(v)
	if err != nil {
		c.log.Error("an answer cannot be written as JSON", "address", c.r.URL.Path, "error", err)
		status, text = http.StatusInternalServerError, []byte(`{"error":"SystemError","message":"the log of the server has the reason"}`)
	}
	c.send(status, "application/json", append(text, '\n'))
}

// send writes an answer.
func (c *call) send(status int, contentType string, body []byte) {
	c.w.Header().Set("Content-Type", contentType)
	c.w.WriteHeader(status)
	if _, err := c.w.Write(body); err != nil {
		c.log.Debug("the client did not read the whole answer", "error", err)
	}
}

// fail answers with an error, as f explains it.
func (c *call) fail(err error, f *failure) {
	if f.status >= http.StatusInternalServerError && isEventSource(c.r) {
		c.askToReconnect(f)
		return
	}
	if f.status == http.StatusUnauthorized && c.r.Header.Get("Sec-Fetch-Mode") == "" { // a page asks for the password itself
		c.w.Header().Set("WWW-Authenticate", `Basic realm="grove", charset="UTF-8"`)
	}
	if slices.Contains([]string{"ConnectionLoss", "Busy"}, f.name) {
		c.w.Header().Set("Retry-After", "1")
	}
	if r, refused := errors.AsType[refusal](err); refused {
		c.reply(f.status, struct {
			problem
			Refusal *sdk.Refusal `json:"refusal"`
		}{problem{f.name, f.message}, r.details})
		return
	}
	c.reply(f.status, problem{f.name, f.message})
}
