package hostreport

import (
	"encoding/json"
	"fmt"
	"strings"
	"unicode"

	"github.com/grove-coordination/grove/sdk"
)

// recordKind tells a record from the data of other members of a group.
const recordKind = "grove-watch"

// The limits of a record's texts, in bytes. Readers apply them too, because any client of the group can write a record.
const maxName, maxInto, maxError, maxOutput = 200, 1024, 1024, 2048

// Record is what a host says about itself. Its texts are untrusted.
type Record struct {
	Kind string `json:"kind"`
	Name string `json:"name"`
	Path string `json:"path"` // of the subtree
	Into string `json:"into"` // the host's directory or file

	Applied int64 `json:"applied"`           // the version that is in use; 0 if that is unknown
	Failed  int64 `json:"failed,omitempty"`  // the version of the last attempt, if that has failed; above Applied
	Missing bool  `json:"missing,omitempty"` // Path did not exist in the version of the last attempt

	Error  string `json:"error,omitempty"`
	Denied bool   `json:"denied,omitempty"` // the error is that the host may not read the subtree, or a part of it
	Output string `json:"output,omitempty"` // the end of what the failed check or command has printed
}

// Parse returns the record in a member's data, or nil for other data.
func Parse(data []byte) *Record {
	var r Record
	if json.Unmarshal(data, &r) != nil || r.Kind != recordKind || sdk.ValidatePath(r.Path) != nil {
		return nil
	}
	r.clean()
	return &r
}

// Reason returns the error and the output in one line.
func (r *Record) Reason() string {
	if output := strings.Join(strings.Fields(r.Output), " "); output != "" {
		return r.Error + ": " + output
	}
	return r.Error
}

// clean applies the limits, and replaces control characters, which could also forge lines in a pipeline's log.
func (r *Record) clean() {
	line := func(text string, limit int) string { return replaceControls(text[:min(limit, len(text))], ' ') }
	r.Name, r.Into, r.Error = line(r.Name, maxName), line(r.Into, maxInto), line(r.Error, maxError)
	r.Output = replaceControls(r.Output[max(0, len(r.Output)-maxOutput):], '\n')
}

func replaceControls(text string, newline rune) string {
	return strings.Map(func(r rune) rune {
		switch {
		case r == '\n':
			return newline
		case r == '\t' || r == '\r':
			return ' '
		case unicode.IsControl(r) || unicode.Is(unicode.Bidi_Control, r):
			return '?'
		}
		return r
	}, strings.ToValidUTF8(text, "?"))
}

// CheckName returns an error if no host can have a name.
func CheckName(name string) error {
	if name == "" || len(name) > maxName || strings.Contains(name, "/") || sdk.ValidatePath("/"+name) != nil {
		return fmt.Errorf("%q is not a node's name of at most %d bytes", name, maxName)
	}
	return nil
}

// CheckGroup returns an error if the hosts of a subtree cannot report at the path group. Inside the subtree, each report
// would be a change that causes the next report.
func CheckGroup(group, subtree string) error {
	if err := sdk.ValidatePath(group); err != nil {
		return err
	}
	if overlap(group, subtree) {
		return fmt.Errorf("%s and %s overlap; the hosts' reports need a path beside the subtree", group, subtree)
	}
	return nil
}

func overlap(a, b string) bool { return sdk.Below(a, b) || sdk.Below(b, a) }
