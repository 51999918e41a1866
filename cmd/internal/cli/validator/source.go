package validator

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"math"
	"path/filepath"
	"strings"

	"github.com/spf13/pflag"
	"go.yaml.in/yaml/v3"

	"github.com/grove-coordination/grove/cmd/internal/cli"
	"github.com/grove-coordination/grove/cmd/internal/config/parse"
	"github.com/grove-coordination/grove/cmd/internal/rules"
	"github.com/grove-coordination/grove/cmd/internal/rules/bundle"
	"github.com/grove-coordination/grove/cmd/internal/rules/modulefile"
	"github.com/grove-coordination/grove/cmd/internal/system/timeout"
	"github.com/grove-coordination/grove/core/admit"
	"github.com/grove-coordination/grove/sdk/shared/textfile"
)

// source holds the flags that say what judges the writes of a rule.
type source struct {
	edition int // 0: the default

	flags *pflag.FlagSet
	out   *cli.Output // for warnings

	moduleFile, schemaFile, settingsFile string
	builtin                              string
	format                               formatFlags
	expressions                          checkFlags
	defaults, ratchet                    bool
}

// kindFlags each select a kind of validator.
var kindFlags = []string{"schema", "cel", "builtin", "module"}

var errNoValidator = errors.New("name the validator with one of --schema, --cel, --builtin and --module")

func (s *source) addFlags(flags *pflag.FlagSet, out *cli.Output) {
	s.flags, s.out, flags.SortFlags = flags, out, false
	flags.StringVar(&s.schemaFile, "schema", "", "`FILE` with a JSON Schema, in JSON or YAML, that the data must fit; also a CRD, or FILE#/POINTER")
	s.expressions.addFlags(flags)
	s.format.addFlags(flags)
	flags.BoolVar(&s.defaults, "defaults", false, "for --schema and --module: fill in missing fields before the validators run")
	flags.IntVar(&s.edition, "edition", 0, "")
	flags.Lookup("edition").Hidden = true // see rules.HiddenKeys
	flags.BoolVar(&s.ratchet, "ratchet", false, "for --schema and --cel: spare the faults in what a set does not change")
	flags.StringVar(&s.builtin, "builtin", "", "`NAME` of a built-in validator: typed, naming, size, immutable, monotonic, references, owner, json-schema")
	flags.StringVar(&s.moduleFile, "module", "", "`FILE` with a WebAssembly module; javascript or rego; or an address: oci://… or https://…, and then @sha256:DIGEST")
	flags.StringVar(&s.settingsFile, "settings", "", "for --builtin and --module: `FILE` with settings, or a directory of Rego policies")
}

// removesSchema reports whether the flags of an upgrade ask for a rule without a schema.
func (s *source) removesSchema() bool {
	return s.expressions.removable && s.flags.Changed("schema") && s.schemaFile == ""
}

// isEmpty reports whether a flag is given with an empty value, such as a variable that a script has not set.
func (s *source) isEmpty(name string) bool {
	return s.flags.Changed(name) && s.flags.Lookup(name).Value.String() == ""
}

// kind returns the name of the flag that selects the validator, or "" if there is none.
func (s *source) kind() (kind string, err error) {
	for _, name := range kindFlags {
		switch {
		case !s.flags.Changed(name):
		case name == "schema" && s.removesSchema(), name == "cel" && s.expressions.removesAll():
		case kind == "schema" && name == "cel": // its checks run after the schema
		case kind != "":
			return "", fmt.Errorf("--%s and --%s exclude each other: install a rule for each", kind, name)
		case s.isEmpty(name):
			return "", fmt.Errorf("--%s is empty", name)
		default:
			kind = name
		}
	}
	return kind, nil
}

// read returns the keys of the rule that the given flags set, and the module if there is one. If the flags select a
// validator, the edits remove the keys of other kinds.
func (s *source) read(ctx context.Context) (e rules.Edits, m *rules.Module, err error) {
	kind, err := s.kind()
	if err != nil {
		return nil, nil, err
	}
	e = rules.Edits{}
	if err := s.expressions.addTo(e, s.flags); err != nil {
		return nil, nil, err
	}
	if err := s.format.addTo(e, s.flags); err != nil {
		return nil, nil, err
	}
	if s.flags.Changed("builtin") {
		e["builtin"] = rules.Quote(s.builtin)
	}
	if s.removesSchema() {
		e["schema"] = nil
	}
	if s.defaults {
		e["defaults"] = json.RawMessage("true")
	} else if s.flags.Changed("defaults") {
		e["defaults"] = nil
	}
	if s.flags.Changed("ratchet") {
		e["ratchet"] = rules.TrueOrNil(s.ratchet)
	}
	if s.flags.Changed("settings") {
		if e["settings"], err = readSettings(s.settingsFile); err != nil {
			return nil, nil, err
		}
	}
	switch kind {
	case "schema":
		e["schema"], err = readSchema(s.schemaFile)
	case "module":
		var code []byte
		resume := timeout.Pause(ctx) // a download has its own limit
		code, err = readModule(ctx, s.moduleFile)
		resume()
		m = rules.NewModule(code)
		e["module"] = rules.Quote(m.Digest)
	}
	for _, key := range rules.ForeignKeys[kind] {
		if _, given := e[key]; !given {
			e[key] = nil
		}
	}
	return e, m, err
}

// candidate returns a new rule, which has the keys of base and those that the flags set.
func (s *source) candidate(ctx context.Context, base admit.Rule, v *vetting) (candidate, error) {
	e, m, err := s.read(ctx)
	if err != nil {
		return candidate{}, err
	}
	// The server refuses the keys of base that the validator cannot have, so only a flag removes a key.
	maps.DeleteFunc(e, func(key string, value json.RawMessage) bool { return value == nil && !s.flags.Changed(key) })
	data, err := json.Marshal(base)
	if err == nil {
		data, err = e.Apply(data)
	}
	if err != nil {
		return candidate{}, err
	}
	r := admit.Rule{Name: base.Name}
	if err := json.Unmarshal(data, &r); err != nil {
		return candidate{}, err
	}
	v.Edition = s.edition
	return candidate{build: v.New(r), module: m, vetting: v}, nil
}

// readModule returns the module that a flag or an argument names.
func readModule(ctx context.Context, name string) (code []byte, err error) {
	if modulefile.IsEngine(".", name) {
		if name, err = modulefile.FindEngine(name); err != nil {
			return nil, err
		}
	}
	return modulefile.Read(ctx, name)
}

// readSchema returns the schema in a file as JSON, with the parts of other files that it refers to.
func readSchema(file string) (json.RawMessage, error) { return bundle.Schema(file, readDocument) }

// readDocument returns the content of a file as JSON. A file named .yaml or .yml is read as YAML.
func readDocument(file string) (json.RawMessage, error) {
	text, err := textfile.Read(file)
	if err != nil {
		return nil, err
	}
	schema := json.RawMessage(text)
	switch strings.ToLower(filepath.Ext(file)) {
	case ".yaml", ".yml":
		schema, err = yamlToJSON(text)
	default:
		err = admit.CheckJSON(schema)
	}
	if err != nil {
		return nil, fmt.Errorf("%s: %s", file, parse.OneLine(err))
	}
	return schema, nil
}

// shortenFractions spells each number with a fraction in one way, such as 1 for 1.0. It leaves large numbers as they are,
// because a double would round them.
func shortenFractions(node *yaml.Node) {
	var f float64
	if node.Kind == yaml.ScalarNode && node.ShortTag() == "!!float" && node.Decode(&f) == nil && math.Abs(f) < 1<<53 {
		text, _ := json.Marshal(f) // a finite number cannot fail
		node.Value = string(text)
	}
	for _, child := range node.Content {
		shortenFractions(child)
	}
}

func yamlToJSON(text string) (json.RawMessage, error) {
	document, err := parse.YAMLDocument(text)
	if err != nil {
		return nil, err
	}
	if document == nil {
		return nil, errors.New("the file is empty")
	}
	shortenFractions(document)
	value, err := parse.YAMLValue(document)
	if err != nil {
		return nil, err
	}
	return json.Marshal(value)
}
