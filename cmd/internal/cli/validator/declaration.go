package validator

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"log/slog"
	"maps"
	"os"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/grove-coordination/grove/cmd/internal/cli"
	"github.com/grove-coordination/grove/cmd/internal/rules"
	"github.com/grove-coordination/grove/cmd/internal/rules/rehearse"
	"github.com/grove-coordination/grove/cmd/internal/system/timeout"
	"github.com/grove-coordination/grove/core"
	"github.com/grove-coordination/grove/core/admit"
	"github.com/grove-coordination/grove/core/admit/native"
	"github.com/grove-coordination/grove/core/state/feature"
	"github.com/grove-coordination/grove/sdk"
	"github.com/grove-coordination/grove/sdk/client"
	"github.com/grove-coordination/grove/sdk/validators"
)

func inspectCommand(out *cli.Output) *cobra.Command {
	return &cobra.Command{
		Use:   "inspect MODULE",
		Short: "Print what a module is and what it needs, without a server",
		Long: "Print the declaration of a module: its name, version and description, what it reads, the kinds of writes that it\n" +
			"checks, and the schema of its settings. MODULE is a file, an address as for --module, a script engine, or the name\n" +
			"of a built-in validator. The command starts the module in the sandbox, and installs nothing.",
		Args: cli.RangeArgs(1, 1),
		RunE: func(cmd *cobra.Command, args []string) error {
			found, err := inspect(cmd.Context(), args[0])
			switch {
			case err != nil:
				return cli.Fail(fmt.Errorf("validator inspect: %w", err))
			case out.JSON:
				return cli.Fail(out.PrintJSON(found))
			}
			return cli.Fail(printFields(out, found.fields()))
		},
	}
}

// inspection describes a module that is not installed.
type inspection struct {
	Digest      string           `json:"module,omitempty"` // "" for a built-in validator
	Declaration *sdk.Declaration `json:"declaration"`      // nil if the module has none
}

// inspect starts a module for its declaration. It fails if a server would refuse the module under every rule.
func inspect(ctx context.Context, name string) (found inspection, err error) {
	if declared, builtin := validators.Declaration(name); builtin {
		if info, err := os.Stat(name); err != nil || info.IsDir() {
			return inspection{Declaration: &declared}, nil
		}
	}
	code, err := readModule(ctx, name)
	if err != nil {
		return found, err
	}
	engine, err := newEngine(slog.DiscardHandler)
	if err != nil {
		return found, err
	}
	defer func() { _ = engine.Close() }() // only frees memory
	found.Digest = rules.NewModule(code).Digest
	found.Declaration, err = engine.Inspect(ctx, code)
	if err == nil && found.Declaration != nil && found.Declaration.SettingsSchema != "" {
		_, err = native.CompileSettingsSchema(found.Declaration.SettingsSchema)
	}
	return found, err
}

func (found inspection) fields() []field {
	d, digest := found.Declaration, field{"module", cmp.Or(found.Digest, "built in")}
	if d == nil {
		return []field{{"name", "none: the module has no declaration"}, {"reads", "tree, unless its rule says otherwise"}, digest}
	}
	return []field{
		{"name", d.Name}, {"version", d.Version}, {"about", cmp.Or(d.Description, "-")}, {"reads", d.Reads},
		{"kinds", formatKinds(d.Kinds)}, {"settings", formatSettingsSchema(d.SettingsSchema)}, digest,
	}
}

// maxIndentedSchema limits an indented schema. The indents of a deep schema grow with the square of its depth.
const maxIndentedSchema = 256 << 10

// formatSettingsSchema returns a schema as the value of a field. The engine has checked that it is printable JSON.
func formatSettingsSchema(schema string) string {
	if schema == "" {
		return "no schema"
	}
	var text bytes.Buffer
	_ = json.Indent(&text, []byte(strings.TrimSpace(schema)), strings.Repeat(" ", 10), "  ")
	if text.Len() > maxIndentedSchema {
		text.Reset()
		_ = json.Compact(&text, []byte(schema))
	}
	return text.String()
}

// describeWait limits the wait for a description, without which every command can do its work.
const describeWait = 5 * time.Second

// description holds what a member tells about its cluster and some rules.
type description struct {
	Level   feature.Level
	Origins map[string]admit.Origin
}

// describe asks the member of the session about the named rules. The description is empty if the member does not give one.
func describe(ctx context.Context, c *client.Client, names ...string) description {
	defer timeout.Pause(ctx)()
	ctx, cancel := context.WithTimeout(ctx, describeWait)
	defer cancel()
	var members []description
	reply, _, err := c.Reconfig(ctx, core.ReadinessRequest{Describe: append([]string{}, names...)}.Reshape())
	if err != nil || json.Unmarshal([]byte(reply), &members) != nil || len(members) == 0 {
		return description{}
	}
	return members[0]
}

// describedRule holds a rule and its origin.
type describedRule struct {
	rules.Named
	admit.Origin
}

// described returns a rule for printing, with the reads and the kinds that it leaves to its loaded module.
func described(r rules.Named, origin admit.Origin) describedRule {
	r.Reads = cmp.Or(r.Reads, origin.ModuleReads)
	if origin.Declaration != nil && len(origin.Declaration.Kinds) > 0 { // a module sees no other kinds
		r.Kinds = origin.Declaration.Kinds
	}
	return describedRule{r, origin}
}

// version returns the name and the version of the rule's module.
func (r describedRule) version() string {
	if r.Declaration == nil {
		return "-"
	}
	return r.Declaration.Name + " " + r.Declaration.Version
}

// installation returns when the rule was installed, and by whom.
func (r describedRule) installation() string {
	if r.InstalledAt == 0 {
		return "-"
	}
	at := time.UnixMilli(r.InstalledAt).UTC().Format(time.RFC3339)
	if r.InstalledBy == "" {
		return at
	}
	return at + " by " + r.InstalledBy
}

func (r describedRule) originFields() (lines []field) {
	if r.Declaration != nil {
		lines = []field{{"declares", r.version()}, {"about", cmp.Or(r.Declaration.Description, "-")}}
	}
	return append(lines, field{"installed", r.installation()})
}

// noteTreeReads tells the user if an installed rule lets its module read the tree, although the user has not asked for that.
func noteTreeReads(ctx context.Context, out *cli.Output, c *client.Client, name string) {
	switch origin := describe(ctx, c, name).Origins[name]; {
	case origin.ModuleReads != admit.ReadsTree:
	case origin.Declaration == nil:
		fmt.Fprintln(out.Stderr, "note: the module has no declaration, so it may read every node that you may read; --reads limits that")
	default:
		fmt.Fprintln(out.Stderr, "note: the module declares that it reads the tree, so it may read every node that you may read")
	}
}

// spelledOut returns the keys that a rule with a module needs while members can ignore declarations, and no keys after that.
// Those members would accept any rule, so it also returns the reason for which the others would refuse the rule.
func spelledOut(ctx context.Context, c *client.Client, r admit.Rule, m *rules.Module) (rules.Edits, error) {
	if m == nil || describe(ctx, c).Level.Has(feature.Declarations) {
		return nil, nil
	}
	defer timeout.Pause(ctx)()
	local, err := openLocal(ctx, withRule(rehearse.Config{}, r, m))
	if err != nil {
		return nil, err
	}
	status := local.Status()
	keys := rules.Edits{"reads": rules.Quote(string(status.Reads))}
	if declared := status.Declaration; declared != nil && len(declared.Kinds) > 0 {
		keys["kinds"], _ = json.Marshal(declared.Kinds) // texts cannot fail
	}
	return keys, local.close()
}

// spellOut adds the keys of spelledOut to a rule. If it needs none, all members know the key reads_chosen.
func spellOut(ctx context.Context, c *client.Client, r *admit.Rule, m *rules.Module) error {
	keys, err := spelledOut(ctx, c, *r, m)
	if err != nil {
		return err
	}
	r.ReadsChosen = m != nil && keys == nil && r.Reads == admit.ReadsNone
	data, _ := json.Marshal(keys) // they are JSON
	return json.Unmarshal(data, r)
}

// defaultReads returns the value of the key reads with which a module sees what it sees under a new rule.
func defaultReads(ctx context.Context, c *client.Client) json.RawMessage {
	if describe(ctx, c).Level.Has(feature.Declarations) {
		return nil
	}
	return rules.Quote(string(admit.ReadsTree))
}

// fitToModule adds the edits that the installed rule needs when an upgrade gives it a module, which is nil otherwise.
func fitToModule(ctx context.Context, c *client.Client, edits rules.Edits, current []byte, m *rules.Module) error {
	var was, next admit.Rule
	if m == nil || json.Unmarshal(current, &was) != nil { // the upgrade reports a node that is no rule
		return nil
	}
	if was.Module == "" && was.Reads == admit.ReadsNone { // that has not limited the other validator
		edits["reads"] = nil
	}
	data, err := edits.Apply(current)
	if err == nil {
		err = json.Unmarshal(data, &next)
	}
	if err != nil {
		return err
	}
	keys, err := spelledOut(ctx, c, next, m)
	maps.Copy(edits, keys)
	return err
}
