package plugin

import (
	"bytes"
	"reflect"

	"google.golang.org/protobuf/encoding/protowire"

	"github.com/grove-coordination/grove/sdk"
)

// This file encodes and decodes the frequent frames without the structs of pluginpb, whose allocations cost more than the
// core needs for an operation. Frequent are an operation on one node, and replies with a path, data and a Stat. The bytes
// and the numbers of the fields are those of frontend.proto. Every other frame is left to the generated code, also one with
// a field that this file does not know. So a new field needs no change here.

// The fields of a Frame.
const (
	fieldID           = 1
	fieldSubmit       = 3
	fieldMessages     = 10
	fieldTransactions = 12
)

// encodeFrequentSubmit returns the frame that submits an operation, or nil if that is not a frequent one.
func encodeFrequentSubmit(id, cookie uint64, o *sdk.Op) []byte {
	rest := *o
	rest.Kind, rest.Path, rest.Data, rest.ACL, rest.Mode, rest.Version, rest.Watch = 0, "", nil, nil, 0, 0, false
	if !reflect.ValueOf(&rest).Elem().IsZero() {
		return nil
	}
	w := fieldWriter{make([]byte, 0, 32+len(o.Path)+len(o.Data)+32*len(o.ACL))}
	w.number(fieldID, int64(id))
	w.nested(fieldSubmit, func() {
		w.number(1, int64(cookie))
		w.nested(2, func() { w.op(o) })
	})
	return w.out
}

func (w *fieldWriter) op(o *sdk.Op) {
	w.zigzag(1, int64(o.Kind))
	w.text(2, o.Path)
	w.data(3, o.Data)
	for _, entry := range o.ACL {
		w.nested(4, func() {
			w.number(1, int64(entry.Perms))
			w.nested(2, func() {
				w.text(1, entry.Scheme)
				w.text(2, entry.ID)
			})
		})
	}
	w.number(5, int64(o.Mode))
	w.zigzag(6, int64(o.Version))
	w.number(7, int64(protowire.EncodeBool(o.Watch)))
}

// encodeFrequentMessages returns the frame of some messages, or nil unless all of them are frequent ones.
func encodeFrequentMessages(id uint64, list []sdk.Message) []byte {
	size := 16
	for i := range list {
		rest := list[i]
		rest.Cookie, rest.Kind, rest.Code, rest.Zxid = 0, 0, 0, 0
		rest.Result.Path, rest.Result.Data, rest.Result.Stat = "", nil, sdk.Stat{}
		if !reflect.ValueOf(&rest).Elem().IsZero() {
			return nil
		}
		size += 32 + messageSize(&list[i])
	}
	w := fieldWriter{make([]byte, 0, size)}
	w.number(fieldID, int64(id))
	w.nested(fieldMessages, func() {
		for i := range list {
			w.nested(1, func() { w.message(&list[i]) })
		}
	})
	return w.out
}

func (w *fieldWriter) message(m *sdk.Message) {
	w.number(1, int64(m.Cookie))
	w.zigzag(2, int64(m.Kind))
	w.zigzag(3, int64(m.Code))
	w.zigzag(4, m.Zxid)
	w.nested(5, func() {
		w.text(1, m.Result.Path)
		w.data(2, m.Result.Data)
		if s := &m.Result.Stat; *s != (sdk.Stat{}) {
			w.nested(3, func() { w.stat(s) })
		}
	})
}

func (w *fieldWriter) stat(s *sdk.Stat) {
	w.number(1, s.Czxid)
	w.number(2, s.Mzxid)
	w.number(3, s.Ctime)
	w.number(4, s.Mtime)
	w.number(5, int64(s.Version))
	w.number(6, int64(s.Cversion))
	w.number(7, int64(s.Aversion))
	w.number(8, s.EphemeralOwner)
	w.number(9, int64(s.DataLength))
	w.number(10, int64(s.NumChildren))
	w.number(11, s.Pzxid)
}

// decodeFrequent decodes a frame, and reports whether it is a frequent one. An operation's data stays a part of encoded.
func decodeFrequent(encoded []byte) (d delivery, ok bool) {
	r := fieldReader{rest: encoded}
	if !r.next() || r.field != fieldID {
		return d, false
	}
	d.id, d.cost = uint64(r.number()), len(encoded)
	switch {
	case !r.next():
		return d, false
	case r.field == fieldSubmit:
		d.submit = new(submission)
		r.nested(func() { r.submitField(d.submit) })
	case r.field == fieldTransactions:
		d.transactions = r.transactions()
	case r.field == fieldMessages:
		n := r.count()
		if n == 0 || n > batch { // no host sends that, and a message takes far more memory than bytes
			return d, false
		}
		d.messages = make([]sdk.Message, 0, n)
		r.nested(func() {
			r.failed = r.field != 1
			d.messages = append(d.messages, sdk.Message{})
			r.nested(func() { r.messageField(&d.messages[len(d.messages)-1]) })
		})
	default:
		return d, false
	}
	return d, !r.failed && len(r.rest) == 0
}

func (r *fieldReader) submitField(s *submission) {
	switch r.field {
	case 1:
		s.cookie = uint64(r.number())
	case 2:
		r.nested(func() { r.opField(&s.op) })
	default:
		r.failed = true
	}
}

func (r *fieldReader) opField(o *sdk.Op) {
	switch r.field {
	case 1:
		o.Kind = sdk.OpKind(r.zigzag32())
	case 2:
		o.Path = string(r.bytes())
	case 3:
		o.Data = r.bytes()
	case 4:
		o.ACL = append(o.ACL, sdk.ACL{})
		r.nested(func() { r.aclField(&o.ACL[len(o.ACL)-1]) })
	case 5:
		o.Mode = sdk.CreateMode(r.number())
	case 6:
		o.Version = r.zigzag32()
	case 7:
		o.Watch = r.number() != 0
	default:
		r.failed = true
	}
}

func (r *fieldReader) aclField(entry *sdk.ACL) {
	switch r.field {
	case 1:
		entry.Perms = sdk.Perm(r.number())
	case 2:
		r.nested(func() { r.identityField(&entry.Identity) })
	default:
		r.failed = true
	}
}

func (r *fieldReader) identityField(id *sdk.Identity) {
	switch r.field {
	case 1:
		id.Scheme = string(r.bytes())
	case 2:
		id.ID = string(r.bytes())
	default:
		r.failed = true
	}
}

func (r *fieldReader) messageField(m *sdk.Message) {
	switch r.field {
	case 1:
		m.Cookie = uint64(r.number())
	case 2:
		m.Kind = sdk.OpKind(r.zigzag32())
	case 3:
		m.Code = sdk.Code(r.zigzag32())
	case 4:
		m.Zxid = r.zigzag64()
	case 5:
		r.nested(func() { r.resultField(&m.Result) })
	default:
		r.failed = true
	}
}

func (r *fieldReader) resultField(result *sdk.Result) {
	switch r.field {
	case 1:
		result.Path = string(r.bytes())
	case 2:
		result.Data = bytes.Clone(r.bytes()) // a frontend that keeps it must not keep the whole frame
	case 3:
		r.nested(func() { r.statField(&result.Stat) })
	default:
		r.failed = true
	}
}

func (r *fieldReader) statField(s *sdk.Stat) {
	switch v := r.number(); r.field {
	case 1:
		s.Czxid = v
	case 2:
		s.Mzxid = v
	case 3:
		s.Ctime = v
	case 4:
		s.Mtime = v
	case 5:
		s.Version = int32(v)
	case 6:
		s.Cversion = int32(v)
	case 7:
		s.Aversion = int32(v)
	case 8:
		s.EphemeralOwner = v
	case 9:
		s.DataLength = int32(v)
	case 10:
		s.NumChildren = int32(v)
	case 11:
		s.Pzxid = v
	default:
		r.failed = true
	}
}
