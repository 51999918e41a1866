package doctor

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/grove-coordination/grove/core"
	"github.com/grove-coordination/grove/sdk/simtest"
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
