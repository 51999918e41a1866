package main

import (
	"fmt"
	"regexp"
	"strings"
	"testing"
)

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
