package document

import (
	"encoding/base64"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"unicode/utf8"

	"google.golang.org/protobuf/encoding/protojson"
	"google.golang.org/protobuf/encoding/protowire"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"
	"google.golang.org/protobuf/types/dynamicpb"

	"github.com/grove-coordination/grove/sdk/validators/schema"
)

// messageType parses the binary form of one type of message.
type messageType struct {
	message protoreflect.MessageType
	types   *dynamicpb.Types // for extensions
}

// The messages of a document may leave this many fields unset. A message of two bytes can have any number of them.
const (
	minUnset     = 1000
	unsetPerByte = 50
	maxUnset     = 4_000_000
)

func (t *messageType) parse(data []byte) (_ any, err error) {
	defer func() {
		if recover() != nil { // the library panics at a map's second key of another type, and at a Timestamp with other fields
			err = errors.New("the data does not fit the descriptors")
		}
	}()
	m := t.message.New()
	err = proto.UnmarshalOptions{RecursionLimit: schema.MaxDepth, Resolver: t.types}.Unmarshal(data, m.Interface())
	if err != nil {
		return nil, protobufError(err)
	}
	c := messageConverter{room: min(minUnset+unsetPerByte*len(data), maxUnset)}
	return c.message(m, 0)
}

// messageConverter turns messages into values. Protobuf's own JSON has texts for integers of 64 bits, which a schema's
// maximum would ignore.
type messageConverter struct {
	room int // for unset fields
}

func (c *messageConverter) message(m protoreflect.Message, depth int) (_ any, err error) {
	if depth == schema.MaxDepth {
		return nil, schema.ErrTooDeep
	}
	if unknown := m.GetUnknown(); len(unknown) > 0 { // or most messages would pass as one of another type
		number, _, _ := protowire.ConsumeTag(unknown)
		return nil, fmt.Errorf("field %d is unknown in %s, or has another type there", number, m.Descriptor().FullName())
	}
	object, fields := map[string]any{}, m.Descriptor().Fields()
	for i := 0; err == nil && i < fields.Len(); i++ {
		field := fields.Get(i)
		set := m.Has(field)
		if !set {
			c.room--
		}
		if c.room < 0 {
			return nil, errors.New("its unset fields make it too large")
		}
		if set || !field.HasPresence() {
			object[string(field.Name())], err = c.field(field, m.Get(field), depth+1)
		}
	}
	for _, field := range extensions(m) {
		if err == nil {
			object[field.TextName()], err = c.field(field, m.Get(field), depth+1)
		}
	}
	if err != nil {
		return nil, err
	}
	return unwrap(m, object)
}

// extensions returns those that a message has set, in the order of their numbers.
func extensions(m protoreflect.Message) (fields []protoreflect.FieldDescriptor) {
	for field := range m.Range {
		if field.IsExtension() {
			fields = append(fields, field)
		}
	}
	slices.SortFunc(fields, func(a, b protoreflect.FieldDescriptor) int { return int(a.Number() - b.Number()) })
	return fields
}

func (c *messageConverter) field(field protoreflect.FieldDescriptor, value protoreflect.Value, depth int) (_ any, err error) {
	switch {
	case !field.IsList() && !field.IsMap():
		return c.single(field, value, depth)
	case depth == schema.MaxDepth:
		return nil, schema.ErrTooDeep
	case field.IsList():
		list := make([]any, value.List().Len())
		for i := 0; err == nil && i < len(list); i++ {
			list[i], err = c.single(field, value.List().Get(i), depth+1)
		}
		return list, err
	}
	return c.entries(field, value.Map(), depth+1)
}

// entries converts a map in the order of its keys, so that the same data always gets the same error.
func (c *messageConverter) entries(field protoreflect.FieldDescriptor, m protoreflect.Map, depth int) (_ any, err error) {
	items := make(map[string]protoreflect.Value, m.Len())
	for key, item := range m.Range {
		items[key.String()] = item
	}
	object := make(map[string]any, len(items))
	for _, key := range slices.Sorted(maps.Keys(items)) {
		if !utf8.ValidString(key) {
			return nil, fmt.Errorf("the field %s is not UTF-8", field.MapKey().FullName())
		}
		object[key], err = c.single(field.MapValue(), items[key], depth)
		if err != nil {
			return nil, err
		}
	}
	return object, nil
}

// single converts a value that is neither a list nor a map.
func (c *messageConverter) single(field protoreflect.FieldDescriptor, value protoreflect.Value, depth int) (any, error) {
	switch field.Kind() {
	case protoreflect.MessageKind, protoreflect.GroupKind:
		return c.message(value.Message(), depth)
	case protoreflect.BoolKind:
		return value.Bool(), nil
	case protoreflect.StringKind:
		if !utf8.ValidString(value.String()) { // the library allows that in proto2
			return nil, fmt.Errorf("the field %s is not UTF-8", field.FullName())
		}
		return value.String(), nil
	case protoreflect.BytesKind:
		return base64.StdEncoding.EncodeToString(value.Bytes()), nil
	case protoreflect.FloatKind:
		return fraction(value.Float(), 32)
	case protoreflect.DoubleKind:
		return fraction(value.Float(), 64)
	case protoreflect.EnumKind:
		if known := field.Enum().Values().ByNumber(value.Enum()); known != nil {
			return string(known.Name()), nil
		}
		return json.Number(strconv.Itoa(int(value.Enum()))), nil
	}
	return json.Number(value.String()), nil
}

// unwrap returns the value for which a well-known type stands. For any other message it returns the object of its fields.
func unwrap(m protoreflect.Message, object map[string]any) (any, error) {
	if m.Descriptor().FullName().Parent() != "google.protobuf" {
		return object, nil
	}
	switch m.Descriptor().Name() {
	case "Timestamp", "Duration":
		text, err := protojson.Marshal(m.Interface())
		if err != nil {
			return nil, protobufError(err)
		}
		return schema.ParseJSON(text)
	case "Struct", "ListValue", "Value", "BoolValue", "StringValue", "BytesValue",
		"Int32Value", "Int64Value", "UInt32Value", "UInt64Value", "FloatValue", "DoubleValue":
		for name, only := range object {
			if len(object) == 1 && name != "null_value" {
				return only, nil
			}
		}
		return nil, nil
	}
	return object, nil
}
