package schema

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"io"

	"github.com/grove-coordination/grove/sdk"
	"github.com/grove-coordination/grove/sdk/validators"
)

// Checker checks the data of writes. A create without data passes, so that clients can create parents.
type Checker struct {
	// For returns the schema for an operation, or nil if it has none.
	For func(op *sdk.WriteOp) *Schema
	// Parse returns a value as ParseJSON does. Its error is the reason of the refusal.
	Parse func(data []byte) (any, error)
	// Fuel limits the cost of one write.
	Fuel uint64
	// Ratchet spares the faults in what a set does not change. The operations must come with their old nodes.
	Ratchet bool
	// Count charges the steps for the value at hand where the schema's bound would take much of the fuel. Without it, only a
	// metered schema counts them.
	Count bool
}

// Judge returns the cost of a write, and a *sdk.Rejection if its data does not fit.
func (c *Checker) Judge(write *sdk.Write) (cost uint64, err error) {
	err = validators.Each(func(op *sdk.WriteOp) string {
		s := c.For(op)
		if s == nil || !validators.HasData(op) {
			return ""
		}
		value, err := c.Parse(op.Data)
		if err != nil {
			return op.Path + ": " + err.Error()
		}
		if c.Count {
			s = s.cheapest(value, c.Fuel-cost)
		}
		reason, spent := s.check(value, c.Fuel-cost)
		cost += spent
		if reason != "" && cost <= c.Fuel && c.Ratchet && op.Kind == sdk.OpSetData && op.Old != nil && len(op.Old.Data) > 0 {
			if old, err := c.Parse(op.Old.Data); err == nil {
				reason, spent = s.checkChange(old, value, reason, c.Fuel-cost)
				cost += spent
			}
		}
		if cost > c.Fuel {
			reason = tooCostly(c.Fuel)
		}
		if reason != "" {
			return op.Path + ": " + reason
		}
		return ""
	})(write)
	return cost, err
}

// form is the schema of the nodes that a pattern matches.
type form struct {
	glob   sdk.Glob
	schema *Schema
}

// ByPath returns the validator json-schema. Its settings are one schema for all paths, or a list of objects with the keys
// path and schema, of which the first matching one counts.
func ByPath(settings []byte) (validators.Validator, error) { return byPath(settings, false) }

// StrictByPath is ByPath with the schemas of [CompileStrict].
func StrictByPath(settings []byte) (validators.Validator, error) { return byPath(settings, true) }

func byPath(settings []byte, strict bool) (validators.Validator, error) {
	forms, err := parseForms(settings, strict)
	c := &Checker{Fuel: DefaultFuel, Parse: mustBeJSON, For: func(op *sdk.WriteOp) *Schema {
		for _, f := range forms {
			if sequential := op.Mode.Sequential(); sequential && f.glob.MatchNumbered(op.Path) || !sequential && f.glob.Match(op.Path) {
				return f.schema
			}
		}
		return nil
	}}
	return validators.Validator{Reads: "none", Judge: func(write *sdk.Write) error {
		_, err := c.Judge(write)
		return err
	}}, err
}

func mustBeJSON(data []byte) (any, error) {
	value, err := ParseJSON(data)
	if err != nil {
		return nil, fmt.Errorf("must be JSON: %w", err)
	}
	return value, nil
}

func parseForms(settings []byte, strict bool) (forms []form, err error) {
	if settings == nil {
		return nil, errors.New("this module needs a schema as settings")
	}
	if !bytes.HasPrefix(bytes.TrimSpace(settings), []byte("[")) {
		f, err := newForm("/**", settings, strict)
		return []form{f}, err
	}
	var list []struct {
		Path   string          `json:"path"`
		Schema json.RawMessage `json:"schema"`
	}
	decoder := json.NewDecoder(bytes.NewReader(settings))
	decoder.DisallowUnknownFields()
	err = decoder.Decode(&list)
	if _, wrong := errors.AsType[*json.UnmarshalTypeError](err); wrong {
		return nil, errors.New("each entry of the list must be an object with a text as path, and a schema")
	}
	if err != nil {
		return nil, err
	}
	if _, err := decoder.Token(); err != io.EOF {
		return nil, errors.New("there is text behind the list of schemas")
	}
	for i, entry := range list {
		f, err := newForm(entry.Path, entry.Schema, strict)
		if err != nil {
			return nil, fmt.Errorf("schema %d: %w", i+1, err)
		}
		forms = append(forms, f)
	}
	if len(forms) == 0 {
		return nil, errors.New("no schemas")
	}
	return forms, nil
}

func newForm(pattern string, text []byte, strict bool) (f form, err error) {
	if f.glob, err = sdk.ParseGlob(pattern); err == nil {
		f.schema, err = prepare(text, strict, nil)
	}
	return f, err
}
