package main

import (
	"cmp"
	"flag"
	"fmt"
	"io"
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/grove-coordination/grove/cmd/internal/cli"
	"github.com/grove-coordination/grove/cmd/internal/config"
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

// expectPageEnd is expectPageText for the part of a page from a heading to the end.
func expectPageEnd(t *testing.T, page, heading, want string) {
	t.Helper()
	introduction, _, _ := strings.Cut(sourceText(t, "cmd/grove/manual/"+page+".md"), "\n"+heading+"\n")
	expectPageText(t, page, introduction+want)
}

// expectPageText compares a page with want. With -rewrite it writes the page.
func expectPageText(t *testing.T, page, want string) {
	t.Helper()
	file := "manual/" + page + ".md"
	if sourceText(t, "cmd/grove/"+file) == want || t.Failed() {
		return
	}
	if rewrite := flag.Lookup("rewrite"); rewrite == nil || rewrite.Value.String() != "true" {
		t.Fatalf("%s is stale: run 'go test -tags slow ./cmd/grove -run %s -rewrite'", file, t.Name())
	}
	if err := os.WriteFile(file, []byte(want), 0o600); err != nil {
		t.Fatal(err)
	}
}

// sourceText returns a file of the repository.
func sourceText(t *testing.T, file string) string {
	t.Helper()
	text, err := os.ReadFile("../../" + file)
	if err != nil {
		t.Fatal(err)
	}
	return string(text)
}

// TestManualSettings generates settings.md. The defaults come from the server's flags, and the descriptions from koanf.yaml.
func TestManualSettings(t *testing.T) {
	var page strings.Builder
	var described []string
	flags := config.Flags()
	for _, block := range settingBlocks(sourceText(t, "koanf.yaml")) {
		if block.section != "" {
			fmt.Fprintf(&page, "\n## %s\n", block.section)
		}
		var terms []string
		for _, key := range block.keys {
			if setting := flags.Lookup(key); setting != nil {
				terms, described = append(terms, settingTerm(setting)), append(described, key)
			}
		}
		if len(terms) > 0 && len(block.comment) == 0 {
			t.Errorf("koanf.yaml has no comment for %s", block.keys)
		}
		page.WriteString(block.markdown(terms))
	}
	flags.VisitAll(func(setting *pflag.Flag) {
		if !slices.Contains(described, setting.Name) {
			t.Errorf("koanf.yaml lacks %s", setting.Name)
		}
	})
	expectPageEnd(t, "settings", "## node", page.String())
}

func settingTerm(setting *pflag.Flag) string {
	if setting.DefValue == "" {
		return fmt.Sprintf("**`%s`** (default: empty)", setting.Name)
	}
	return fmt.Sprintf("**`%s`** (default: `%s`)", setting.Name, setting.DefValue)
}

// settingBlock is a comment of koanf.yaml with the keys below it.
type settingBlock struct {
	section string // set if the block starts a section
	comment []string
	keys    []string
}

// settingBlocks splits koanf.yaml into blocks, and skips its introduction.
func settingBlocks(text string) (blocks []settingBlock) {
	for _, paragraph := range strings.Split(text, "\n\n")[1:] {
		var block settingBlock
		var section string
		for line := range strings.Lines(paragraph) {
			comment, isComment := strings.CutPrefix(strings.TrimSpace(line), "# ")
			key, _, _ := strings.Cut(strings.TrimSpace(line), ":")
			switch {
			case isComment && len(block.keys) > 0:
				blocks, block = append(blocks, block), settingBlock{comment: []string{comment}}
			case isComment:
				block.comment = append(block.comment, comment)
			case section == "":
				section, block.section, block.keys = key, key, []string{key}
			default:
				block.keys = append(block.keys, section+"."+key)
			}
		}
		blocks = append(blocks, block)
	}
	return blocks
}

// settingMarkup matches the parts of a comment that Markdown would take for HTML or emphasis.
var settingMarkup = regexp.MustCompile(`<[^>]+>(\.(<[^>]+>|\w+))*|/\S*\*\*`)

// markdown returns a list item for the block, or a paragraph if there are no terms. Indented lines become a YAML listing.
func (b settingBlock) markdown(terms []string) string {
	if len(b.comment) == 0 {
		return ""
	}
	text, indent := "\n", ""
	if len(terms) > 0 {
		text, indent = "\n- "+strings.Join(terms, ",\n  ")+":\n", "  "
	}
	for _, line := range b.comment {
		if example, ok := strings.CutPrefix(line, "  "); ok {
			text += "  ```yaml\n  " + example + "\n  ```\n"
		} else {
			text += indent + settingMarkup.ReplaceAllString(line, "`$0`") + "\n"
		}
	}
	return strings.ReplaceAll(text, "  ```\n  ```yaml\n", "")
}
