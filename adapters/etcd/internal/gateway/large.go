package gateway

import (
	"bufio"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"
)

// largeMessage is the size in gRPC beyond which the JSON of a message is written field by field.
const largeMessage = 256 << 10

// writeLarge writes what encode returns, without holding all of it. The writer keeps the first error for its Flush.
func writeLarge(w *bufio.Writer, m protoreflect.Message) {
	if proto.Size(m.Interface()) <= largeMessage {
		_, _ = w.Write(encode(m.Interface()))
		return
	}
	fields, separator := m.Descriptor().Fields(), byte('{')
	for i := range fields.Len() {
		if field := fields.Get(i); m.Has(field) {
			_ = w.WriteByte(separator)
			separator = ','
			writeField(w, m, field)
		}
	}
	_ = w.WriteByte('}')
}

// writeField writes the name and the value of a field that is set.
func writeField(w *bufio.Writer, m protoreflect.Message, field protoreflect.FieldDescriptor) {
	value := m.Get(field)
	if field.Message() == nil || field.IsMap() {
		alone := m.New()
		alone.Set(field, value)
		text := encode(alone.Interface())
		_, _ = w.Write(text[1 : len(text)-1])
		return
	}
	_, _ = w.WriteString(`"` + field.TextName() + `":`)
	if !field.IsList() {
		writeLarge(w, value.Message())
		return
	}
	for i, separator := 0, byte('['); i < value.List().Len() && w.WriteByte(separator) == nil; i, separator = i+1, ',' {
		writeLarge(w, value.List().Get(i).Message())
	}
	_ = w.WriteByte(']')
}
