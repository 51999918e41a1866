package mismatch

import (
	"fmt"
	"strconv"
	"strings"

	"google.golang.org/protobuf/reflect/protoreflect"

	"github.com/grove-coordination/grove/core/admit/native/document"
)

// shape holds what a format says about one part of the data. The zero shape stands for a value that is not part of the data.
type shape struct {
	format  string
	kind    string // a type of JSON Schema, with number for integers; "" for any type
	encodes string // what a Protobuf string stands for: bytes, timestamp or duration

	message protoreflect.MessageDescriptor
	enum    protoreflect.EnumDescriptor
	items   protoreflect.FieldDescriptor // of a repeated field, or the values of a map
	zero    string                       // in JSON and CEL, what an unset field without presence reads as; "" for other values
}

func rootOf(format document.Format) shape {
	switch format.Name {
	case "properties", "toml":
		return shape{format: format.Name, kind: "object"}
	case "yaml-documents":
		return shape{format: format.Name, kind: "array"}
	case "protobuf":
		message, err := format.Message()
		if err != nil {
			return shape{}
		}
		return messageShape(message)
	}
	return shape{format: "json"} // YAML has the same types
}

func messageShape(message protoreflect.MessageDescriptor) shape {
	if message.FullName().Parent() == "google.protobuf" {
		switch name := string(message.Name()); name {
		case "Timestamp", "Duration":
			return shape{format: "protobuf", kind: "string", encodes: strings.ToLower(name)}
		case "Struct":
			return shape{format: "protobuf", kind: "object"}
		case "ListValue":
			return shape{format: "protobuf", kind: "array"}
		case "Value":
			return shape{format: "protobuf"}
		case "BoolValue", "StringValue", "BytesValue", "Int32Value", "Int64Value", "UInt32Value", "UInt64Value", "FloatValue", "DoubleValue":
			if fields := message.Fields(); fields.Len() == 1 && fields.Get(0).Message() == nil {
				return singleShape(fields.Get(0))
			}
		}
	}
	return shape{format: "protobuf", kind: "object", message: message}
}

// singleShape returns the shape of one value of a field, even if the field is repeated.
func singleShape(field protoreflect.FieldDescriptor) shape {
	s := shape{format: "protobuf", kind: "string", enum: field.Enum()}
	switch field.Kind() {
	case protoreflect.MessageKind, protoreflect.GroupKind:
		return messageShape(field.Message())
	case protoreflect.StringKind, protoreflect.EnumKind:
	case protoreflect.BytesKind:
		s.encodes = "bytes"
	case protoreflect.BoolKind:
		s.kind = "boolean"
	default:
		s.kind = "number"
	}
	return s
}

var zeros = map[string]string{"string": `""`, "number": "0", "boolean": "false", "array": "[]", "object": "{}"}

func fieldShape(field protoreflect.FieldDescriptor) shape {
	s := singleShape(field)
	if field.IsMap() {
		s = shape{format: "protobuf", kind: "object", items: field.MapValue()}
	} else if field.IsList() {
		s = shape{format: "protobuf", kind: "array", items: field}
	}
	switch {
	case field.HasPresence():
	case s.enum != nil:
		s.zero = strconv.Quote(string(s.enum.Values().Get(0).Name()))
	default:
		s.zero = zeros[s.kind]
	}
	return s
}

// item returns the shape of the items of a list, or of the values of a map.
func (s shape) item() shape {
	switch {
	case s.items != nil:
		return singleShape(s.items)
	case s.format == "properties":
		return shape{format: s.format, kind: "string"}
	}
	return shape{format: s.format}
}

func (s shape) isProperty() bool { return s.format == "properties" && s.kind == "string" }

// describe says what a rule sees in a value of this shape.
func (s shape) describe() string {
	switch {
	case s.isProperty():
		return "every value of the format properties is a string"
	case s.enum != nil:
		return fmt.Sprintf("a value of the enum %s is its name", s.enum.FullName())
	case s.encodes == "bytes":
		return "Protobuf bytes are a string in base64"
	case s.encodes != "":
		return "a Protobuf " + s.encodes + " is a string"
	case s.kind == "":
		return "dates, durations and bytes in the data are strings"
	case s.format == "protobuf":
		return "this Protobuf value has the type " + s.kind
	case s.format == "yaml-documents":
		return "data of the format yaml-documents is a list of documents"
	}
	return "data of the format " + s.format + " is an object"
}

func (s shape) neverMissing(name string) string {
	return fmt.Sprintf("%s is never missing, because Protobuf reads the unset field as %s", name, s.zero)
}

// enumNames returns the list of the names whose numbers satisfy a comparison. Without an operator, it returns all names.
func (s shape) enumNames(operator, bound string) string {
	limit, _ := strconv.ParseFloat(bound, 64) // the callers pass a number with an operator
	var names []string
	for i := range s.enum.Values().Len() {
		each := s.enum.Values().Get(i)
		if operator == "" || holds(float64(each.Number()), operator, limit) {
			names = append(names, strconv.Quote(string(each.Name())))
		}
	}
	return "[" + strings.Join(names, ", ") + "]"
}

// holds evaluates one of the operators <, <=, > and >=.
func holds(a float64, operator string, b float64) bool {
	return a < b && operator[0] == '<' || a > b && operator[0] == '>' || a == b && strings.HasSuffix(operator, "=")
}
