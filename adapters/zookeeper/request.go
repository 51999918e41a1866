package zookeeper

import (
	"context"
	"errors"

	"github.com/grove-coordination/grove/adapters/zookeeper/internal/cookie"
	"github.com/grove-coordination/grove/adapters/zookeeper/sasl"
	"github.com/grove-coordination/grove/sdk"
	"github.com/grove-coordination/grove/sdk/budget"
	"github.com/grove-coordination/grove/sdk/shared/wire"
)

// sequel is what the reader does after a request.
type sequel uint8

const (
	goOn        sequel = iota
	awaitReply         // waits for the reply: what comes next may depend on it
	awaitKeeper        // waits for the reply to a question about the features of ClickHouse Keeper
	hangUp             // takes nothing more: the connection is closed behind the reply
	cutOff             // closes the connection without a reply, so that the client tries again; it would give up after AUTHFAILED
)

// submit hands over one request. What cannot be decoded, or must not be carried out, is submitted as an error, so that
// it is answered in its turn. clock is when it came, op is scratch.
func (c *conn) submit(ctx context.Context, session sdk.Session, frame []byte, clock uint64, op *sdk.Op) (sequel, error) {
	h, body, err := wire.DecodeRequestHeader(frame)
	if err != nil {
		return hangUp, err
	}
	if err := c.reserveParts(h.Kind, len(frame)); err != nil {
		return hangUp, err
	}
	next, flags := c.admit(ctx, h, len(frame)-wire.NoteSize(h.Note), body, op)
	if next == cutOff {
		return hangUp, sdk.ErrTooManyLogins
	}
	if op.Kind.TakesNote() {
		op.Note = h.Note
	}
	switch code := sdk.Code(op.Version); {
	case op.Kind != sdk.OpError:
	case len(frame) > c.server.cfg.readLimit() && h.Kind.Writes(): // only ClickHouse gets this far; see keeperlong.go
		c.auditLarge(session, h.Kind, nil)
	case code == sdk.CodeBadArguments && len(frame) > c.server.cfg.FrameLimit:
		c.auditLarge(session, h.Kind, body)
	default:
		c.auditRefusal(session, h.Kind, body, sdk.Rejection{Op: -1, Code: code})
	}
	if size := requestSize(frame, op); size > keptBuffer {
		c.request.Note(sdk.ForWork, size)
	}
	c.server.stats.Paths.Count(op)
	if next == hangUp {
		flags |= cookie.Last
	}
	k := &c.out.keeper
	if h.Kind == sdk.OpMulti && next == goOn && (k.clickHouse.Load() || k.on && len(frame) > c.server.cfg.FrameLimit) {
		k.multis.add(op, body)
		flags |= cookie.Keeper
	}
	if q := k.notice(h.Xid, op); q != nil {
		if err := c.askKeeper(ctx, session, q, clock); err != nil {
			return hangUp, err
		}
		next, flags = awaitKeeper, cookie.Keeper
	}
	if h.Kind == sdk.OpPing {
		h.Xid = wire.XidPing
		if !c.pings.reach() { // an old ping does not show what the client has read since
			c.cover.ping(c.out.pinged.Load(), clock, c.timeout)
		}
	} else {
		c.pings.watch()
	}
	return next, session.Submit(ctx, cookie.New(h.Xid, flags, clock), op)
}

// partsFactor is how many times its length a request of the smallest parts takes when it is decoded.
const partsFactor = 20

// reserveParts waits until the budget has room to decode a large request that has parts.
func (c *conn) reserveParts(kind sdk.OpKind, length int) error {
	if length <= keptBuffer || !kind.Info().Request.Ops {
		return nil
	}
	err := c.out.await(c.request, sdk.ForWork, partsFactor*length)
	if exceeded, ok := errors.AsType[*budget.Exceeded](err); ok && !exceeded.Total { // its parts may be few and large
		return c.out.await(c.request, sdk.ForWork, int(exceeded.Limit))
	}
	return err
}

// requestSize returns about how much memory a decoded request takes.
func requestSize(frame []byte, op *sdk.Op) int {
	const part, entry = 256, 48 // bytes of a part of a multi, and of an entry of an ACL or a list of watches
	size := len(frame) + len(op.Ops)*part + len(op.ACL)*entry
	if w := op.Watches; w != nil { // the session copies them
		size += len(frame) + (len(w.Data)+len(w.Exist)+len(w.Child)+len(w.Persistent)+len(w.Recursive))*entry
	}
	return size
}

// auditLarge reports a request that the frontend has refused for its length. The session writes the line for the audit log,
// because only the session knows all identities of the client.
func (c *conn) auditLarge(session sdk.Session, kind sdk.OpKind, body []byte) {
	c.auditRefusal(session, kind, body, *c.client.RefuseLarge(nil, &sdk.Op{Kind: sdk.OpError}))
}

// auditRefusal reports a write or an operator's request that the frontend has refused. If the body cannot be decoded, the
// audit log gets only the kind.
func (c *conn) auditRefusal(session sdk.Session, kind sdk.OpKind, body []byte, rejection sdk.Rejection) {
	if auditor, ok := session.(sdk.Auditor); ok && kind.Writes() && (c.out.keeper.on || !kind.Info().Keeper) {
		var op sdk.Op
		if c.out.keeper.decode(kind, body, &op) != nil {
			op = sdk.Op{Kind: kind}
		}
		auditor.AuditRefusal(&op, rejection)
	}
}

// admit is decode for a request that may be made by this client and at this length; of any other it makes a refusal.
func (c *conn) admit(ctx context.Context, h wire.RequestHeader, length int, body []byte, op *sdk.Op) (next sequel, flags uint64) {
	kind := h.Kind
	c.out.keeper.noticeKind(kind)
	switch tooLong := checkLength(kind, length, body, c.frameLimit(kind)); {
	case !c.auth.lets(kind):
		c.server.complain(ctx, c, "request refused", errAuthRequired)
		refuse(op, c.out.keeper.refuseLogin(h, body))
		return hangUp, 0
	case tooLong != nil:
		c.server.complain(ctx, c, "request refused", tooLong)
		c.server.stats.Oversized.Add(1)
		if limit := c.client.MaxWrite(); limit > 0 && kind.Writes() && length <= c.server.cfg.readLimit() &&
			c.out.keeper.decode(kind, body, op) == nil && op.Size() > limit {
			return goOn, 0 // the gate refuses it, with a reason that the client can read
		}
		refuse(op, sdk.CodeBadArguments)
		if unheeded(kind) {
			return hangUp, 0
		}
		return goOn, 0
	}
	return c.decode(ctx, kind, body, op)
}

// decode makes of a request what is to be submitted, and the flags of its cookie.
func (c *conn) decode(ctx context.Context, kind sdk.OpKind, body []byte, op *sdk.Op) (next sequel, flags uint64) {
	if err := c.out.keeper.decode(kind, body, op); err != nil {
		code := codeOf(err)
		refuse(op, code)
		if code == sdk.CodeUnimplemented || unheeded(kind) {
			return hangUp, 0
		}
		return goOn, 0
	}
	switch kind {
	case sdk.OpCloseSession:
		return hangUp, 0
	case sdk.OpAuth:
		if !c.admitDigest(ctx, op) {
			return cutOff, 0
		}
		return awaitReply, 0
	case sdk.OpSASL:
		return c.logIn(ctx, op)
	}
	return goOn, 0
}

// unheeded reports whether clients ignore the error in the reply to a request. A client that sets its watches again after a
// reconnect would lose them, and its user would not know. So the server closes the connection when such a request fails,
// and the client sends the request again on the next connection.
func unheeded(kind sdk.OpKind) bool {
	switch kind {
	case sdk.OpSetWatches, sdk.OpSetWatches2, sdk.OpAuth, sdk.OpSASL, sdk.OpPing, sdk.OpCloseSession:
		return true
	}
	return false
}

// logIn carries a login by SASL on.
func (c *conn) logIn(ctx context.Context, op *sdk.Op) (next sequel, flags uint64) {
	err := c.auth.step(op)
	if over := err != nil || op.Who != (sdk.Identity{}); over && !c.admitSASL(ctx, err) {
		return cutOff, 0
	}
	if op.Kind == sdk.OpError {
		return hangUp, cookie.SASL
	}
	if op.Who != (sdk.Identity{}) {
		c.unconfirmed, _ = c.auth.login.(*sasl.Exchange)
	}
	return awaitReply, 0
}

// awaitLogin waits until a login is answered. After a login that has failed, the server takes no more requests of the
// client.
func (c *conn) awaitLogin(ctx context.Context) error {
	select {
	case outcome := <-c.out.logins:
		if outcome.code != sdk.OK {
			return c.ignore()
		}
		c.auth.accept(outcome.who...)
		return c.confirmSASL()
	case <-c.out.gone:
		return sdk.ErrSessionClosed
	case <-ctx.Done(): // the writer takes no more replies
		return ctx.Err()
	}
}

// codeOf is the code in an error of wire.DecodeRequest.
func codeOf(err error) sdk.Code {
	code := sdk.CodeMarshallingError
	errors.As(err, &code)
	return code
}
