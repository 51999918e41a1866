package document

import (
	"fmt"
	"strings"
	"testing"

	"google.golang.org/protobuf/encoding/prototext"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protodesc"
	"google.golang.org/protobuf/reflect/protoreflect"
	"google.golang.org/protobuf/types/descriptorpb"
	"google.golang.org/protobuf/types/known/structpb"
	"google.golang.org/protobuf/types/known/timestamppb"
)

const shopFile = `name: "shop.proto" package: "shop" syntax: "proto3"
dependency: ["google/protobuf/timestamp.proto", "google/protobuf/struct.proto"]
enum_type {name: "Mode" value {name: "SAFE" number: 0} value {name: "FAST" number: 1}}
message_type {name: "Service"
  field {name: "max_bytes" number: 1 type: TYPE_UINT64}
  field {name: "mode" number: 2 type: TYPE_ENUM type_name: "Mode"}
  field {name: "weights" number: 3 type: TYPE_FLOAT label: LABEL_REPEATED}
  field {name: "next" number: 4 type: TYPE_MESSAGE type_name: "Service"}
  field {name: "since" number: 5 type: TYPE_MESSAGE type_name: ".google.protobuf.Timestamp"}
  field {name: "extra" number: 6 type: TYPE_MESSAGE type_name: ".google.protobuf.Struct"}
  field {name: "key" number: 7 type: TYPE_BYTES oneof_index: 0} oneof_decl {name: "secret"}}`

// binary returns the wire form of a message in Protobuf's text format.
func binary(t testing.TB, m proto.Message, text string) []byte {
	t.Helper()
	if err := prototext.Unmarshal([]byte(text), m); err != nil {
		t.Fatal(err)
	}
	data, err := proto.Marshal(m)
	if err != nil {
		t.Fatal(err)
	}
	return data
}

func protobufFormat(t testing.TB, name, file string, imports ...protoreflect.FileDescriptor) Format {
	text := ""
	for _, imported := range imports {
		text += "file {" + prototext.Format(protodesc.ToFileDescriptorProto(imported)) + "}"
	}
	return Format{"protobuf", binary(t, new(descriptorpb.FileDescriptorSet), text+"file {"+file+"}"), name}
}

func shop(t testing.TB, name string) Format {
	return protobufFormat(t, name, shopFile, timestamppb.File_google_protobuf_timestamp_proto, structpb.File_google_protobuf_struct_proto)
}

func TestProtobuf(t *testing.T) {
	f := shop(t, "shop.Service")
	found, err := findMessage(f.Descriptors, f.MessageType)
	if err != nil {
		t.Fatal(err)
	}
	service := func(text string) string { return string(binary(t, found.message.New().Interface(), text)) }
	const zero = `"max_bytes":0,"mode":"SAFE","weights":[]}`
	expect(t, f, map[string]string{
		"": "{" + zero,
		service(`max_bytes: 18446744073709551615 mode: FAST weights: [0.1, 2]`):                                     `{"max_bytes":18446744073709551615,"mode":"FAST","weights":[0.1,2.0]}`,
		service(`key: "\xff" mode: 7 since {seconds: 60}`):                                                          `{"key":"/w==","max_bytes":0,"mode":7,"since":"1970-01-01T00:01:00Z","weights":[]}`,
		service(`extra {fields {key: "a" value {list_value {values {null_value: 0} values {bool_value: false}}}}}`): `{"extra":{"a":[null,false]},` + zero,

		service("weights: inf"): "cannot check the number +Inf",
		service(strings.Repeat("next {", 99) + strings.Repeat("}", 99)):   "100 levels",
		service(strings.Repeat("next {", 200) + strings.Repeat("}", 200)): "depth",

		"<html>":           "must be a Protobuf message shop.Service: cannot parse",
		"\x22\x02\x48\x01": "field 9 is unknown in shop.Service",
		"\x0a\x01a":        "field 1 is unknown in shop.Service, or has another type",
	})
}

func TestProto2(t *testing.T) {
	expect(t, protobufFormat(t, "M", `name: "m" extension {name: "e" number: 2 type: TYPE_SINT32 extendee: "M"}
		message_type {name: "M" extension_range {start: 2 end: 3} field {name: "a" number: 1 type: TYPE_STRING label: LABEL_REQUIRED}}`),
		map[string]string{"\x0a\x00\x10\x01": `{"[e]":-1,"a":""}`, "\x10\x01": "M.a not set", "\x0a\x01\xfc": "M.a is not UTF-8"})
}

func TestUnsetFieldsAreLimited(t *testing.T) {
	fields := `field {name: "all" number: 1 type: TYPE_MESSAGE type_name: "M" label: LABEL_REPEATED}`
	for i := 2; i < 300; i++ {
		fields += fmt.Sprintf(`field {name: "f%d" number: %[1]d type: TYPE_BOOL}`, i)
	}
	f := protobufFormat(t, "M", `name: "m" syntax: "proto3" message_type {name: "M" `+fields+"}")
	expect(t, f, map[string]string{strings.Repeat("\x0a\x00", 20): "unset fields make it too large"})
}

func TestMistakesInAFormat(t *testing.T) {
	for want, f := range map[string]Format{
		`"xml" is not one of`:        {Name: "xml"},
		"needs the keys":             shop(t, ""),
		"need the format protobuf":   {MessageType: "M"},
		"they have [shop.Service ":   shop(t, "Service"),
		`no message "shop.Mode"`:     shop(t, "shop.Mode"),
		"the flag --include_imports": protobufFormat(t, "shop.Service", shopFile),
		"the edition of":             protobufFormat(t, "M", `name: "cmd/protoc-gen-go/testdata/m" syntax: "editions"`),
		"no descriptor set":          {"protobuf", []byte(`syntax = "proto3";`), "M"},
		"more than 320 KiB":          {"protobuf", make([]byte, MaxDescriptors+1), "M"},
		"more than 1024 bytes":       protobufFormat(t, "M", `name: "m" message_type {name: "M"} package: "`+strings.Repeat("p", 1023)+`"`),
	} {
		if _, err := f.Parser(); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("got %v, want %s", err, want)
		}
	}
}

func FuzzProtobuf(f *testing.F) {
	parse, err := shop(f, "shop.Service").Parser()
	if err != nil {
		f.Fatal(err)
	}
	f.Add([]byte("\x08\x01\x22\x02\x10\x01\x2a\x00\x32\x02\x0a\x00"))
	f.Fuzz(func(t *testing.T, data []byte) {
		value, err := parse(data)
		if err != nil {
			return
		}
		if again, err := Parser("json")([]byte(toJSON(value))); err != nil || !same(value, again) {
			t.Errorf("%v is no value of JSON: %v", value, err)
		}
	})
}
