package nodes

import (
	"cmp"
	"fmt"
	"io"
	"slices"
	"strconv"
	"strings"
	"text/tabwriter"

	"github.com/grove-coordination/grove/cmd/internal/cli"
	"github.com/grove-coordination/grove/cmd/internal/data/rollback"
	"github.com/grove-coordination/grove/core"
	"github.com/grove-coordination/grove/sdk"
	"github.com/grove-coordination/grove/sdk/history"
)

// printChanges writes changes as a table.
func printChanges(out io.Writer, changes []history.Change) error {
	w := tabwriter.NewWriter(out, 0, 0, 2, ' ', 0)
	messages := messageColumn{out, slices.ContainsFunc(changes, func(c history.Change) bool { return describeNote(c.Note) != "" })}
	fmt.Fprintln(w, "NUMBER\tWHEN\tWHO\tFROM\tKIND\tVERSION\tSIZE"+messages.title())
	for _, c := range changes {
		size := "-"
		if c.HasData() {
			size = strconv.Itoa(len(c.Data))
		}
		fmt.Fprintf(w, "%d\t%s\t%s\t%s\t%v\t%d\t%s%s\n", c.Number, cli.FormatTime(c.Time),
			cli.EscapeLine(out, cmp.Or(strings.Join(c.Who, " "), "-")), cli.EscapeLine(out, cmp.Or(c.From, "-")), c.Kind, c.Version, size,
			messages.cell(c.Note))
	}
	return w.Flush()
}

// describeNote returns the message of a transaction, after what it reverts.
func describeNote(note sdk.Note) string {
	if note.Reverts == 0 {
		return note.Message
	}
	text := "revert of " + formatZxid(note.Reverts)
	if note.BackTo != 0 {
		text += " back to " + formatZxid(note.BackTo)
	}
	if note.Message != "" {
		text += ": " + note.Message
	}
	return text
}

// messageColumn is the last column of a table. A table without messages omits the column.
type messageColumn struct {
	out   io.Writer
	shown bool
}

func (c messageColumn) title() string { return c.cell(sdk.Note{Message: "MESSAGE"}) }

func (c messageColumn) cell(note sdk.Note) string {
	if !c.shown {
		return ""
	}
	text := strings.ReplaceAll(describeNote(note), "\t", " ") // a tab would begin another column
	return "\t" + cli.EscapeLine(c.out, cmp.Or(text, "-"))
}

// printTransactions writes a table with a row for each change of a node.
func printTransactions(out *cli.Output, listed rollback.Listing) error {
	if listed.Hidden {
		out.Notef("warning: changes that this login may not read are left out")
	}
	if listed.More {
		out.Notef("note: --before %s lists earlier transactions", formatZxid(listed.Transactions[0].Zxid))
	}
	if listed.Truncated {
		out.Notef("note: the change log of this member does not reach back to the subtree's first transactions")
	}
	if out.JSON {
		return out.PrintJSON(append([]core.ChangedTransaction{}, listed.Transactions...))
	}
	w := tabwriter.NewWriter(out.Stdout, 0, 0, 2, ' ', 0)
	hasMessage := func(t core.ChangedTransaction) bool { return describeNote(t.Note) != "" }
	messages := messageColumn{out.Stdout, slices.ContainsFunc(listed.Transactions, hasMessage)}
	fmt.Fprintln(w, "ZXID\tWHEN\tWHO\tKIND\tPATH"+messages.title())
	for _, t := range listed.Transactions {
		head := formatZxid(t.Zxid) + "\t" + cli.FormatTime(t.Time) + "\t" + cli.EscapeLine(out.Stdout, cmp.Or(strings.Join(t.Who, " "), "-"))
		for _, c := range t.Changes {
			fmt.Fprintf(w, "%s\t%s\t%s%s\n", head, c.Kind, cli.EscapeLine(out.Stdout, c.Path), messages.cell(t.Note))
		}
		if t.Omitted > 0 {
			fmt.Fprintf(w, "%s\t-\tand %d more%s\n", head, t.Omitted, messages.cell(t.Note))
		}
	}
	return w.Flush()
}

// changeJSON holds a change as --json prints it, without the data.
type changeJSON struct {
	Number  int      `json:"number"`
	Zxid    int64    `json:"zxid"`
	Time    string   `json:"time"`
	Kind    string   `json:"kind"`
	Version int32    `json:"version"`
	Who     []string `json:"who"`
	From    string   `json:"from,omitempty"`
	Session int64    `json:"session,omitempty"`
	Size    int      `json:"size"`
	sdk.Note
}

func changesJSON(changes []history.Change) []changeJSON {
	list := make([]changeJSON, len(changes))
	for i, c := range changes {
		list[i] = changeJSON{
			Number: c.Number, Zxid: c.Zxid, Time: cli.FormatTime(c.Time), Kind: c.Kind.String(), Version: c.Version,
			Who: append([]string{}, c.Who...), From: c.From, Session: c.Session, Size: len(c.Data), Note: c.Note,
		}
	}
	return list
}

// printComparison writes how two versions differ: text line by line, and other data in a sentence. It writes nothing if they
// are equal.
func printComparison(out io.Writer, path string, c history.Comparison) error {
	if c.Text || c.Equal {
		_, err := io.WriteString(out, cli.Escape(out, c.Diff))
		return err
	}
	_, err := fmt.Fprintf(out, "%s: binary data: version %d has %d bytes, version %d has %d, and the first %d are equal\n",
		path, c.From.Version, len(c.From.Data), c.To.Version, len(c.To.Data), commonPrefixLen(c.From.Data, c.To.Data))
	return err
}

// commonPrefixLen returns how many bytes at the start of a and b are equal.
func commonPrefixLen(a, b []byte) int {
	n := 0
	for n < len(a) && n < len(b) && a[n] == b[n] {
		n++
	}
	return n
}
