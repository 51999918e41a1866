package plugin

import (
	"bytes"
	"math"
	"reflect"
	"slices"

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

// Transactions are handled like operations. Frequent are those without details, revisions and a note.

// frequentChanges is the largest number of changes in a frequent transaction. A change takes far more memory than bytes.
const frequentChanges = 64

// encodeFrequentTransactions returns the frame of some transactions, or nil unless all of them are frequent ones.
func encodeFrequentTransactions(id uint64, list []sdk.Transaction) []byte {
	size := 16
	for i := range list {
		if list[i].Writer != nil || list[i].Note != nil {
			return nil
		}
		for j := range list[i].Changes {
			if c := &list[i].Changes[j]; c.Previous != nil || c.Counted != nil {
				return nil
			}
		}
		size += 8 + transactionSize(&list[i])
	}
	w := fieldWriter{make([]byte, 0, size)}
	w.number(fieldID, int64(id))
	w.nested(fieldTransactions, func() {
		for i := range list {
			w.nested(1, func() { w.transaction(&list[i]) })
		}
	})
	return w.out
}

func (w *fieldWriter) transaction(t *sdk.Transaction) {
	w.number(1, t.Zxid)
	w.number(2, t.Time)
	w.number(3, t.Session)
	for i := range t.Changes {
		w.nested(4, func() {
			c := &t.Changes[i]
			w.number(1, int64(c.Kind))
			w.text(2, c.Path)
			w.data(3, c.Data)
			w.number(4, int64(c.Version))
			w.number(5, c.Owner)
			w.number(6, int64(protowire.EncodeBool(c.Private)))
			w.number(9, int64(protowire.EncodeBool(c.InSpace)))
		})
	}
}

// transactions reads the body of a frame of transactions.
func (r *fieldReader) transactions() []sdk.Transaction {
	n := r.count()
	if r.failed = r.failed || n == 0 || n > batch; r.failed { // no host sends that
		return nil
	}
	list := make([]sdk.Transaction, 0, n)
	r.nested(func() {
		r.failed = r.field != 1
		list = append(list, sdk.Transaction{})
		r.nested(func() { r.transactionField(&list[len(list)-1]) })
	})
	return list
}

func (r *fieldReader) transactionField(t *sdk.Transaction) {
	switch {
	case r.field == 1:
		t.Zxid = r.number()
	case r.field == 2:
		t.Time = r.number()
	case r.field == 3:
		t.Session = r.number()
	case r.field == 4 && len(t.Changes) < frequentChanges:
		t.Changes = append(t.Changes, sdk.Change{})
		r.nested(func() { r.changeField(&t.Changes[len(t.Changes)-1]) })
	default:
		r.failed = true
	}
}

func (r *fieldReader) changeField(c *sdk.Change) {
	switch r.field {
	case 1:
		c.Kind = sdk.ChangeKind(r.number())
	case 2:
		c.Path = string(r.bytes())
	case 3:
		c.Data = bytes.Clone(r.bytes()) // a frontend that keeps it must not keep the whole frame
	case 4:
		c.Version = int32(r.number())
	case 5:
		c.Owner = r.number()
	case 6:
		c.Private = r.number() != 0
	case 9:
		c.InSpace = r.number() != 0
	default:
		r.failed = true
	}
}

// fieldWriter appends fields in protobuf's wire format. Like generated code, it leaves out numbers and texts that are zero.
type fieldWriter struct{ out []byte }

func (w *fieldWriter) number(field protowire.Number, v int64) {
	if v != 0 {
		w.out = protowire.AppendVarint(protowire.AppendTag(w.out, field, protowire.VarintType), uint64(v))
	}
}

// zigzag appends a sint32 or a sint64.
func (w *fieldWriter) zigzag(field protowire.Number, v int64) {
	w.number(field, int64(protowire.EncodeZigZag(v)))
}

func (w *fieldWriter) text(field protowire.Number, v string) {
	if v != "" {
		w.out = protowire.AppendString(protowire.AppendTag(w.out, field, protowire.BytesType), v)
	}
}

// data appends optional bytes, also empty ones, unless they are nil.
func (w *fieldWriter) data(field protowire.Number, v []byte) {
	if v != nil {
		w.out = protowire.AppendBytes(protowire.AppendTag(w.out, field, protowire.BytesType), v)
	}
}

// nested appends a message, whose fields write appends. It leaves one byte for the length, and adds more if needed.
func (w *fieldWriter) nested(field protowire.Number, write func()) {
	w.out = append(protowire.AppendTag(w.out, field, protowire.BytesType), 0)
	start := len(w.out)
	write()
	var length [10]byte
	w.out = slices.Replace(w.out, start-1, start, protowire.AppendVarint(length[:0], uint64(len(w.out)-start))...)
}

// fieldReader reads fields in protobuf's wire format. It fails at the first one that it cannot read, and reads no more.
type fieldReader struct {
	rest   []byte // of the message that is being read
	failed bool

	field protowire.Number // the one that next has found
	kind  protowire.Type
}

// next reads the tag of the next field, and reports whether there is one. The caller then reads its value, or fails.
func (r *fieldReader) next() bool {
	if r.failed || len(r.rest) == 0 {
		return false
	}
	var n int
	r.field, r.kind, n = protowire.ConsumeTag(r.rest)
	return r.skip(n, r.kind)
}

// skip passes n bytes that protowire has read, if it could and the field is of this kind.
func (r *fieldReader) skip(n int, kind protowire.Type) bool {
	if r.failed = r.failed || n < 0 || r.kind != kind; !r.failed {
		r.rest = r.rest[n:]
	}
	return !r.failed
}

func (r *fieldReader) number() int64 {
	v, n := protowire.ConsumeVarint(r.rest)
	r.skip(n, protowire.VarintType)
	return int64(v)
}

func (r *fieldReader) zigzag32() int32 {
	return int32(protowire.DecodeZigZag(uint64(r.number()) & math.MaxUint32))
}

func (r *fieldReader) zigzag64() int64 { return protowire.DecodeZigZag(uint64(r.number())) }

// bytes returns a part of the input, not a copy.
func (r *fieldReader) bytes() []byte {
	v, n := protowire.ConsumeBytes(r.rest)
	r.skip(n, protowire.BytesType)
	return slices.Clip(v)
}

// nested reads a message, and calls read for each of its fields.
func (r *fieldReader) nested(read func()) {
	inner := r.bytes()
	outer := r.rest
	for r.rest = inner; r.next(); {
		read()
	}
	r.rest = outer
}

// count returns the number of fields in the message that nested would read, if they are messages too. It reads nothing.
func (r *fieldReader) count() (n int) {
	ahead := *r
	ahead.nested(func() {
		ahead.bytes()
		n++
	})
	return n
}
