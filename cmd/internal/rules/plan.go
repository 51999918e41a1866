package rules

import (
	"bytes"
	"encoding/json"
	"slices"

	"github.com/grove-coordination/grove/core/admit"
	"github.com/grove-coordination/grove/sdk/shared/wire"
)

const (
	// UsualRequest is the size of a transaction that a server with the default limit accepts, with room for its guards.
	UsualRequest = wire.DefaultFrameLimit - 32<<10
	opBytes      = 256 // of an operation besides its data, at most
)

// Wanted holds a rule as it should be, with a name without the space.
type Wanted struct {
	Named
	Code *Module // nil: the rule has no module
}

// Plan holds the difference between installed rules and wanted ones. All names are without the space.
type Plan struct {
	Added     []string `json:"added"`
	Changed   []string `json:"changed"`
	Removed   []string `json:"removed"`
	Unchanged []string `json:"unchanged"`

	From *Installed `json:"-"`

	changes map[string]Change // of the added and the changed rules
	modules []*Module         // that those rules use

	// Only NewPlan sets these.
	wanted  []Wanted
	written map[string][]byte // the JSON of the added and the changed rules, without their past
}

// NewPlan returns the plan that makes the rules of a space equal to the wanted ones. [Plan.Apply] carries it out.
func NewPlan(from *Installed, wanted []Wanted) (*Plan, error) {
	p := &Plan{
		Added: []string{}, Changed: []string{}, Removed: append([]string{}, from.Names()...), Unchanged: []string{},
		From: from, changes: map[string]Change{}, wanted: wanted, written: map[string][]byte{},
	}
	for _, r := range wanted {
		data, err := json.Marshal(r.Rule)
		if err != nil {
			return nil, err
		}
		p.Removed = slices.DeleteFunc(p.Removed, func(name string) bool { return name == r.Name })
		switch node, exists := from.nodes[r.Name]; {
		case !exists:
			p.Added = append(p.Added, r.Name)
		case bytes.Equal(Meaning(node.data), Meaning(data)):
			p.Unchanged = append(p.Unchanged, r.Name)
			continue
		default:
			p.Changed = append(p.Changed, r.Name)
		}
		p.written[r.Name], p.changes[r.Name] = data, overwrite(data)
		if p.KeepsPast(r.Name) {
			p.changes[r.Name] = func(current []byte) ([]byte, error) { return replace(current, data) }
		}
		if r.Code != nil && !slices.ContainsFunc(p.modules, func(m *Module) bool { return m.Digest == r.Module }) {
			p.modules = append(p.modules, r.Code)
		}
	}
	return p, nil
}

// overwrite returns the change that writes data, and keeps no record of the rule before.
func overwrite(data []byte) Change {
	return func([]byte) ([]byte, error) { return data, nil }
}

// names returns the rules that the plan touches. The removed ones come last, so that no path is without a rule between two
// transactions.
func (p *Plan) names() []string { return slices.Concat(p.Changed, p.Added, p.Removed) }

// Written returns the JSON of a rule that the plan adds or changes, and otherwise nil.
func (p *Plan) Written(name string) []byte { return p.written[name] }

// IsEmpty reports whether the rules are already as wanted.
func (p *Plan) IsEmpty() bool { return len(p.changes)+len(p.Removed) == 0 }

// RemovesAll reports whether none of the installed rules is wanted, as with a wrong folder.
func (p *Plan) RemovesAll() bool { return len(p.Removed) > 0 && len(p.Removed) == len(p.From.nodes) }

// Lines returns a line for each rule that the plan touches.
func (p *Plan) Lines() (lines []string) {
	for i, names := range [][]string{p.Added, p.Changed, p.Removed} {
		for _, name := range names {
			lines = append(lines, [...]string{"add ", "change ", "remove "}[i]+p.From.Space+name)
		}
	}
	return lines
}

// Size returns about the bytes of a transaction that changes the named rules.
func (p *Plan) Size(names []string) (size int) {
	for _, name := range names {
		size += opBytes + len(p.written[name])
		if p.KeepsPast(name) {
			size += len(Meaning(p.From.nodes[name].data))
		}
	}
	return size
}

// KeepsPast reports whether a changed rule keeps the one before it, for a rollback. Both must fit into a request.
func (p *Plan) KeepsPast(name string) bool {
	old := p.From.nodes[name].data
	return p.written[name] != nil && isRule(old) && len(Meaning(old))+len(p.written[name]) < UsualRequest
}

// Meaning returns the JSON of a rule in one form for all ways to write it, and without its past. It returns a node that is
// no valid rule as it is.
func Meaning(data []byte) []byte {
	r, err := admit.ParseRule("", data)
	if err != nil {
		return data
	}
	r.Before, r.Previous, r.Level7Reads = nil, "", false
	setEdition(r, r.Edition)
	var text string
	if json.Unmarshal(r.Settings, &text) == nil { // a validator gets the text, which a file cannot tell from JSON
		r.Settings = Quote(text)
		if json.Valid([]byte(text)) {
			r.Settings = json.RawMessage(text)
		}
	}
	var schema any
	decoder := json.NewDecoder(bytes.NewReader(r.Schema))
	decoder.UseNumber()
	if decoder.Decode(&schema) == nil {
		r.Schema, _ = json.Marshal(schema) // with sorted keys
	}
	data, _ = json.Marshal(r) // all parts were JSON
	return data
}
