package main

import (
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"unicode/utf8"
)

// TestManualPagesBegin: with a title and one sentence, which the list shows.
func TestManualPagesBegin(t *testing.T) {
	sentence := regexp.MustCompile(`^[A-Z][^.!?]*(\.\w[^.!?]*)*\.$`) // a dot within a name, as in koanf.yaml, ends none
	for _, p := range listed() {
		if !strings.HasPrefix(p.Text, "# "+p.Title+"\n\n"+p.Summary+"\n") || strings.Contains(p.Title, "\n") || p.Title == "" {
			t.Errorf("%s: does not begin with a title, an empty line and a sentence", p.Name)
		}
		if !sentence.MatchString(p.Summary) || utf8.RuneCountInString(p.Summary) > 100 {
			t.Errorf("%s: %q is not one sentence of at most 100 characters", p.Name, p.Summary)
		}
		if after := p.Text[len("# "+p.Title+"\n\n"+p.Summary+"\n"):]; after != "" && after[0] != '\n' {
			t.Errorf("%s: the first sentence is not a paragraph of its own", p.Name)
		}
	}
}

// TestManualListsEveryPage: a page that neither the command nor the index lists would not be found.
func TestManualListsEveryPage(t *testing.T) {
	files, err := fs.Glob(manual, "manual/*.md")
	if err != nil || len(files) != len(contents) {
		t.Errorf("%d pages, and %d in the list: %v", len(files), len(contents), err)
	}
	for _, file := range files {
		if name := strings.TrimSuffix(filepath.Base(file), ".md"); !slices.Contains(contents, name) {
			t.Errorf("%s is not in the list", name)
		}
	}
	index := prose(t, "manual/README.md")
	for _, p := range listed() {
		if line := "- [" + p.Title + "](" + p.Name + ".md): " + p.Summary; !slices.Contains(index, line) {
			t.Errorf("manual/README.md lacks the line: %s", line)
		}
	}
}

// TestManualHasTheFiguresOfTheREADME: a figure that a new run has replaced must not stay in the README.
func TestManualHasTheFiguresOfTheREADME(t *testing.T) {
	readme, err := os.ReadFile("../../README.md")
	if err != nil {
		t.Fatal(err)
	}
	_, section, _ := strings.Cut(string(readme), "\n## Performance\n")
	section, _, _ = strings.Cut(section, "\n## ")
	number := regexp.MustCompile(`\d+([.,]\d+)*`)
	benchmarks, _ := readPage("benchmarks")
	figures, measured := number.FindAllString(section, -1), number.FindAllString(benchmarks.Text, -1)
	if len(figures) == 0 {
		t.Error("the README has no figures")
	}
	for _, figure := range figures {
		if !slices.Contains(measured, figure) {
			t.Errorf("benchmarks.md lacks the README's figure %s", figure)
		}
	}
}

// Messages and scripts of earlier releases name these pages.
func TestManualKeepsReleasedPages(t *testing.T) {
	const released = `applications backup benchmarks cluster commands compare concepts configuration contributing design
		embedding encryption etcd etcd-move frontends history http install integrity limits migration modules
		monitoring nats recipes rules security team troubleshooting tutorial upgrade validators zookeeper`
	for _, name := range strings.Fields(released) {
		if _, ok := readPage(name); !ok {
			t.Errorf("'grove manual %s' prints no page", name)
		}
	}
}

func TestManualGuidesNameNoRelease(t *testing.T) {
	release := regexp.MustCompile(`(?i)feature\s+level|(^|[^.\w>])0\.[1-9]\d?\.0\b`) // allows the version of a Maven dependency
	for _, name := range parts[1].pages {
		p, _ := readPage(name)
		if found := release.FindString(p.Text); found != "" {
			t.Errorf("the guide %s mentions %q, which belongs in the upgrade notes", name, found)
		}
	}
}

var (
	link    = regexp.MustCompile(`\]\(([^()\s]+)\)`)
	heading = regexp.MustCompile(`^#+ +(.*)$`)
	code    = regexp.MustCompile("`[^`]*`")
)

// TestManualLinks: what a page, or a README of any folder, links to is there, file and heading.
func TestManualLinks(t *testing.T) {
	if testing.Short() {
		t.Skip("it only reads text, which has no race")
	}
	for _, file := range markdown(t, "../..") {
		for _, target := range links(prose(t, file)) {
			if strings.Contains(target, "://") || strings.HasPrefix(target, "mailto:") {
				continue
			}
			name, anchor, _ := strings.Cut(target, "#")
			to := file
			if name != "" {
				to = filepath.Join(filepath.Dir(file), name)
			}
			if _, err := os.Stat(to); err != nil {
				t.Errorf("%s: %s leads nowhere", file, target)
			} else if anchor != "" && !slices.Contains(anchors(prose(t, to)), anchor) {
				t.Errorf("%s: %s names no heading", file, target)
			}
		}
	}
}

// TestManualTables checks that every table has a header, and that no row has more or fewer cells than that header. An empty
// line within a table makes plain text of the rows below it.
func TestManualTables(t *testing.T) {
	cells := func(row string) int { return strings.Count(row, "|") - strings.Count(row, `\|`) - 1 }
	for _, file := range markdown(t, "../..") {
		lines := append(prose(t, file), "")
		columns := 0 // of the current table; 0 outside of tables
		for i, line := range lines {
			switch {
			case !strings.HasPrefix(line, "|"):
				columns = 0
			case columns == 0:
				columns = cells(line)
				if !strings.HasPrefix(strings.TrimLeft(lines[i+1], "| :"), "---") {
					t.Errorf("%s: a table without a header begins with %q", file, line)
				}
			case cells(line) != columns:
				t.Errorf("%s: the table has %d columns, and this row has %d: %q", file, columns, cells(line), line)
			}
		}
	}
}

// markdown lists the Markdown files in a folder and all below it that people write.
func markdown(t *testing.T, folder string) (files []string) {
	t.Helper()
	err := filepath.WalkDir(folder, func(name string, entry fs.DirEntry, err error) error {
		switch hidden := strings.HasPrefix(entry.Name(), ".") && name != folder; {
		case err != nil:
			return err
		case entry.IsDir() && (hidden || entry.Name() == "node_modules" || entry.Name() == "target"):
			return filepath.SkipDir
		case filepath.Ext(name) == ".md":
			files = append(files, name)
		}
		return nil
	})
	if err != nil {
		t.Fatal(err)
	}
	return files
}

// prose is a Markdown file by lines, without its blocks of code.
func prose(t *testing.T, file string) (lines []string) {
	t.Helper()
	text, err := os.ReadFile(file)
	if err != nil {
		t.Fatal(err)
	}
	inside := false
	for line := range strings.Lines(string(text)) {
		switch {
		case strings.HasPrefix(strings.TrimSpace(line), "```"):
			inside = !inside
		case !inside:
			lines = append(lines, strings.TrimSpace(line))
		}
	}
	return lines
}

func links(lines []string) (targets []string) {
	for _, line := range lines {
		for _, found := range link.FindAllStringSubmatch(code.ReplaceAllString(line, "x"), -1) {
			targets = append(targets, found[1])
		}
	}
	return targets
}

// anchors are the names by which links reach the headings of a page, as GitHub makes them.
func anchors(lines []string) (names []string) {
	mark := regexp.MustCompile(`[^\p{L}\p{N}\s_-]`)
	for _, line := range lines {
		if found := heading.FindStringSubmatch(line); found != nil {
			name := mark.ReplaceAllString(strings.ToLower(link.ReplaceAllString(found[1], "]")), "")
			names = append(names, strings.ReplaceAll(name, " ", "-"))
		}
	}
	return names
}

// TestManualTablesAreWhole checks the tables of every page, and of every other Markdown file of the source.
func TestManualTablesAreWhole(t *testing.T) {
	for _, file := range markdown(t, "../..") {
		for _, fault := range tableFaults(prose(t, file)) {
			t.Errorf("%s: %s", file, fault)
		}
	}
}

func TestTableFaults(t *testing.T) {
	const head = "| a | b |\n|---|---|\n"
	for _, c := range []struct{ name, text, want string }{
		{"whole", "text\n\n" + head + "| 1 | |\n\ntext", ""},
		{"escaped bar", head + "| `x\\|y` | 2 |", ""},
		{"bar in code", head + "| `x|y` | 2 |", "3 cells"},
		{"missing cell", head + "| 1 |", "1 cells"},
		{"short separator", "| a | b |\n|---|\n| 1 | 2 |", "1 cells"},
		{"no separator", "| a | b |\n| 1 | 2 |\n| 3 | 4 |", "no header"},
		{"empty line between rows", head + "| 1 | 2 |\n\n| 3 | 4 |", "no header"},
		{"no rows", head, "no rows"},
		{"wrapped row", head + "| 1 | 2\nmore |", "does not end"},
		{"text right below", head + "| 1 | 2 |\ntext", "does not end"},
	} {
		got := strings.Join(tableFaults(strings.Split(c.text, "\n")), "\n")
		if (got == "") != (c.want == "") || !strings.Contains(got, c.want) {
			t.Errorf("%s: got %q, want %q", c.name, got, c.want)
		}
	}
}

var separatorRow = regexp.MustCompile(`^\|( *:?-+:? *\|)+$`)

// tableFaults describes the tables that lack a header, a separator or rows, and the rows that do not fit their header.
// As in Markdown, a table continues to the next empty line, and a bar divides cells even between backquotes.
func tableFaults(lines []string) (faults []string) {
	cells := func(row string) int { return strings.Count(row, "|") - strings.Count(row, `\|`) - 1 }
	for start := 0; start < len(lines); start++ {
		if !strings.HasPrefix(lines[start], "|") {
			continue
		}
		end := start
		for end < len(lines) && lines[end] != "" {
			end++
		}
		table := lines[start:end]
		start = end
		if len(table) < 2 || !separatorRow.MatchString(table[1]) {
			faults = append(faults, "no header and separator above: "+table[0])
			continue
		}
		if len(table) == 2 {
			faults = append(faults, "no rows below: "+table[0])
		}
		for _, row := range table {
			if !strings.HasSuffix(row, "|") {
				faults = append(faults, "a row does not end with a bar: "+row)
			} else if got, want := cells(row), cells(table[0]); got != want {
				faults = append(faults, fmt.Sprintf("%d cells, and the header has %d: %s", got, want, row))
			}
		}
	}
	return faults
}
