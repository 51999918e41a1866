package wasm

import (
	"encoding/json"
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strings"
	"unicode"
	"unicode/utf8"

	"github.com/grove-coordination/grove/sdk"
	"github.com/grove-coordination/grove/sdk/shared/abi"
)

// The limits of a declaration, in bytes.
const (
	maxDescription    = 1 << 10
	maxSettingsSchema = 64 << 10
	maxDeclaration    = 128 << 10 // with the fields of later versions
)

// declaredWord matches a name or a version.
var declaredWord = regexp.MustCompile(`^[A-Za-z0-9][A-Za-z0-9._+/-]{0,63}$`)

// Declaration returns what the module says about itself, or nil. The caller must not change it. Its texts have only
// printable characters, and its settings schema is JSON that has not been compiled.
func (v *Validator) Declaration() *sdk.Declaration { return v.declared.Load() }

// startError reports a module that has not started.
type startError struct {
	error
	declared *sdk.Declaration
}

// Declaration returns what the module has said about itself, or nil. Its schema may explain what is wrong with the settings.
func (e startError) Declaration() *sdk.Declaration { return e.declared }

// Unwrap returns the cause.
func (e startError) Unwrap() error { return e.error }

// declare asks the module for its declaration. Every instance is asked, so that all begin in the same state.
func (in *instance) declare(v *Validator) error {
	f := in.module.ExportedFunction(abi.ExportDeclare)
	if f == nil {
		return nil
	}
	place, err := in.call(f, startFuel)
	if err != nil {
		return fmt.Errorf("%s: %w", abi.ExportDeclare, err)
	}
	if place == 0 || v.declared.Load() != nil {
		return nil
	}
	address, size := abi.Unplace(place)
	if size > maxDeclaration {
		return fmt.Errorf("declaration: it has %d bytes, and at most %d are allowed", size, maxDeclaration)
	}
	record, ok := in.memory.Read(address, size)
	if !ok {
		return outside(abi.ExportDeclare)
	}
	d, err := abi.DecodeDeclaration(record)
	if err == nil {
		err = checkDeclaration(d)
	}
	if err != nil {
		return fmt.Errorf("declaration: %w", err)
	}
	v.declared.Store(d)
	return nil
}

// checkDeclaration refuses wrong values, and text that could control a terminal or disguise other text.
func checkDeclaration(d *sdk.Declaration) error {
	const word = "1 to 64 letters, digits and characters of ._+/-, and begin with a letter or a digit"
	switch {
	case !declaredWord.MatchString(d.Name):
		return fmt.Errorf("the name %.70q must have %s", d.Name, word)
	case !declaredWord.MatchString(d.Version):
		return fmt.Errorf("the version %.70q must have %s", d.Version, word)
	case len(d.Description) > maxDescription:
		return fmt.Errorf("the description has %d bytes, and at most %d are allowed", len(d.Description), maxDescription)
	case !isPrintable(d.Description, ""):
		return errors.New("the description must be one line of printable UTF-8")
	case !slices.Contains([]string{"none", "old", "tree"}, d.Reads):
		return fmt.Errorf("reads must be none, old or tree, and is %.20q", d.Reads)
	case len(d.SettingsSchema) > maxSettingsSchema:
		return fmt.Errorf("the settings schema has %d bytes, and at most %d are allowed", len(d.SettingsSchema), maxSettingsSchema)
	case !isPrintable(d.SettingsSchema, "\t\r\n"):
		return errors.New(`the settings schema must be printable UTF-8: write other characters as \uXXXX`)
	case d.SettingsSchema != "" && !json.Valid([]byte(d.SettingsSchema)):
		return fmt.Errorf("the settings schema is not JSON: %w", json.Unmarshal([]byte(d.SettingsSchema), new(any)))
	}
	for i, kind := range d.Kinds {
		if !slices.Contains([]string{"create", "set", "delete", "acl"}, kind) {
			return fmt.Errorf("the kind %.20q is none of create, set, delete and acl", kind)
		}
		if slices.Contains(d.Kinds[:i], kind) {
			return fmt.Errorf("it has the kind %s twice", kind)
		}
	}
	return nil
}

// isPrintable reports whether a text is UTF-8 that has only printable characters and the allowed ones.
func isPrintable(text, allowed string) bool {
	return utf8.ValidString(text) &&
		!strings.ContainsFunc(text, func(r rune) bool { return !unicode.IsGraphic(r) && !strings.ContainsRune(allowed, r) })
}
