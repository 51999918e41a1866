package http

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"path"
	"slices"
	"strconv"
	"strings"

	"github.com/grove-coordination/grove/sdk"
)

// call is one request, with the identity of the client that has sent it.
type call struct {
	*Server
	w       http.ResponseWriter
	r       *http.Request
	ctx     context.Context
	host    sdk.Host
	callers *callers
	login   login
	who     []sdk.Identity
	query   url.Values
	stopped context.Context // ends when the server stops
}

// until returns the same request with another context, for work that outlasts the usual time for an answer.
func (c *call) until(ctx context.Context) *call {
	longer := *c
	longer.ctx = ctx
	return &longer
}

// lasting returns a context that ends when the client leaves or the server stops.
func (c *call) lasting() (context.Context, context.CancelFunc) {
	ctx, leave := context.WithCancel(c.r.Context())
	forget := context.AfterFunc(c.stopped, leave)
	return ctx, func() { forget(); leave() }
}

// mostSessionsTried is how many sessions one request uses.
const mostSessionsTried = 3

// as runs f with the session of the caller. If the session had ended before, as after a change of the leader, f runs again
// with another one.
func (c *call) as(f func(*caller) error) error {
	for range mostSessionsTried {
		session, err := c.callers.enter(c.ctx, c.login, c.who)
		if err != nil {
			return err
		}
		err = f(session)
		c.callers.leave(session)
		if !errors.Is(err, errNotSent) {
			return err
		}
		c.callers.forget(session)
	}
	return errEnded
}

// do carries out one operation about a path. With the parameter sync, a read sees all writes that are committed by then.
func (c *call) do(op sdk.Op) (m sdk.Message, err error) {
	err = c.as(func(s *caller) error {
		if c.query.Get("sync") == "true" {
			if _, err := s.ask(c.ctx, &sdk.Op{Kind: sdk.OpSync, Path: "/"}); err != nil {
				return err
			}
		}
		if m, err = s.do(c.ctx, &op); err != nil {
			return err
		}
		if err := c.refused(&m); err != nil {
			return err
		}
		return answered(m.Code, subject(&op, m.Code))
	})
	return m, err
}

// syncOnce obeys the parameter sync for a request of many operations.
func (c *call) syncOnce() error {
	wanted := c.query.Get("sync") == "true"
	if c.query.Del("sync"); !wanted {
		return nil
	}
	_, err := c.do(sdk.Op{Kind: sdk.OpSync, Path: "/"})
	return err
}

// refused returns why a write failed, if a validator has refused it, or the server for its feature level or for lack of disk
// space or memory.
func (c *call) refused(m *sdk.Message) error {
	if m.Code == sdk.CodeUnimplemented || slices.ContainsFunc(m.Result.Multi, func(r sdk.OpResult) bool { return r.Code == sdk.CodeUnimplemented }) {
		return errLevel
	}
	if code := m.Code; code == sdk.CodeSystemError {
		if status, err := c.host.Status(c.ctx); err == nil && status.Shortage() != "" {
			o := outcomes[code]
			return &failure{o.status, o.name, code.Error() + ": " + status.Shortage()}
		}
	}
	r := m.Result.Refusal
	if r == nil {
		return nil
	}
	o, message := outcomes[r.Code], r.Path+": refused by the validator "+cmp.Or(r.Validator, path.Base(r.Path))+": "+r.Reason
	if m.Kind == sdk.OpMulti {
		message = fmt.Sprintf("ops[%d]: %s; nothing was changed", r.Op, message)
	}
	return refusal{&failure{o.status, o.name, message}, r}
}

// parameters reads the query. It refuses other names than these, and a name that is repeated.
func (c *call) parameters(names ...string) error {
	var err error
	if c.query, err = url.ParseQuery(c.r.URL.RawQuery); err != nil {
		return bad("the query of the address cannot be read: %v", err)
	}
	for name, values := range c.query {
		switch {
		case len(names) == 0:
			return bad("the parameter %q is not known here; this request has no parameters in its address", name)
		case !slices.Contains(names, name):
			return bad("the parameter %q is not known here; known are: %s", name, strings.Join(names, ", "))
		case len(values) > 1 && name != "pattern":
			return bad("the parameter %q appears %d times", name, len(values))
		}
	}
	_, err = c.flag("sync")
	return err
}

// flag reads a parameter that is true or false; without it, false.
func (c *call) flag(name string) (bool, error) {
	value := c.query.Get(name)
	if c.query.Has(name) && value != "true" && value != "false" {
		return false, bad("%s: %q is neither true nor false", name, value)
	}
	return value == "true", nil
}

// body reads the JSON of a request that has no parameters.
func (c *call) body(into any) error {
	if err := c.parameters(); err != nil {
		return err
	}
	return c.decode(into)
}

// path returns the parameter path, and an error without one.
func (c *call) path() (string, error) {
	if !c.query.Has("path") {
		return "", bad("the parameter path is missing, as in %s?path=/app", c.r.URL.Path)
	}
	return c.query.Get("path"), validPath(c.query.Get("path"))
}

func validPath(path string) error {
	if err := sdk.ValidatePath(path); err != nil {
		return bad("%v", err)
	}
	return nil
}

// number reads a parameter that is a number from least to most; without it, the number is initial.
func (c *call) number(name string, initial, least, most int64) (int64, error) {
	if !c.query.Has(name) {
		return initial, nil
	}
	digits, base := c.query.Get(name), 10
	if rest, ok := strings.CutPrefix(digits, "0x"); ok { // as the commands and the logs print a zxid
		digits, base = rest, 16
	}
	n, err := strconv.ParseInt(digits, base, 64)
	if err != nil || n < least || n > most {
		return 0, bad("%s: %q is not a number from %d to %d", name, c.query.Get(name), least, most)
	}
	return n, nil
}

// reply writes an answer as JSON.
func (c *call) reply(status int, v any) {
	text, err := json.Marshal(v)
	if err != nil {
		c.log.Error("an answer cannot be written as JSON", "address", c.r.URL.Path, "error", err)
		status, text = http.StatusInternalServerError, []byte(`{"error":"SystemError","message":"the log of the server has the reason"}`)
	}
	c.w.Header().Set("Content-Type", "application/json")
	c.w.WriteHeader(status)
	if _, err := c.w.Write(append(text, '\n')); err != nil {
		c.log.Debug("the client did not read the whole answer", "error", err)
	}
}
