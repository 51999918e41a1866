package wire

import (
	"fmt"

	"github.com/grove-coordination/grove/sdk"
)

// AppendReply appends the frame of the reply m to request xid. As ZooKeeper's, the header of a reply to auth or sasl has
// zxid 0, and sasl that fails has a body too, of a null token. It does not allocate but to grow dst.
func AppendReply(dst []byte, xid int32, m *sdk.Message) []byte {
	zxid := m.Zxid
	if m.Kind == sdk.OpAuth || m.Kind == sdk.OpSASL {
		zxid = 0
	}
	dst, at := begin(dst)
	dst = appendReplyHeader(dst, xid, zxid, m.Code)
	switch {
	case m.Code == sdk.OK:
		dst = appendResult(dst, m.Kind, &m.Result)
	case m.Kind == sdk.OpSASL:
		dst = appendBuffer(dst, nil)
	}
	return finish(dst, at)
}

// appendResult appends the fields that the table of operations gives the reply to a kind.
func appendResult(dst []byte, kind sdk.OpKind, r *sdk.Result) []byte {
	has := &kind.Info().Reply
	if has.Path {
		dst = appendString(dst, r.Path)
	}
	if has.Data {
		dst = appendBuffer(dst, r.Data)
	}
	if has.ACL {
		dst = appendACL(dst, r.ACL)
	}
	if has.Children {
		dst = appendStrings(dst, r.Children)
	}
	if has.Stat {
		dst = appendStat(dst, &r.Stat)
	}
	if has.Attributes {
		dst = appendAttributes(dst, r.Attributes)
	}
	if has.Count {
		dst = appendInt(dst, r.Count)
	}
	switch {
	case has.Page:
		return appendPage(dst, r.Multi)
	case has.Details:
		return appendDetails(dst, r.Details)
	case has.Multi:
		return appendMultiResult(dst, r.Multi)
	case has.Who:
		return appendWho(dst, r.Who)
	case kind == sdk.OpAddWatch: // an error record that says the same as the header
		return appendInt(dst, int32(sdk.OK))
	}
	return dst
}

func appendAttributes(dst []byte, a *sdk.Attributes) []byte {
	if a == nil {
		a = new(sdk.Attributes)
	}
	return appendBool(appendLong(appendLong(appendLong(appendLong(dst, a.Sequence), a.TTL), a.Lease), a.Revision), a.Container)
}

func appendPage(dst []byte, page []sdk.OpResult) []byte {
	dst = appendInt(dst, int32(len(page)))
	for i := range page {
		child := &page[i]
		dst = appendStat(appendBuffer(appendString(appendInt(dst, int32(child.Code)), child.Path), child.Data), &child.Stat)
	}
	return dst
}

// DecodeReply reads the reply behind header h, to a request of kind, into m; Cookie is left as it was. The body is
// read only with sdk.OK. Nothing of m refers to the body.
func DecodeReply(h ReplyHeader, kind sdk.OpKind, body []byte, m *sdk.Message) error {
	*m = sdk.Message{Cookie: m.Cookie, Kind: kind, Code: h.Code, Zxid: h.Zxid}
	if h.Code != sdk.OK {
		return nil
	}
	d := decoder{rest: body}
	if has := &kind.Info().Reply; has.Path || has.Data || has.ACL || has.Children || has.Page || has.Multi || has.Who {
		d.own()
	}
	d.result(kind, &m.Result)
	if d.bad || !isRequest(kind) || kind == sdk.OpCheck {
		return fmt.Errorf("%v reply: %w", kind, ErrMalformed)
	}
	return nil
}

// result reads what appendResult appends.
func (d *decoder) result(kind sdk.OpKind, r *sdk.Result) {
	has := &kind.Info().Reply
	if has.Path {
		r.Path = d.string()
	}
	if has.Data {
		r.Data = d.buffer()
	}
	if has.ACL {
		r.ACL = d.acl(nil)
	}
	if has.Children {
		r.Children = d.strings()
	}
	if has.Stat {
		d.stat(&r.Stat)
	}
	if has.Attributes {
		r.Attributes = &sdk.Attributes{Sequence: d.long(), TTL: d.long(), Lease: d.long(), Revision: d.long(), Container: d.bool()}
	}
	if has.Count {
		r.Count = d.int()
	}
	switch {
	case has.Page:
		r.Multi = d.page()
	case has.Details:
		r.Details = d.details()
	case has.Multi:
		r.Multi = d.multiResult(kind)
	case has.Who:
		r.Who = d.who()
	case kind == sdk.OpAddWatch:
		d.int()
	}
}

func (d *decoder) page() (page []sdk.OpResult) {
	for left := d.int(); left > 0 && !d.bad; left-- {
		child := sdk.OpResult{Kind: sdk.OpGetData, Code: sdk.Code(d.int()), Path: d.string(), Data: d.buffer()}
		d.stat(&child.Stat)
		page = append(page, child)
	}
	return page
}

// own copies what is left, in one piece, so that the fields that refer to it may be kept.
func (d *decoder) own() {
	d.rest = append(make([]byte, 0, len(d.rest)), d.rest...)
}
