package main

import (
	"cmp"
	"embed"
	"fmt"
	"slices"
	"strings"
	"text/tabwriter"

	"github.com/spf13/cobra"

	"github.com/grove-coordination/grove/cmd/internal/cli"
)

// manual is the documentation, a file for each topic. The pattern leaves out README.md, the index for code hosts.
//
//go:embed manual/[a-z]*.md
var manual embed.FS

// parts lists the pages in their order. The name of a page that a release had must stay.
var parts = []struct {
	name  string
	pages []string
}{
	{"Start", []string{
		"install", "tutorial", "concepts", "guarantees", "glossary", "compare",
	}},
	{"Guides", []string{
		"connect", "nodes", "config-from-git", "spring", "locks", "history", "validators", "rules", "scripts", "modules", "nats", "mirror",
		"frontends", "etcd", "console", "embedding",
	}},
	{"Operations", []string{
		"production", "kubernetes", "cluster", "sites", "configuration", "security", "team", "sso", "encryption", "monitoring",
		"nats-operations", "nats-external", "backup", "buckets", "upgrade", "troubleshooting", "rescue", "migration",
		"etcd-move",
	}},
	{"Reference", []string{
		"commands", "cli", "files-reference", "settings", "metrics", "limits", "known-limitations", "access", "logs",
		"zookeeper", "etcd-reference", "http", "nats-reference", "nats-jetstream", "validator-reference",
		"frontend-reference", "recipes", "history-reference", "cluster-reference", "backup-reference", "migration-reference",
		"integrity", "applications", "upgrade-notes", "benchmarks", "design", "contributing",
	}},
}

// contents has the names of all pages.
var contents = func() (names []string) {
	for _, part := range parts {
		names = append(names, part.pages...)
	}
	return names
}()

func manualCommand(out *cli.Output) *cobra.Command {
	return &cobra.Command{
		Use:       "manual [PAGE]",
		Short:     "List the pages of the manual, or print one",
		Long:      "List the pages of the manual, or print one of them as Markdown. The manual describes this version of Grove.",
		Example:   "  grove manual\n  grove manual backup",
		Args:      cli.RangeArgs(0, 1),
		ValidArgs: contents,
		RunE: func(_ *cobra.Command, args []string) error {
			if len(args) == 0 {
				return cli.Fail(listPages(out))
			}
			p, ok := readPage(strings.TrimSuffix(args[0], ".md"))
			if !ok {
				return unknownPage(args[0])
			}
			if out.JSON {
				return cli.Fail(out.PrintJSON(p))
			}
			_, err := fmt.Fprint(out.Stdout, p.Text)
			return cli.Fail(err)
		},
	}
}

func listPages(out *cli.Output) error {
	if out.JSON {
		pages := listed()
		for i := range pages {
			pages[i].Text = ""
		}
		return out.PrintJSON(pages)
	}
	table := tabwriter.NewWriter(out.Stdout, 0, 0, 3, ' ', 0)
	for i, part := range parts {
		if i > 0 {
			fmt.Fprintln(table)
		}
		fmt.Fprintf(table, "%s:\n", part.name)
		for _, name := range part.pages {
			p, _ := readPage(name)
			fmt.Fprintf(table, "%s\t%s\n", p.Name, p.Summary)
		}
	}
	return table.Flush()
}

// page is one topic of the manual.
type page struct {
	Name    string `json:"name"`
	Title   string `json:"title"`
	Summary string `json:"summary"` // its first sentence
	Text    string `json:"text,omitempty"`
}

// listed gives the pages in their order.
func listed() (pages []page) {
	for _, name := range contents {
		if p, ok := readPage(name); ok {
			pages = append(pages, p)
		}
	}
	return pages
}

// readPage takes a page apart. It begins with its title, an empty line and its first sentence.
func readPage(name string) (page, bool) {
	text, err := manual.ReadFile("manual/" + name + ".md")
	if err != nil {
		return page{}, false
	}
	title, rest, _ := strings.Cut(string(text), "\n\n")
	summary, _, _ := strings.Cut(rest, "\n")
	return page{Name: name, Title: strings.TrimPrefix(title, "# "), Summary: summary, Text: string(text)}, true
}

func unknownPage(word string) error {
	if names := nearest(strings.ToLower(word)); len(names) > 0 {
		return fmt.Errorf("manual: there is no page %q; see %s", word, strings.Join(names, ", "))
	}
	return fmt.Errorf("manual: there is no page %q; 'grove manual' lists all pages", word)
}

// nearest gives up to three pages for a word that names none: those with a similar name, else those that use it most.
func nearest(word string) (names []string) {
	if word == "" {
		return nil
	}
	score := make(map[string]int)
	for _, p := range listed() {
		if near := distance(word, p.Name); near <= 2 || strings.HasPrefix(p.Name, word) || strings.HasPrefix(word, p.Name) {
			names = append(names, p.Name)
			score[p.Name] = -near
		}
	}
	if len(names) == 0 {
		for _, p := range listed() {
			if score[p.Name] = strings.Count(strings.ToLower(p.Text), word); score[p.Name] > 0 {
				names = append(names, p.Name)
			}
		}
	}
	slices.SortStableFunc(names, func(a, b string) int { return cmp.Compare(score[b], score[a]) })
	return names[:min(len(names), 3)]
}

// distance is the number of letters that must be inserted, deleted or replaced to turn one word into the other.
func distance(a, b string) int {
	row := make([]int, len(b)+1)
	for j := range row {
		row[j] = j
	}
	for i := range len(a) {
		diagonal := row[0]
		row[0] = i + 1
		for j := range len(b) {
			replaced := diagonal
			if a[i] != b[j] {
				replaced++
			}
			diagonal = row[j+1]
			row[j+1] = min(replaced, row[j]+1, row[j+1]+1)
		}
	}
	return row[len(b)]
}
