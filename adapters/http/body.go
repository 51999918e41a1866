package http

import (
	"fmt"
	"io"
	"net/http"
	"time"

	"github.com/grove-coordination/grove/sdk"
)

const (
	firstBuffer = 4 << 10  // bytes for a body before any of it has arrived
	earnest     = 16 << 10 // bytes that must have arrived before the server reserves the announced length
	mostSkipped = 16 << 20 // bytes of a body that the server reads only to drop them
)

// receive reads the whole body. It pays for the first bytes as they arrive, and then for all that are announced, because
// bodies that grow step by step could wait for each other.
func (c *call) receive(limit int) error {
	size := limit
	if c.r.ContentLength > int64(limit) {
		return c.refuseBody(limit, c.r.Header.Get("Expect") == "")
	} else if c.r.ContentLength >= 0 {
		size = int(c.r.ContentLength)
	}
	for body := []byte{}; ; {
		if len(body) == cap(body) {
			room := min(max(2*len(body), firstBuffer), size+1) // one more byte shows where the body ends
			if len(body) >= earnest && c.r.ContentLength > 0 {
				room = size + 1
			}
			if err := c.account.charge(c.ctx, sdk.ForRequest, room); err != nil {
				return err
			}
			body = append(make([]byte, 0, room), body...)
		}
		n, err := c.r.Body.Read(body[len(body):cap(body)])
		switch body = body[:len(body)+n]; {
		case len(body) > size:
			return c.refuseBody(limit, true)
		case err == io.EOF:
			// Without this, net/http takes a client that waits long for the answer for one that has gone.
			_ = http.NewResponseController(c.w).SetReadDeadline(time.Time{})
			c.body = body
			return c.account.keep(c.ctx, sdk.ForWork, cap(body)) // the client has done its part
		case err != nil:
			return bad("the body of the request cannot be read: %v", err)
		}
	}
}

// writeKinds has the operation of each route whose body is one write. The gate records such a body that is too long.
var writeKinds = map[string]sdk.OpKind{
	"POST /v1/node": sdk.OpCreate2, "PUT /v1/node": sdk.OpSetData, "PUT /v1/data": sdk.OpSetData, "PUT /v1/acl": sdk.OpSetACL,
	"POST /v1/multi": sdk.OpMulti, "POST /v1/lock": sdk.OpMulti, "POST /v1/election": sdk.OpMulti, "PUT /v1/election": sdk.OpMulti,
}

// refuseBody returns the error for a body that is too long. If the body is on its way, refuseBody drops it first, because
// many clients read no answer until they have sent all.
func (c *call) refuseBody(limit int, onItsWay bool) error {
	reason := fmt.Sprintf("the body of the request has more than %d bytes", limit)
	if kind, isWrite := writeKinds[c.r.Method+" "+c.r.URL.Path]; isWrite {
		reason = c.account.client.RefuseLarge(c.proof.who, &sdk.Op{Kind: kind, Path: c.r.URL.Query().Get("path")}).Reason + "; " + reason
	}
	if onItsWay && c.account.charge(c.ctx, sdk.ForRequest, 0) == nil {
		_, _ = io.CopyN(io.Discard, c.r.Body, mostSkipped) // the answer is the same after an error
	}
	return errTooLarge(reason)
}
