package http

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"strconv"
	"strings"
	"sync"
	"unicode/utf8"

	"github.com/grove-coordination/grove/adapters/internal/jsonsize"
	"github.com/grove-coordination/grove/sdk"
)

// created is the body of an answer with the status 201.
type created struct{ body any }

// problem is how an error looks in JSON.
type problem struct {
	Error   string       `json:"error"`
	Message string       `json:"message"`
	Refusal *sdk.Refusal `json:"refusal,omitempty"`

	UnknownOutcome bool `json:"unknown_outcome,omitempty"` // a write of the request may have been applied
}

// raw is the body of an answer that is not made into JSON.
type raw struct {
	contentType string
	body        []byte
}

// replyFactor is how many bytes a request is charged for each byte that it has read, until its reply is encoded. That
// spares most requests a second wait in reserveJSON, during which they would hold their result.
const replyFactor = 3

// reply is an answer that is ready to be sent.
type reply struct {
	status int
	raw
}

// encode makes the reply of what a handler has returned.
func (c *call) encode(status int, body any) *reply {
	switch body := body.(type) {
	case *Plan:
		body.Warnings = append(body.Warnings, c.warnings.takeTexts()...)
	case raw:
		return &reply{status, body}
	}
	text, err := json.Marshal(body)
	if err != nil {
		c.log.Error("an answer cannot be written as JSON", "address", c.r.URL.Path, "error", err)
		status, text = http.StatusInternalServerError, []byte(`{"error":"SystemError","message":"the log of the server has the reason"}`)
	}
	return &reply{status, raw{"application/json", append(c.warnings.addTo(text), '\n')}}
}

// prepare waits until the budget has room for an answer, and encodes it. Without room a read fails. The answer to another
// request says what that has changed, so it is sent anyway.
func (c *call) prepare(status int, body any) (*reply, error) {
	if made, ok := body.(created); ok {
		status, body = http.StatusCreated, made.body
	}
	ctx, cancel := context.WithTimeout(c.account.ctx, writeTimeout)
	defer cancel()
	err := c.account.reserveJSON(ctx, body)
	if err != nil && c.r.Method == http.MethodGet {
		return nil, err
	}
	r := c.encode(status, body)
	c.body = nil
	if err := c.account.finish(ctx, len(r.body)); err != nil && c.r.Method == http.MethodGet {
		return nil, err
	}
	return r, nil
}

// send writes a reply to the end, so that net/http does not wait for the client after the account is closed.
func (c *call) send(r *reply) {
	c.receipts.end(c.receipt, r)
	c.w.Header().Set("Content-Type", r.contentType)
	c.w.Header().Set("Content-Length", strconv.Itoa(len(r.body)))
	if c.account.givenUp() != nil {
		if c.account.allowWriting(farewellTime); c.r.ProtoMajor == 1 {
			c.w.Header().Set("Connection", "close")
		}
	}
	c.w.WriteHeader(r.status)
	if err := c.write(r.body); err != nil {
		c.log.Debug("the client did not read the whole answer", "error", err)
	}
}

// write sends bytes of the answer at once.
func (c *call) write(part []byte) error {
	c.account.writing.Store(true)
	defer c.account.writing.Store(false)
	if _, err := c.w.Write(part); err != nil {
		return err
	}
	return http.NewResponseController(c.w).Flush()
}

// mostMessage limits the bytes of the message of an error, which can quote a long part of the request.
const mostMessage = 8 << 10

// fail answers with an error, as f explains it.
func (c *call) fail(err error, f *failure) {
	if f.status >= http.StatusInternalServerError && isEventSource(c.r) {
		c.askToReconnect(f)
		return
	}
	if f.status == http.StatusUnauthorized && !isFromPage(c.r) {
		c.w.Header().Set("WWW-Authenticate", `Basic realm="grove", charset="UTF-8"`)
		if bearerToken(c.r) != "" {
			c.w.Header().Set("WWW-Authenticate", `Bearer realm="grove", error="invalid_token"`)
		}
	}
	if slices.Contains([]string{"ConnectionLoss", "Busy"}, f.name) {
		c.w.Header().Set("Retry-After", "1")
	}
	if half := mostMessage / 2; len(f.message) > mostMessage { // the cause is often at the end
		f = f.saying("%s…%s", strings.ToValidUTF8(f.message[:half], ""), strings.ToValidUTF8(f.message[len(f.message)-half:], ""))
	}
	body := problem{Error: f.name, Message: f.message, UnknownOutcome: hasUnanswered(c.account.ctx)}
	if r, refused := errors.AsType[refusal](err); refused {
		body.Refusal = r.details
	}
	r, err := c.prepare(f.status, body)
	if err != nil {
		r = c.encode(f.status, body)
	}
	c.send(r)
}

// isFromPage reports whether a browser has sent a request. It must not ask for a password, because it would keep that beyond
// the console's logout. Without TLS it sends Sec-Fetch-Mode only to its own machine.
func isFromPage(r *http.Request) bool {
	return r.Header.Get("Sec-Fetch-Mode") != "" || r.Header.Get("Grove-Console") != ""
}

// stat has ZooKeeper's names for the fields of a Stat. The owner is a text, because JavaScript rounds numbers of that size.
type stat struct {
	Czxid          int64  `json:"czxid"`
	Mzxid          int64  `json:"mzxid"`
	Ctime          int64  `json:"ctime"`
	Mtime          int64  `json:"mtime"`
	Version        int32  `json:"version"`
	Cversion       int32  `json:"cversion"`
	Aversion       int32  `json:"aversion"`
	EphemeralOwner string `json:"ephemeralOwner"`
	DataLength     int32  `json:"dataLength"`
	NumChildren    int32  `json:"numChildren"`
	Pzxid          int64  `json:"pzxid"`
}

func statOf(s *sdk.Stat) stat {
	return stat{
		s.Czxid, s.Mzxid, s.Ctime, s.Mtime, s.Version, s.Cversion, s.Aversion, sessionID(s.EphemeralOwner),
		s.DataLength, s.NumChildren, s.Pzxid,
	}
}

// sessionID writes the id of a session as ZooKeeper's tools do.
func sessionID(id int64) string { return fmt.Sprintf("%#x", uint64(id)) }

// shown is the data of a node in an answer, which has exactly one of these two keys.
type shown struct {
	Data   any `json:"data,omitempty"`
	Base64 any `json:"data_base64,omitempty"`
}

// null is the data of a node that has none, which differs from empty data.
var null = json.RawMessage("null")

// show puts data into an answer: as text if all of it is text, unless the caller wants base64.
func show(data []byte, base64 bool) shown {
	switch {
	case data == nil:
		return shown{Data: null}
	case base64 || !utf8.Valid(data):
		return shown{Base64: data}
	}
	return shown{Data: jsonsize.Text(data)}
}

// mostWarnedWrites is the number of a request's writes whose warnings its answer has.
const mostWarnedWrites = 16

// warnings collects the warnings of rules about the writes of one request.
type warnings struct {
	mu    sync.Mutex      // guards lists; a task may write from several goroutines
	lists [][]sdk.Warning // not copied, because sdk.DoInheriting renumbers their operations later
}

func (w *warnings) add(reply *sdk.Message) {
	if len(reply.Result.Warnings) == 0 {
		return
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	if len(w.lists) < mostWarnedWrites {
		w.lists = append(w.lists, reply.Result.Warnings)
	}
}

// addTo adds the key warnings to an object in JSON, if there are some.
func (w *warnings) addTo(object []byte) []byte {
	if w == nil {
		return object
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	if len(w.lists) == 0 || !bytes.HasPrefix(object, []byte(`{"`)) {
		return object
	}
	list, _ := json.Marshal(slices.Concat(w.lists...)) // text and numbers cannot fail
	return slices.Concat(object[:len(object)-1], []byte(`,"warnings":`), list, []byte("}"))
}

// takeTexts removes the warnings, and returns them for an answer whose key warnings has texts.
func (w *warnings) takeTexts() (texts []string) {
	w.mu.Lock()
	defer w.mu.Unlock()
	for _, each := range slices.Concat(w.lists...) {
		texts = append(texts, "warning of "+each.Validator+": "+each.Path+": "+strings.TrimPrefix(each.Reason, each.Path+": "))
	}
	w.lists = nil
	return texts
}
