package main

import (
	"flag"
	"fmt"
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/spf13/pflag"

	"github.com/grove-coordination/grove/cmd/internal/config"
)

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
