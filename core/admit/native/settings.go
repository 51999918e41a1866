package native

import (
	"errors"
	"fmt"
	"strings"
	"unicode"

	"github.com/grove-coordination/grove/sdk/validators/schema"
)

// maxSettingsSchemaMemory limits a compiled settings schema. It is dropped after the check, so no other limit counts it.
const maxSettingsSchemaMemory = 8 << 20

// SettingsSchema is the compiled schema that a module declares for its settings.
type SettingsSchema struct {
	compiled *schema.Schema
	isText   bool // the settings are any text, and not JSON
}

// CompileSettingsSchema compiles the schema of a module's settings, within the limits of a rule's schema.
func CompileSettingsSchema(text string) (*SettingsSchema, error) {
	s := new(SettingsSchema)
	err := CheckNew(Rule{Schema: []byte(text)})
	if err == nil && Memory(Rule{Schema: []byte(text)}) > maxSettingsSchemaMemory {
		err = fmt.Errorf("it would take more than %d MiB of memory", maxSettingsSchemaMemory>>20)
	}
	if err == nil {
		s.compiled, err = schema.Compile([]byte(text))
	}
	if err != nil {
		return nil, errors.New("the module declares a wrong settings schema: " + printable(strings.TrimPrefix(err.Error(), "schema: ")))
	}
	value, _ := schema.ParseJSON([]byte(text)) // Compile has parsed it
	root, _ := value.(map[string]any)
	s.isText = root["type"] == "string"
	return s, nil
}

// Check returns an error if settings do not fit the schema. Missing settings count as an empty object, or as an empty text.
func (s *SettingsSchema) Check(settings []byte) (err error) {
	var value any = map[string]any{}
	switch {
	case s.isText:
		value = string(settings)
	case settings != nil:
		value, err = schema.ParseJSON(settings)
		if err != nil {
			return fmt.Errorf("settings: the module needs JSON: %s", printable(err.Error()))
		}
	}
	if s.compiled.Cost(value) > schema.DefaultFuel {
		return fmt.Errorf("settings: checking them with the module's schema would take more than %d fuel", schema.DefaultFuel)
	}
	switch reason := printable(s.compiled.Check(value)); {
	case reason == "":
		return nil
	case settings == nil:
		return fmt.Errorf("the module needs settings (%s): name their file with --settings, or with the key settings", reason)
	default:
		return fmt.Errorf("settings: they do not fit the module's schema: %s", reason)
	}
}

// printable returns the beginning of a reason that quotes a module's schema, with spaces for the unprintable characters.
func printable(reason string) string {
	return strings.Map(func(r rune) rune {
		if !unicode.IsGraphic(r) {
			return ' '
		}
		return r
	}, shortLine(reason))
}
