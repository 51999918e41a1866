package mismatch

import (
	"cmp"
	"fmt"
	"regexp"
	"strings"

	"google.golang.org/protobuf/reflect/protoreflect"
)

// value is a part of the data that a rule names. If the rule has misnamed the part, the value is the part that was meant.
type value struct {
	shape
	expr        string // selects the part in CEL
	parent, key string // the expression of its object, and its key there

	prefix, suffix string // the loops and guards that surround a condition about expr

	cause  string // why the rule's own name for the part is wrong; "" if it is right
	advice string // set if it is not clear which part was meant
}

var (
	identifier = regexp.MustCompile(`^[A-Za-z_]\w*$`)
	dotted     = regexp.MustCompile(`^[A-Za-z_][\w-]*(\.[A-Za-z_][\w-]*){1,16}$`)
)

// cost returns the steps for one check of the value. Long names, large messages and large enums take more.
func (v value) cost() int {
	steps := 1 + (len(v.prefix)+len(v.expr)+len(v.key))/256
	if v.message != nil {
		steps += v.message.Fields().Len() / 64
	}
	if v.enum != nil {
		steps += v.enum.Values().Len() / 64
	}
	return steps
}

// field returns the value under a key.
func (v value) field(key string) value {
	switch {
	case v.isProperty() && v.parent != "":
		v.cause, v.expr = "the format properties has no nested objects, only keys with dots", v.parent
		return v.child(v.key+"."+key, v.shape)
	case v.kind == "array":
		v.cause = v.describe()
		return v.each().field(key)
	case (v.message != nil || v.format == "toml" && v.kind == "object") && dotted.MatchString(key):
		v.cause = "the format " + v.format + " has nested objects in place of keys with dots"
		for part := range strings.SplitSeq(key, ".") {
			v = v.field(part)
		}
		return v
	case v.message != nil:
		return v.messageField(key)
	case v.encodes == "duration" && key == "seconds":
		return v.converted("duration(%s).getSeconds()")
	case v.encodes == "timestamp" && key == "seconds":
		return v.converted("int(timestamp(%s))")
	case v.kind == "" || v.kind == "object":
		return v.child(key, v.item())
	}
	v.cause = v.describe() + ", and has no fields"
	if key != "value" { // the field of a wrapper
		v.shape, v.advice = shape{}, "check "+v.expr+" itself"
	}
	return v
}

func (v value) converted(toNumber string) value {
	v.cause, v.expr, v.shape = v.describe(), fmt.Sprintf(toNumber, v.expr), shape{format: v.format, kind: "number"}
	return v
}

func (v value) child(key string, s shape) value {
	v.shape, v.parent, v.key = s, v.expr, key
	if identifier.MatchString(key) {
		v.expr += "." + key
	} else {
		v.expr += fmt.Sprintf("[%.200q]", key)
	}
	return v
}

func (v value) messageField(key string) value {
	fields := v.message.Fields()
	if field := fields.ByName(protoreflect.Name(key)); field != nil {
		return v.child(key, fieldShape(field))
	}
	// Extensions, and the escaped names in x-kubernetes-validations, are not among the fields.
	if strings.HasPrefix(key, "[") && v.message.ExtensionRanges().Len() > 0 || strings.Contains(key, "__") {
		return v.child(key, shape{})
	}
	v.cause = cmp.Or(v.cause, fmt.Sprintf("the message %s has no field %.60q", v.message.FullName(), key))
	if oneof := v.message.Oneofs().ByName(protoreflect.Name(key)); oneof != nil {
		fields = oneof.Fields()
	}
	names, folded := []string{}, fold(key)
	for i := range fields.Len() {
		field := fields.Get(i)
		name := string(field.Name())
		if field.JSONName() == key || fold(name) == folded {
			return v.child(name, fieldShape(field))
		}
		names = append(names, name)
	}
	v.advice = "use one of the fields " + strings.Join(names, ", ")
	return v.child(key, shape{})
}

// each returns the value for all items of a list, or all values of a map.
func (v value) each() value {
	name := fmt.Sprintf("x%d", len(v.suffix)+1)
	v.prefix, v.suffix = v.prefix+v.expr+".all("+name+", ", v.suffix+")"
	if v.kind == "object" {
		name = v.expr + "[" + name + "]"
	}
	v.shape, v.expr, v.parent, v.key = v.item(), name, "", ""
	return v
}

// isSet returns the condition that the data sets the value.
func (v value) isSet() string {
	if v.zero != "" {
		return v.expr + " != " + v.zero
	}
	return fmt.Sprintf("%.200q in %s", v.key, v.parent)
}

// byteCount returns the expression for the number of bytes that a string in base64 stands for.
func (v value) byteCount() string { return "size(" + v.expr + `.replace("=", "")) * 3 / 4` }

// bounded returns the condition that compares a value of another type with a number, or "".
func (v value) bounded(operator, number string, fraction bool) string {
	left := "int(" + v.expr + ")"
	switch {
	case v.enum != nil:
		return v.expr + " in " + v.enumNames(operator, number)
	case v.encodes == "duration":
		left, number = "duration("+v.expr+")", `duration("`+number+`s")`
	case v.encodes == "timestamp":
		left = v.field("seconds").expr
	case v.kind != "string" || v.encodes != "":
		return ""
	case strings.ContainsAny(number, ".eE"):
		left = "double(" + v.expr + ")"
	case fraction:
		left, number = "double("+v.expr+")", number+".0"
	}
	return left + " " + operator + " " + number
}
