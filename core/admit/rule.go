package admit

import (
	"bytes"
	"cmp"
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
	"reflect"
	"slices"
	"strings"

	"github.com/grove-coordination/grove/core/admit/native/document"
	"github.com/grove-coordination/grove/core/state/fsm"
	"github.com/grove-coordination/grove/core/state/tree"
	"github.com/grove-coordination/grove/sdk"
)

// Where rules and modules stand in the tree.
const (
	Root       = sdk.GroveRoot
	RulesRoot  = fsm.RulesRoot
	ModuleRoot = fsm.ModuleRoot
)

// Mode says what a rule's verdict does.
type Mode string

// The modes.
const (
	Enforce Mode = "enforce" // a refusal refuses the write
	Warn    Mode = "warn"    // a refusal becomes a warning, the write goes on
	Audit   Mode = "audit"   // a refusal is recorded, the write goes on
	Off     Mode = "off"     // the module does not run
)

// Reads says what a module sees.
type Reads string

// What there is to see.
const (
	ReadsNone Reads = "none" // the write alone
	ReadsOld  Reads = "old"  // and the nodes that it writes, as they are before
	ReadsTree Reads = "tree" // and whatever node it asks for
)

// Rule is the content of a rule node.
type Rule struct {
	Name     string          `json:"-"`
	Module   string          `json:"module,omitempty"`   // SHA-256 of the module, hexadecimal
	Paths    []string        `json:"paths"`              // globs; a write is judged when it touches one of them
	Kinds    []string        `json:"kinds,omitempty"`    // create, set, delete, acl; none: all of them
	Mode     Mode            `json:"mode,omitempty"`     // default enforce
	OnError  string          `json:"on_error,omitempty"` // deny (default) or allow, when the module itself fails
	Reads    Reads           `json:"reads,omitempty"`    // what the module sees beside the write; see readsOfModule
	Fuel     uint64          `json:"fuel,omitempty"`     // of one call, 0 for the default
	Memory   uint64          `json:"memory,omitempty"`   // bytes of one instance, 0 for the default
	Super    Super           `json:"super,omitempty"`    // judge (default) or bypass, when the super identity writes
	Order    int             `json:"order,omitempty"`    // rules run in ascending order, then by name
	Previous string          `json:"previous,omitempty"` // the module before this one, for whoever wants to go back
	Settings json.RawMessage `json:"settings,omitempty"` // handed to the module: a string as its text, else as JSON

	// A rule can have one of Builtin, Schema and CEL instead of a module.
	Builtin string          `json:"builtin,omitempty"` // the name of a validator in the server; it takes Settings
	Schema  json.RawMessage `json:"schema,omitempty"`  // a JSON Schema for the data
	CEL     string          `json:"cel,omitempty"`     // an expression that must be true
	Message string          `json:"message,omitempty"` // the reason when the expression is false
	Format  string          `json:"format,omitempty"`  // of the data, for Schema and CEL: see document.Format
	Before  json.RawMessage `json:"before,omitempty"`  // the rule before this one, for a rollback

	Defaults bool `json:"defaults,omitempty"` // the schema or the module fills in missing fields

	// A rule can have several expressions, instead of CEL or beside Schema, and parameters.
	Checks []Check `json:"checks,omitempty"`
	Params string  `json:"params,omitempty"` // the path of a node; {1}, {2} stand for the components of the written path

	Ratchet bool `json:"ratchet,omitempty"` // spare the faults in what a set does not change
	Strict  bool `json:"strict,omitempty"`  // the commands set it where it matters; see [Rule.Weaknesses]

	// The format protobuf needs these two.
	Descriptors []byte `json:"descriptors,omitempty"`  // a FileDescriptorSet
	MessageType string `json:"message_type,omitempty"` // the full name of a message in it

	Edition int `json:"edition,omitempty"` // see [NewestEdition]; 0 means 1

	Exclude []string `json:"exclude,omitempty"` // globs of the nodes that the rule skips

	// The raise to feature level 8 adds this key to the stored rules whose verdicts would change. Authors do not write it.
	Level7Reads bool `json:"level7_reads,omitempty"`

	// From feature level 9 on, the commands add this key if the author gives a module no reads. See [Rule.HasOldDefaultReads].
	ReadsChosen bool `json:"reads_chosen,omitempty"`

	globs    []sdk.Glob
	excluded exclusions
	inForce  *loading // the validator of a rule in force, whose module can declare its kinds

	space, within string     // the name and the path of the space to which the rule belongs, or ""
	skips         spacePaths // in which it judges nothing
	logins        string     // of its author, unless that is an operator or the rule belongs to a space
}

// maxPatterns is how many patterns a rule may have: every write is compared with them.
const maxPatterns = 32

// kindNames has a rule's word for each kind of change.
var kindNames = [...]string{sdk.Created: "create", sdk.Changed: "set", sdk.Deleted: "delete", sdk.ACLChanged: "acl"}

// ParseRule reads the content of rule node name. An unknown key or a bad value is an error that names it.
func ParseRule(name string, data []byte) (*Rule, error) {
	r := &Rule{Name: name, Mode: Enforce, OnError: "deny", Reads: ReadsNone, Super: SuperJudged}
	decoder := json.NewDecoder(bytes.NewReader(data))
	decoder.DisallowUnknownFields()
	if err := decoder.Decode(r); err != nil {
		return nil, fmt.Errorf("rule %s: %w", name, withoutGoTypes(err))
	}
	if decoder.More() {
		return nil, fmt.Errorf("rule %s: more than one JSON value", name)
	}
	if err := r.check(); err != nil {
		return nil, fmt.Errorf("rule %s: %w", name, err)
	}
	var given struct{ Reads Reads }
	if r.Module != "" && json.NewDecoder(bytes.NewReader(data)).Decode(&given) == nil {
		r.Reads = given.Reads // without the key, the module decides
	}
	return r, nil
}

// salvage makes of a node that is no rule one that can only refuse, if its paths can be read.
func salvage(name string, data []byte) *Rule {
	r := &Rule{Name: name, Mode: Enforce, OnError: "deny"}
	var known struct {
		Paths   []string `json:"paths"`
		Exclude []string `json:"exclude"`
	}
	_ = json.Unmarshal(data, &known) // what could be read is what counts
	for _, text := range known.Paths {
		if glob, err := sdk.ParseGlob(text); err == nil {
			r.Paths, r.globs = append(r.Paths, text), append(r.globs, glob)
		}
	}
	if len(r.globs) == 0 {
		return nil
	}
	if excluded, err := parseExclusions(known.Exclude); err == nil {
		r.Exclude, r.excluded = known.Exclude, excluded
	}
	return r
}

func (r *Rule) check() error {
	if err := cmp.Or(r.checkKind(), r.checkFormat(), r.checkExpressions(), r.checkEdition()); err != nil {
		return err
	}
	if len(r.Paths) == 0 || len(r.Paths) > maxPatterns {
		return fmt.Errorf("paths: a rule must have 1 to %d patterns", maxPatterns)
	}
	for _, text := range r.Paths {
		glob, err := sdk.ParseGlob(text)
		if err != nil {
			return fmt.Errorf("paths: %w", err)
		}
		r.globs = append(r.globs, glob)
	}
	excluded, err := parseExclusions(r.Exclude)
	if err != nil {
		return err
	}
	r.excluded = excluded
	for _, kind := range r.Kinds {
		if err := oneOf("kinds", kind, "create", "set", "delete", "acl"); err != nil {
			return err
		}
	}
	return errors.Join(
		oneOf("mode", string(r.Mode), string(Enforce), string(Warn), string(Audit), string(Off)),
		oneOf("on_error", r.OnError, "deny", "allow"),
		oneOf("reads", string(r.Reads), string(ReadsNone), string(ReadsOld), string(ReadsTree)),
		oneOf("super", string(r.Super), string(SuperJudged), string(SuperPasses)),
	)
}

// Kind returns the key that says what judges the writes: module, builtin, schema or cel.
func (r *Rule) Kind() string {
	switch {
	case r.Builtin != "":
		return "builtin"
	case r.Schema != nil:
		return "schema"
	case r.CEL != "" || len(r.Checks) > 0:
		return "cel"
	}
	return "module"
}

// checkKind refuses a rule without a validator or with two, and keys that its kind would ignore.
func (r *Rule) checkKind() error {
	kind := r.Kind()
	for _, key := range []struct {
		name  string
		given bool
		kinds []string
	}{
		{"module", r.Module != "", []string{"module"}},
		{"schema", r.Schema != nil, []string{"schema"}},
		{"cel", r.CEL != "", []string{"cel"}},
		{"message", r.Message != "", []string{"cel"}},
		{"checks", len(r.Checks) > 0, []string{"schema", "cel"}},
		{"params", r.Params != "", []string{"module", "schema", "cel"}},
		{"format", r.Format != "", []string{"schema", "cel"}},
		{"settings", r.settings() != nil, []string{"module", "builtin"}},
		{"fuel", r.Fuel != 0, []string{"module", "schema", "cel"}},
		{"defaults", r.Defaults, []string{"module", "schema"}},
		{"ratchet", r.Ratchet, []string{"schema", "cel"}},
		{"strict", r.Strict, []string{"schema", "builtin"}},
		{"memory", r.Memory != 0, []string{"module"}},
	} {
		if key.given && !slices.Contains(key.kinds, kind) {
			return fmt.Errorf("a rule with the key %s cannot have the key %s", kind, key.name)
		}
	}
	if kind == "module" && !isDigest(r.Module) {
		return fmt.Errorf("module: %q is not a SHA-256 in hexadecimal, and the rule has no builtin, schema or cel", r.Module)
	}
	return nil
}

// isDigest reports whether text is a SHA-256 in hexadecimal.
func isDigest(text string) bool {
	digest, err := hex.DecodeString(text)
	return err == nil && len(digest) == sha256.Size
}

func oneOf(key, value string, allowed ...string) error {
	if slices.Contains(allowed, value) {
		return nil
	}
	return fmt.Errorf("%s: %q is not one of %v", key, value, allowed)
}

// matches reports whether the rule wants to see an operation.
func (r *Rule) matches(op *sdk.Op) bool {
	kind := kindNames[op.Kind.Info().Change]
	if kind == "" || r.Mode == Off || !r.hasKind(kind) && !r.mayBeOtherKind(op) {
		return false
	}
	return r.covers(op)
}

// covers reports whether the node of an operation is one of the rule's.
func (r *Rule) covers(op *sdk.Op) bool {
	if r.within != "" && !sdk.Below(tree.TargetOf(op), r.within) || len(r.skips) > 0 && r.skips.of(tree.TargetOf(op)) != "" {
		return false
	}
	sequential := op.Mode.Sequential()
	for i := range r.globs {
		if sequential && r.globs[i].MatchNumbered(op.Path) || !sequential && r.globs[i].Match(op.Path) {
			return !r.excluded.hasTarget(op)
		}
	}
	return false
}

// touches reports whether the rule judges a write or, of a multi, one of its operations.
func (r *Rule) touches(op *sdk.Op) bool {
	if op.Kind != sdk.OpMulti {
		return r.judges(op)
	}
	return slices.ContainsFunc(op.Ops, func(op sdk.Op) bool { return r.judges(&op) })
}

func (r *Rule) judges(op *sdk.Op) bool { return !exempt(op) && r.matches(op) }

func (r *Rule) allowsOnError() bool { return r.OnError == "allow" }

// settings are what the module is configured with; nil for none.
func (r *Rule) settings() []byte {
	var text string
	switch {
	case len(r.Settings) == 0 || string(r.Settings) == "null":
		return nil
	case json.Unmarshal(r.Settings, &text) == nil:
		return []byte(text)
	}
	return r.Settings
}

// key tells compiled validators apart: two rules with the same key can share one.
func (r *Rule) key() string {
	return fmt.Sprint(r.Ratchet, r.Strict, r.Defaults, r.Edition) + fmt.Sprintf("%q %s %d %d %q %q %q %q %q %#v %q %s",
		r.Name, r.instanceGroup(), r.Fuel, r.Memory, r.Builtin, r.Schema, r.CEL, r.Message, r.formatKey(), r.Checks, r.Params, r.settings())
}

// instanceGroup is equal for the rules that may share the instances of a module. An instance may remember what it has seen,
// so their authors must be equally trusted: the owners of one space, the operators, or one other user. The module's path
// differs between spaces, and a module may cache what it makes of its parameters.
func (r *Rule) instanceGroup() string {
	if r.Module == "" {
		return ""
	}
	return fmt.Sprintf("%q %q %s", r.modulePath(), r.Params, r.logins)
}

// ErrTwice is the error of [CheckJSON] for an object that has a key two times. Programs differ in which of the two counts.
var ErrTwice = errors.New("the object has this key twice")

// CheckJSON returns an error that names the line if text is not one JSON value, or if one of its objects has a key twice.
func CheckJSON(text []byte) error {
	var value json.RawMessage
	if err := json.Unmarshal(text, &value); err != nil {
		if syntax, ok := errors.AsType[*json.SyntaxError](err); ok {
			return fmt.Errorf("line %d: %w", lineAt(text, syntax.Offset), err)
		}
		return err
	}
	decoder := json.NewDecoder(bytes.NewReader(text))
	decoder.UseNumber()
	if err := noneTwice(decoder); err != nil {
		return fmt.Errorf("line %d: %w", lineAt(text, decoder.InputOffset()), err)
	}
	return nil
}

func lineAt(text []byte, offset int64) int {
	return 1 + bytes.Count(text[:min(int(offset), len(text))], []byte("\n"))
}

// noneTwice reads a value of valid JSON, to the end of the object or list if it is one.
func noneTwice(decoder *json.Decoder) error {
	token, err := decoder.Token()
	if err != nil {
		return err
	}
	opening, nested := token.(json.Delim)
	if !nested {
		return nil
	}
	seen := map[string]bool{}
	for decoder.More() {
		if opening == '{' {
			token, err := decoder.Token()
			if err != nil {
				return err
			}
			key, _ := token.(string)
			if seen[key] {
				return fmt.Errorf("%q: %w", key, ErrTwice)
			}
			seen[key] = true
		}
		if err := noneTwice(decoder); err != nil {
			return err
		}
	}
	_, err = decoder.Token()
	return err
}

// ruleKeys are the keys of a rule, in the letters in which they are written.
var ruleKeys = func() (keys []string) {
	for _, field := range reflect.VisibleFields(reflect.TypeFor[Rule]()) {
		if key, _, _ := strings.Cut(field.Tag.Get("json"), ","); key != "" && key != "-" {
			keys = append(keys, key)
		}
	}
	return keys
}()

// checkRuleText refuses what [ParseRule] reads although its author may have meant another thing: a key that is there twice
// or in capital letters, and text behind the rule. It is for new rules: those in force stay in force.
func checkRuleText(data []byte) error {
	if err := CheckJSON(data); err != nil {
		return err
	}
	var all map[string]json.RawMessage
	if err := json.Unmarshal(data, &all); err != nil {
		return errors.New("a rule must be an object")
	}
	for key := range all {
		if !slices.Contains(ruleKeys, key) {
			return fmt.Errorf("a rule has no key %.40q", key)
		}
	}
	return nil
}

// withoutGoTypes rewords the error for a key of a rule whose value has the wrong type. It returns other errors as they are.
func withoutGoTypes(err error) error {
	wrong, ok := errors.AsType[*json.UnmarshalTypeError](err)
	if !ok {
		return err
	}
	wanted := map[reflect.Kind]string{
		reflect.String: "a string", reflect.Slice: "a list", reflect.Struct: "an object", reflect.Bool: "true or false",
		reflect.Uint64: "a whole number from 0",
	}[wrong.Type.Kind()]
	text := fmt.Sprintf("expected %s, and found %s", cmp.Or(wanted, "a whole number"), strings.Replace(wrong.Value, "array", "list", 1))
	if wrong.Field != "" {
		text = wrong.Field + ": " + text
	}
	return errors.New(text)
}

// anyNumber stands for the number of a sequential node. No path has this character, so only a wildcard matches it.
const anyNumber = "\x01"

// exclusions holds the patterns of the key exclude.
type exclusions []sdk.Glob

func parseExclusions(patterns []string) (exclusions, error) {
	if len(patterns) > maxPatterns {
		return nil, fmt.Errorf("exclude: a rule can exclude at most %d patterns", maxPatterns)
	}
	var e exclusions
	for _, text := range patterns {
		glob, err := sdk.ParseGlob(text)
		if err != nil {
			return nil, fmt.Errorf("exclude: %w", err)
		}
		e = append(e, glob)
	}
	return e, nil
}

// hasTarget reports whether the node of an operation is excluded. A sequential node has no number yet, so a pattern must
// match every number.
func (e exclusions) hasTarget(op *sdk.Op) bool {
	if len(e) == 0 {
		return false
	}
	path := op.Path
	if op.Mode.Sequential() {
		path += anyNumber
	}
	return slices.ContainsFunc(e, func(glob sdk.Glob) bool { return glob.Match(path) })
}

// excludesSubtree reports whether one pattern excludes a node and all nodes below it. The rule need not come from ParseRule.
func (r *Rule) excludesSubtree(path string) bool {
	e := r.excluded
	if e == nil {
		e, _ = parseExclusions(r.Exclude) // invalid patterns exclude nothing
	}
	return slices.ContainsFunc(e, func(glob sdk.Glob) bool { return strings.HasSuffix(glob.String(), "/**") && glob.Match(path) })
}

// MaxDescriptors limits the bytes of the descriptor set in a rule.
const MaxDescriptors = document.MaxDescriptors

func (r *Rule) format() document.Format {
	return document.Format{Name: r.Format, Descriptors: r.Descriptors, MessageType: r.MessageType}
}

// checkFormat refuses the mistakes in the format of a rule that show without its descriptors' content.
func (r *Rule) checkFormat() error {
	if err := r.format().Check(); err != nil {
		return err
	}
	if r.Defaults && !r.format().IsJSONOrYAML() {
		return fmt.Errorf("defaults: they need the format json or yaml, because Grove cannot write %s back as the client wrote it", r.Format)
	}
	return nil
}

// formatKey returns the part of [Rule.key] for the format. The paths decide which other nodes have that format.
func (r *Rule) formatKey() string {
	if r.format().IsJSONOrYAML() {
		return r.Format
	}
	return fmt.Sprintf("%s %q %q %q %s", r.Format, r.Paths, r.Exclude, r.MessageType, r.Descriptors)
}
