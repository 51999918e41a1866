package document

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"math"
	"slices"
	"strconv"
	"strings"
	"unicode/utf8"
)

// Format holds the keys of a rule that say how its data is written.
type Format struct {
	Name        string // one of formatNames, or "" for JSON or YAML
	Descriptors []byte // for protobuf: a FileDescriptorSet
	MessageType string // for protobuf: the full name of a message in it
}

var formatNames = []string{"json", "yaml", "yaml-documents", "toml", "properties", "protobuf"}

// Check refuses an unknown format, and keys that it lacks or would ignore.
func (f Format) Check() error {
	switch {
	case f.Name != "" && !slices.Contains(formatNames, f.Name):
		return fmt.Errorf("format: %.40q is not one of %v", f.Name, formatNames)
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
	switch f.Name {
	case "yaml-documents":
		return limited("YAML", maxSize, parseYAMLDocuments), nil
	case "toml":
		return limited("TOML", maxSmallSize, parseTOML), nil
	case "properties":
		return limited("Java properties", maxSmallSize, parseProperties), nil
	case "protobuf":
		message, err := findMessage(f.Descriptors, f.MessageType)
		if err != nil {
			return nil, err
		}
		return limited("a Protobuf message "+f.MessageType, maxSmallSize, message.parse), nil
	}
	return Parser(f.Name), nil
}

// maxSmallSize replaces maxSize for the formats in which two bytes can make an object or a key.
const maxSmallSize = 2 << 20

// limited returns a parser that refuses more than size bytes, and whose errors name the format.
func limited(format string, size int, parse func([]byte) (any, error)) func([]byte) (any, error) {
	return func(data []byte) (any, error) {
		if len(data) > size {
			return nil, tooLarge(size)
		}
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
