package doctor

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/grove-coordination/grove/core"
	"github.com/grove-coordination/grove/sdk/shared/simtest"
)

// The doctor must not advise deleting the temporary files of a running server, such as a snapshot that it is writing.
func TestDoctorLeavesFolderOfRunningServer(t *testing.T) {
	simtest.Run(t, func(t *testing.T) {
		dir := t.TempDir()
		node, err := core.Open(core.Config{ID: "n1", Dir: dir, PeerListener: simtest.Listen(t)})
		if err != nil {
			t.Fatal(err)
		}
		defer node.Close()
		if err := os.WriteFile(filepath.Join(dir, "snapshot.tmp"), nil, 0o600); err != nil {
			t.Fatal(err)
		}
		var found Findings
		CheckFolder(&found, dir, "")
		if got := fmt.Sprint(found); strings.Contains(got, "rm -r") || !strings.Contains(got, "without --data") {
			t.Error(got)
		}
	})
}

func TestUnfinishedDenialCountsAreLeftovers(t *testing.T) {
	for name, want := range map[string]string{"denial-counts": OK, "denial-counts.123": Warning} {
		dir := t.TempDir()
		if err := os.WriteFile(filepath.Join(dir, name), nil, 0o600); err != nil {
			t.Fatal(err)
		}
		var found Findings
		checkFiles(&found, dir)
		if !slices.ContainsFunc(found, func(f Finding) bool { return f.Check == "leftovers" && f.State == want }) {
			t.Errorf("%s: %+v", name, found)
		}
	}
}
