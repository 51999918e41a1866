package main

import (
	"cmp"
	"flag"
	"fmt"
	"io"
	"os"
	"strings"
	"testing"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/grove-coordination/grove/cmd/internal/cli"
)

var rewriteManual = flag.Bool("rewrite", false, "rewrite the generated pages of the manual")

const rewriteCommandsPage = "go test ./cmd/grove -run TestManualCommands -rewrite"

const commandsPageHead = `# Command reference

Every command of the grove binary, with its arguments and flags.

<!-- Generated from the help texts by: ` + rewriteCommandsPage + ` -->

To get started, see [Read, write and watch nodes](nodes.md). [Command-line conventions](cli.md) explains profiles, environment variables,
exit statuses, ACLs and quotas. The [global flags](#grove-flags) are listed once.
`

// TestManualCommands checks that commands.md says what the help texts say.
func TestManualCommands(t *testing.T) {
	const file = "manual/commands.md"
	want := commandsPage()
	if *rewriteManual {
		if err := os.WriteFile(file, []byte(want), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	got, err := os.ReadFile(file)
	if err != nil {
		t.Fatal(err)
	}
	if string(got) != want {
		t.Errorf("%s is stale; run: %s", file, rewriteCommandsPage)
	}
}

// commandsPage returns an index of the commands, and then a section for each group of 'grove --help'.
func commandsPage() string {
	root := newRoot(cli.NewEnv(nil, io.Discard, io.Discard))
	root.InitDefaultCompletionCmd()
	var index, sections strings.Builder
	index.WriteString("\n| Topic | Commands |\n|---|---|\n")
	for _, group := range root.Groups() {
		title := strings.TrimSuffix(group.Title, ":")
		fmt.Fprintf(&sections, "\n## %s\n", title)
		var names []string
		for _, cmd := range root.Commands() {
			if cmd.GroupID == group.ID && !cmd.Hidden {
				names = append(names, commandLink(cmd))
				writeCommandSection(&sections, cmd)
			}
		}
		fmt.Fprintf(&index, "| %s | %s |\n", title, strings.Join(names, ", "))
	}
	return commandsPageHead + index.String() + sections.String()
}

func commandLink(cmd *cobra.Command) string {
	return fmt.Sprintf("[%s](#%s)", cmd.Name(), strings.ReplaceAll(cmd.CommandPath(), " ", "-"))
}

// writeCommandSection describes a command and its subcommands. A text block keeps the layout of the help.
func writeCommandSection(page io.Writer, cmd *cobra.Command) {
	usage := strings.TrimSuffix(cmd.UseLine(), " [flags]")
	if cmd.HasSubCommands() && cmd.Use == cmd.Name() {
		usage += " COMMAND"
	}
	parts := []string{usage, strings.TrimSpace(cmp.Or(cmd.Long, cmd.Short+"."))}
	if len(cmd.Aliases) > 0 {
		parts = append(parts, "Aliases: "+strings.Join(cmd.Aliases, ", "))
	}
	if cmd.HasExample() {
		parts = append(parts, "Examples:\n"+cmd.Example)
	}
	fmt.Fprintf(page, "\n### %s\n\n```text\n%s\n```\n", cmd.CommandPath(), strings.Join(parts, "\n\n"))
	switch cmd.Name() {
	case serveName:
		fmt.Fprint(page, "\nEvery [setting](settings.md) is also a flag of this command.\n")
	case flagsTopicName:
		writeCommandFlags(page, cmd.Root().PersistentFlags())
	case "completion": // the help of its subcommands is cobra's
		fmt.Fprint(page, "\nCOMMAND is `bash`, `fish`, `powershell` or `zsh`.\n")
	default:
		writeCommandFlags(page, cmd.LocalFlags())
		writeSubcommands(page, cmd)
	}
}

func writeSubcommands(page io.Writer, parent *cobra.Command) {
	if !parent.HasAvailableSubCommands() {
		return
	}
	var sections strings.Builder
	fmt.Fprint(page, "\n| Command | Description |\n|---|---|\n")
	for _, cmd := range parent.Commands() {
		if !cmd.Hidden {
			fmt.Fprintf(page, "| %s | %s |\n", commandLink(cmd), commandCell.Replace(cmd.Short))
			writeCommandSection(&sections, cmd)
		}
	}
	fmt.Fprint(page, sections.String())
}

// commandCell escapes help text for a cell of a Markdown table.
var commandCell = strings.NewReplacer("|", `\|`, "*", `\*`, "<", `\<`, "\n", " ")

func writeCommandFlags(page io.Writer, flags *pflag.FlagSet) {
	if !flags.HasAvailableFlags() {
		return
	}
	fmt.Fprint(page, "\n| Flag | Description |\n|---|---|\n")
	flags.VisitAll(func(f *pflag.Flag) {
		if f.Hidden {
			return
		}
		value, usage := pflag.UnquoteUsage(f)
		name := "--" + f.Name
		if f.Shorthand != "" {
			name = "-" + f.Shorthand + ", " + name
		}
		if f.NoOptDefVal == "" {
			name += " " + strings.ReplaceAll(value, "|", `\|`)
		}
		usage = commandCell.Replace(usage)
		switch f.DefValue {
		case "", "0", "0s", "false", "[]":
		default:
			usage += " (default `" + f.DefValue + "`)"
		}
		fmt.Fprintf(page, "| `%s` | %s |\n", name, usage)
	})
}
