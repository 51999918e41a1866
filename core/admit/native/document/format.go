package document

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"math"
	"strconv"
	"strings"
	"unicode/utf8"

	"github.com/grove-coordination/grove/sdk/validators/schema"
)

// Format holds the keys of a rule that say how its data is written.
type Format struct {
	Name        string // a name from the table formats; "" for JSON or YAML
	Descriptors []byte // for protobuf: a FileDescriptorSet
	MessageType string // for protobuf: the full name of a message in it
}

// parseFunc returns the value of a document. Its error names the format.
type parseFunc = func(data []byte) (any, error)

// formatSpec describes one format.
type formatSpec struct {
	name   string
	parser func(Format) (parseFunc, error)
	size   int // limit of a document, in bytes
}

// formats lists all formats. A new format needs a new feature level.
var formats = []formatSpec{
	{"", fixed(parseJSONOrYAML), maxSize},
	{"json", fixed(named("JSON", schema.ParseJSON)), maxSize},
	{"yaml", fixed(named("YAML", parseYAML)), maxSize},
	{"yaml-documents", fixed(named("YAML", parseYAMLDocuments)), maxSize},
	{"toml", fixed(named("TOML", parseTOML)), maxSmallSize},
	{"properties", fixed(named("Java properties", parseProperties)), maxSmallSize},
	{"protobuf", protobufParser, maxSmallSize},
}

func (f Format) spec() (formatSpec, error) {
	var names []string
	for _, spec := range formats {
		if spec.name == f.Name {
			return spec, nil
		}
		if spec.name != "" {
			names = append(names, spec.name)
		}
	}
	return formatSpec{}, fmt.Errorf("format: %.40q is not one of %v", f.Name, names)
}

// Check refuses an unknown format, and keys that it lacks or would ignore.
func (f Format) Check() error {
	_, err := f.spec()
	switch {
	case err != nil:
		return err
	case f.Name == "protobuf" && (len(f.Descriptors) == 0 || f.MessageType == ""):
		return errors.New("the format protobuf needs the keys descriptors and message_type (--descriptors, --message-type)")
	case f.Name != "protobuf" && (len(f.Descriptors) > 0 || f.MessageType != ""):
		return errors.New("the keys descriptors and message_type need the format protobuf")
	}
	return nil
}

// IsJSONOrYAML reports whether the data is one document of JSON or YAML. [Extend] can write only those.
func (f Format) IsJSONOrYAML() bool { return f.Name == "" || f.Name == "json" || f.Name == "yaml" }

// Parser returns the function that parses data of the format. Several goroutines may call it at once.
func (f Format) Parser() (func(data []byte) (any, error), error) {
	if err := f.Check(); err != nil {
		return nil, err
	}
	spec, _ := f.spec() // Check has found it
	parse, err := spec.parser(f)
	if err != nil {
		return nil, err
	}
	return func(data []byte) (any, error) {
		if len(data) > spec.size {
			return nil, tooLarge(spec.size)
		}
		return parse(data)
	}, nil
}

// fixed is for a format whose parser needs no other key of the rule.
func fixed(parse parseFunc) func(Format) (parseFunc, error) {
	return func(Format) (parseFunc, error) { return parse, nil }
}

func protobufParser(f Format) (parseFunc, error) {
	message, err := findMessage(f.Descriptors, f.MessageType)
	if err != nil {
		return nil, err
	}
	return named("a Protobuf message "+f.MessageType, message.parse), nil
}

// maxSmallSize replaces maxSize for the formats in which two bytes can make an object or a key.
const maxSmallSize = 2 << 20

// named returns a parser whose errors name the format.
func named(format string, parse parseFunc) parseFunc {
	return func(data []byte) (any, error) {
		value, err := parse(data)
		if err != nil {
			return nil, fmt.Errorf("must be %s: %w", format, err)
		}
		return value, nil
	}
}

func tooLarge(size int) error {
	return fmt.Errorf("must have at most %d MiB, or a rule cannot parse it", size>>20)
}

func withoutBOM(data []byte) []byte { return bytes.TrimPrefix(data, []byte("\uFEFF")) }

// errorAt adds the line of an offset to an error.
func errorAt(data []byte, offset int, err error) error {
	return fmt.Errorf("line %d: %w", 1+bytes.Count(data[:offset], []byte("\n")), err)
}

// checkUTF8 names the first line that is not UTF-8.
func checkUTF8(data []byte) error {
	if utf8.Valid(data) {
		return nil
	}
	offset := 0
	for line := range bytes.Lines(data) {
		if !utf8.Valid(line) {
			break
		}
		offset += len(line)
	}
	return errorAt(data, offset, errors.New("the data is not UTF-8"))
}

// fraction returns a floating-point number of 32 or 64 bits in a spelling that an expression takes as a double.
func fraction(number float64, bits int) (any, error) {
	if math.IsInf(number, 0) || math.IsNaN(number) {
		return nil, fmt.Errorf("a rule cannot check the number %v", number)
	}
	text := strconv.FormatFloat(number, 'g', -1, bits)
	if !strings.ContainsAny(text, ".e") {
		text += ".0"
	}
	return json.Number(text), nil
}
