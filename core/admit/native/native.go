// Package native runs the rules that need no WebAssembly module: a JSON Schema, an expression in CEL, or a built-in
// validator.
//
// These validators never fail. They refuse a write that they cannot check, because its data cannot be parsed or it costs too
// much. So no client can make on_error accept a write.
package native

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync"
	"unicode"

	"github.com/grove-coordination/grove/core/admit/native/document"
	"github.com/grove-coordination/grove/core/admit/native/expression"
	"github.com/grove-coordination/grove/sdk"
	"github.com/grove-coordination/grove/sdk/validators"
	"github.com/grove-coordination/grove/sdk/validators/schema"
)

const (
	maxFuel   = expression.MaxFuel // that a rule may ask for
	maxReason = 512                // bytes
)

var builtins = map[string]func(settings []byte) (validators.Validator, error){
	"immutable": validators.Immutable, "json-schema": schema.ByPath, "monotonic": validators.Monotonic, "naming": validators.Naming,
	"owner": validators.Owner, "references": validators.References, "size": validators.Size, "typed": validators.Typed,
}

// strictBuiltins replace those of the same name in a rule with the key strict.
var strictBuiltins = map[string]func(settings []byte) (validators.Validator, error){
	"json-schema": schema.StrictByPath, "typed": validators.StrictTyped,
	"references": withLeases(validators.References), "size": withLeases(validators.Size),
}

// Rule holds the keys of a rule that describe its validator. One of Builtin, Schema and CEL is set.
type Rule struct {
	Name     string
	Builtin  string
	Settings []byte // of Builtin; nil for none
	Schema   []byte
	CEL      string
	Message  string             // of CEL
	Checks   []expression.Check // instead of CEL, or beside Schema
	Params   bool               // the operations come with parameters
	Format   string             // of the data: see document.Format
	Fuel     uint64             // 0: the default
	Count    bool               // see schema.Checker
	Ratchet  bool               // spare the faults in what a set does not change
	Strict   bool               // see strictBuiltins and schema.CompileStrict
	Objects  bool               // see expression.Config

	Descriptors []byte // of the format protobuf
	MessageType string
	Globs       []sdk.Glob // the nodes that have the format
	Excluded    []sdk.Glob // the exceptions to Globs

	parse func(data []byte) (any, error) // Load sets it
	crd   map[string]any                 // the schema, if it is from a CustomResourceDefinition
}

// validator implements sdk.Validator.
type validator struct {
	name  string
	reads string
	judge judgeFunc

	judgesWith []func(parseFunc) judgeFunc // the parts of judge that can refuse, for any parser
	memory     uint64                      // see Memory
	schema     *schema.Schema              // nil for none

	format document.Format
	parse  parseFunc // the format's own; nil: the validator compares no readers

	level7 func() (sdk.Validator, error) // for a schema from a CRD: see Rule.AtLevel7

	oldToWarn, paramsToWarn bool // only checks that warn need these nodes
}

// Load returns the validator of a rule. The error is one line that names the mistake and its place.
func Load(r Rule) (sdk.Validator, error) {
	if r.Fuel > maxFuel {
		return nil, fmt.Errorf("fuel: %d is more than the limit of %d", r.Fuel, maxFuel)
	}
	parse, err := r.format().Parser()
	if err != nil {
		return nil, err
	}
	r.parse = parse
	switch {
	case r.Schema != nil:
		s, err := r.compileSchema()
		if err != nil {
			return nil, fmt.Errorf("schema: %w", err)
		}
		c := &schema.Checker{For: func(*sdk.WriteOp) *schema.Schema { return s }, Fuel: cmp.Or(r.Fuel, schema.DefaultFuel)}
		c.Count = r.Count
		reads := "none"
		if c.Ratchet = r.Ratchet; c.Ratchet {
			reads = "old"
		}
		judgeWith := func(parse parseFunc) judgeFunc {
			checker := *c
			checker.Parse = r.forSchema(parse)
			return func(write *sdk.Write) (uint64, error) {
				fuel, err := checker.Judge(write)
				expression.TellFuel(write, fuel, c.Fuel)
				return fuel, err
			}
		}
		v := &validator{name: r.Name, reads: reads, judge: judgeWith(parse), schema: s, memory: uint64(Memory(r))}
		v.judgesWith = append(v.judgesWith, judgeWith)
		if r.crd != nil {
			v.level7 = sync.OnceValues(func() (sdk.Validator, error) { return Load(r.AtLevel7()) })
		}
		return withExpressions(v, r)
	case r.CEL != "" || len(r.Checks) > 0:
		e, err := expression.Compile(r.expressions())
		if err != nil {
			return nil, fmt.Errorf("cel: %w", err)
		}
		v := &validator{name: r.Name, reads: e.Reads(), judge: e.Judge, memory: uint64(Memory(r))}
		v.oldToWarn, v.paramsToWarn = e.ReadsOnlyToWarn()
		v.judgesWith = append(v.judgesWith, e.JudgeWith)
		v.compareReaders(&r)
		return v, nil
	}
	build := builtins[r.Builtin]
	if r.Strict && strictBuiltins[r.Builtin] != nil {
		build = strictBuiltins[r.Builtin]
	}
	if build == nil {
		return nil, fmt.Errorf("builtin: %.40q is none of %s", r.Builtin, strings.Join(slices.Sorted(maps.Keys(builtins)), ", "))
	}
	v, err := build(r.Settings)
	if err != nil {
		return nil, fmt.Errorf("settings of %s: %w", r.Builtin, err)
	}
	judge := func(write *sdk.Write) (uint64, error) { return 0, v.Judge(write) }
	return &validator{name: r.Name, reads: v.Reads, judge: judge, memory: uint64(Memory(r))}, nil
}

// Name implements sdk.Validator.
func (v *validator) Name() string { return v.name }

// Reads returns what the validator must see besides the write: none, old or tree.
func (v *validator) Reads() string { return v.reads }

// ReadsOnlyToWarn reports whether only checks that warn need the old nodes, and whether only they need the parameters.
func (v *validator) ReadsOnlyToWarn() (old, params bool) { return v.oldToWarn, v.paramsToWarn }

// Instances returns no instance of a module, and the estimated memory of the validator.
func (v *validator) Instances() (count int, bytes uint64) { return 0, v.memory }

// Validate implements sdk.Validator.
func (v *validator) Validate(ctx context.Context, write sdk.Write) error {
	_, err := v.Measure(ctx, write)
	return err
}

// Measure is Validate that also returns the fuel that the write has used.
func (v *validator) Measure(ctx context.Context, write sdk.Write) (fuel uint64, err error) {
	defer func() {
		if p := recover(); p != nil { // a library's fault on a client's data must neither end the server nor accept the write
			err = &sdk.Rejection{Code: sdk.CodeBadArguments, Reason: fmt.Sprint("the rule cannot check this write: ", p)}
		}
		if rejection, ok := errors.AsType[*sdk.Rejection](err); ok {
			rejection.Reason = shortLine(rejection.Reason)
		}
	}()
	if v.parse == nil || write.Filling {
		return v.judge(&write)
	}
	if rule, ok := write.Listener.(interface{ ReadsAsLevel7() bool }); ok && v.level7 != nil && rule.ReadsAsLevel7() {
		earlier, err := v.level7()
		if err != nil {
			return 0, err
		}
		return earlier.(*validator).Measure(ctx, write)
	}
	c := comparison{validator: v, write: &write}
	err = c.compare(ctx)
	return c.fuel, err
}

// shortLine returns a copy of the beginning of a reason, as valid UTF-8 without control characters.
func shortLine(reason string) string {
	return strings.Clone(strings.Map(func(r rune) rune {
		if unicode.IsControl(r) {
			return ' '
		}
		return r
	}, strings.ToValidUTF8(reason[:min(len(reason), maxReason)], "")))
}
