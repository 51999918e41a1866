package txn

import (
	"encoding/binary"

	"github.com/grove-coordination/grove/sdk"
)

// appendKeys appends a valid transaction on keys.
func appendKeys(dst []byte, t *sdk.KeyTxn) []byte {
	dst = binary.AppendUvarint(dst, uint64(len(t.If)))
	for i := range t.If {
		c := &t.If[i]
		dst = append(appendSpan(dst, c.Span), byte(c.Field), byte(c.Relation))
		dst = appendString(binary.AppendVarint(dst, c.Number), c.Data)
	}
	for _, branch := range [...][]sdk.KeyStep{t.Then, t.Else} {
		dst = binary.AppendUvarint(dst, uint64(len(branch)))
		for i := range branch {
			dst = appendStep(dst, &branch[i])
		}
	}
	return dst
}

func appendStep(dst []byte, s *sdk.KeyStep) []byte {
	switch dst = append(dst, byte(s.Kind)); s.Kind {
	case sdk.KeyGet:
		q := &s.Query
		dst = append(appendSpan(appendFlags(dst, q.Descending, q.NoData, q.CountOnly), s.Span), byte(q.SortBy))
		for _, n := range [...]int64{q.Revision, q.Limit, q.MinCreated, q.MaxCreated, q.MinModified, q.MaxModified} {
			dst = binary.AppendVarint(dst, n)
		}
		return dst
	case sdk.KeyPut:
		dst = appendString(appendFlags(dst, s.Previous, s.KeepData, s.KeepLease), s.Span.Start)
		return binary.AppendVarint(appendString(dst, s.Data), s.Lease)
	case sdk.KeyDelete:
		return appendSpan(appendFlags(dst, s.Previous), s.Span)
	}
	return appendKeys(dst, s.Txn)
}

func appendSpan(dst []byte, s sdk.KeySpan) []byte {
	return appendString(appendString(dst, s.Start), s.End)
}

func appendFlags(dst []byte, flags ...bool) []byte {
	var bits byte
	for i, set := range flags {
		if set {
			bits |= 1 << i
		}
	}
	return append(dst, bits)
}

// minKeyElement is the size of the shortest comparison or step.
const minKeyElement = 4

// keysReader reads one transaction on keys.
type keysReader struct {
	*reader
	room int // for comparisons and steps; nested lists must not each claim all bytes that are left
}

func readKeys(r *reader) *sdk.KeyTxn {
	k := keysReader{r, len(r.Rest()) / minKeyElement}
	return k.txn(1)
}

// elements reads the length of a list, and returns such a list of zero values.
func elements[T any](r *keysReader) []T {
	n := r.Count(minKeyElement)
	r.room -= n
	if r.room < 0 {
		r.Fail("a transaction on keys has more steps than bytes")
	}
	if n == 0 || r.Err() != nil {
		return nil
	}
	return make([]T, n)
}

func (r *keysReader) txn(depth int) *sdk.KeyTxn {
	if depth > sdk.MaxKeyDepth {
		r.Fail("a transaction on keys is nested more than %d times", sdk.MaxKeyDepth)
	}
	t := &sdk.KeyTxn{If: elements[sdk.KeyComparison](r)}
	for i := range t.If {
		t.If[i] = sdk.KeyComparison{
			Span: r.span(), Field: sdk.KeyField(r.Byte()), Relation: sdk.KeyRelation(r.Byte()), Number: r.Varint(), Data: r.value(),
		}
	}
	t.Then = r.steps(depth)
	t.Else = r.steps(depth)
	return t
}

func (r *keysReader) steps(depth int) []sdk.KeyStep {
	steps := elements[sdk.KeyStep](r)
	for i := range steps {
		s, q := &steps[i], &steps[i].Query
		switch s.Kind = sdk.KeyStepKind(r.Byte()); s.Kind {
		case sdk.KeyGet:
			r.flags(&q.Descending, &q.NoData, &q.CountOnly)
			s.Span, q.SortBy, q.Revision, q.Limit = r.span(), sdk.KeyField(r.Byte()), r.Varint(), r.Varint()
			q.MinCreated, q.MaxCreated, q.MinModified, q.MaxModified = r.Varint(), r.Varint(), r.Varint(), r.Varint()
		case sdk.KeyPut:
			r.flags(&s.Previous, &s.KeepData, &s.KeepLease)
			s.Span.Start, s.Data, s.Lease = r.Text(), r.value(), r.Varint()
		case sdk.KeyDelete:
			r.flags(&s.Previous)
			s.Span = r.span()
		case sdk.KeyNested:
			s.Txn = r.txn(depth + 1)
		default:
			r.Fail("a step has the unknown kind %d", s.Kind)
		}
	}
	return steps
}

func (r *keysReader) span() sdk.KeySpan { return sdk.KeySpan{Start: r.Text(), End: r.Text()} }

// value reads bytes, and returns nil for none.
func (r *keysReader) value() []byte {
	if b := r.Bytes(); len(b) > 0 {
		return b
	}
	return nil
}

func (r *keysReader) flags(into ...*bool) {
	bits := r.Byte()
	for i, flag := range into {
		*flag = bits&(1<<i) != 0
	}
	if bits>>len(into) != 0 {
		r.Fail("a step has the unknown flags %#x", bits)
	}
}
