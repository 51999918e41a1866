package protection

import (
	"encoding/json"
	"fmt"
	"io"
	"strings"

	"github.com/grove-coordination/grove/cmd/internal/data/subtree"
	"github.com/grove-coordination/grove/sdk"
)

// The kinds of guards. Export files have these words.
const (
	kindSpace      = "space"
	kindSpaceQuota = "space quota"
	kindQuota      = "quota"
	kindRule       = "rule"
	kindEncryption = "encryption"
)

// Guard is one thing that has protected some nodes.
type Guard struct {
	Kind   string `json:"kind"`
	Name   string `json:"name,omitempty"`   // of a space or a rule
	Path   string `json:"path"`             // the root of a space or a quota, or the first node that a rule matches
	Limits string `json:"limits,omitempty"` // of a quota
}

// quotaFlags turns stored limits into the flags of 'grove quota set'.
var quotaFlags = strings.NewReplacer("countHardLimit=", "--nodes ", "byteHardLimit=", "--data ", "totalHardLimit=", "--total ")

// String describes the guard. It returns "" for a kind that this release does not know.
func (g Guard) String() string {
	switch g.Kind {
	case kindSpace:
		return fmt.Sprintf("the space %q at %s", g.Name, g.Path)
	case kindSpaceQuota:
		return fmt.Sprintf("the quota %q of the space at %s", g.Limits, g.Path)
	case kindQuota:
		return fmt.Sprintf("the quota %q of %s", quotaFlags.Replace(g.Limits), g.Path)
	case kindRule:
		return fmt.Sprintf("the rule %q for %s", g.Name, g.Path)
	case kindEncryption:
		return "encryption at rest"
	}
	return ""
}

// warning says that the guard is missing, and what to do about it.
func (g Guard) warning() string {
	return "the data comes back without " + g.String() + ": " + map[string]string{
		kindSpace:      "without a space only ACLs protect the nodes; 'grove space add' adds one",
		kindSpaceQuota: "'grove space set' sets it",
		kindQuota:      "the cluster shows you another one or none; 'grove quota set' sets it",
		kindRule:       "the cluster shows you no such rule in the mode enforce; 'grove validator install' adds it",
		kindEncryption: "the server does not confirm to you that it has a key; 'grove doctor' checks that",
	}[g.Kind]
}

// commentStart begins a line of an export file that has a guard as JSON. A line of a node's data is always indented.
const commentStart = "# protected by "

// WriteComments writes guards as comments of YAML.
func WriteComments(out io.Writer, guards []Guard) error {
	for _, g := range guards {
		text, _ := json.Marshal(g) // texts cannot fail
		if _, err := fmt.Fprintf(out, "%s%s\n", commentStart, text); err != nil {
			return err
		}
	}
	return nil
}

// OfFile returns the guards that an export file names, in its comments or in its nodes. It skips all other comments.
func OfFile(file subtree.File) (guards []Guard) {
	for i := range file.Nodes {
		for path, name := range file.Nodes[i].Spaces {
			guards = append(guards, Guard{Kind: kindSpace, Name: name, Path: path})
		}
	}
	for _, line := range file.Comments {
		var g Guard
		value, found := strings.CutPrefix(line, commentStart)
		if found && json.Unmarshal([]byte(value), &g) == nil && g.String() != "" && sdk.ValidatePath(g.Path) == nil {
			guards = append(guards, g)
		}
	}
	return guards
}

// WriteJSON writes an export with its spaces. It returns warnings for the other guards, because JSON has no comments.
func WriteJSON(out io.Writer, export *subtree.Export, guards []Guard) (warnings []string, err error) {
	spaces := make(map[string]string)
	for _, g := range guards {
		if g.Kind == kindSpace {
			spaces[g.Path] = g.Name
		} else {
			warnings = append(warnings, "a file in JSON does not record "+g.String()+", so no import can check that; a file in YAML does")
		}
	}
	return warnings, export.WriteJSON(out, spaces)
}
