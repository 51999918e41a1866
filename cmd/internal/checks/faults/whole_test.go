//go:build slow && planted

package faults

import (
	"cmp"
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/grove-coordination/grove/cmd/internal/checks/program"
	"github.com/grove-coordination/grove/cmd/internal/tools/soak"
	"github.com/grove-coordination/grove/cmd/internal/tools/soak/teams"
)

// wholeBugs has a bug for each main check of the whole soak. Each is a statement that the test puts before a line of a
// source file. BUG is true while that bug is on, and BUGAt if one of some records also has a text.
var wholeBugs = []struct {
	name, file, before, statement string
	isFound                       func(soak.Summary) bool
}{
	{
		"put-is-dropped", "adapters/etcd/internal/kv/service.go", "if err := checkPut(r); err != nil {",
		`if BUG && len(r.Value) > 1 && string(r.Value[len(r.Value)-2:]) == "5}" { return &pb.PutResponse{}, nil }`, fails(teams.Writes),
	},
	{
		"lock-does-not-wait", "adapters/etcd/internal/contest/queue.go", "revision, err := r.await(ctx)",
		"if BUG { return r.place, q.Cluster.Header(r.place.created), nil }", func(s soak.Summary) bool { return len(s.Locks.Overlaps) > 0 },
	},
	{
		"member-stamps-its-own-time", "core/machine.go", "timeEntry(n.opener.stopwatch, entry.Index, arrived)",
		`if n.cfg.ID == "n2" && BUGAt(entry.Records, "\"number\":1,") { entry.Time += 60_000 }`, fails(teams.Digests),
	},
	{
		"feed-ignores-the-login", "core/feed.go", "case s.KeepReadable(&got[i], r.login.who, r.whole, aclOf):",
		"case BUG:", fails(teams.Privacy),
	},
	{
		"batch-leaks-memory", "core/machine.go", "arrived := session.Elapsed()",
		`if len(batch) > 0 && BUGAt(batch[0].Records, "\"number\":") {
			go func(b []byte) { for i := range b { b[i] = 1 }; <-make(chan int); print(b) }(make([]byte, 4<<20))
		}`, fails(teams.Memory),
	},
	{
		"feed-is-not-woken", "core/feed.go", "outage, changed := r.all.outage.Current()",
		"if BUG && r.login != nil { grown = nil }", fails(teams.Watchers),
	},
	{
		"subscription-skips-changes", "core/feed/unread/log.go", "if !within(change.Path, roots) {",
		"if BUG && t.Zxid%5 == 0 { continue }", fails(teams.Streams),
	},
	{
		"subscription-loses-its-offset", "core/feed/subscribers/next.go", "c.defined = true",
		`if BUG && !c.defined && time.Now().UnixMicro()%20 == 0 {
			_, _ = c.propose(ctx, &subscriptions.Command{ID: v.sub.ID, Seek: &sdk.Position{Zxid: 1}}, nil)
		}`, fails(teams.Places),
	},
	{
		"mirror-splits-a-transaction", "sdk/mirror/host.go", "if len(changes) > 0 {",
		"if BUG && len(changes) > 1 { _ = send(Update{Changes: changes[:1]}) }", fails(teams.Sums),
	},
	{
		"removed-space-is-readable", "core/keys.go", "oldest := int64(math.MaxInt64)",
		"if BUG { return nil }", fails(teams.RemovedSpace),
	},
}

// neededFaults names the fault for each bug that shows only after one.
var neededFaults = map[string]string{"removed-space-is-readable": "new-space"}

func fails(check teams.Check) func(soak.Summary) bool {
	return func(s soak.Summary) bool { return s.Whole != nil && s.Whole.Checks[check].Failed > 0 }
}

func TestWholeSoakFindsPlantedBugs(t *testing.T) {
	binary := program.Build(t, program.GrovePackage, "-overlay", plantWholeBugs(t))
	for _, bug := range wholeBugs {
		t.Run(bug.name, func(t *testing.T) {
			if err := os.WriteFile(binary+".bug", []byte(bug.name), 0o600); err != nil {
				t.Fatal(err)
			}
			fault := cmp.Or(neededFaults[bug.name], "new-token")
			summary, err := soak.Run(t.Context(), soak.Config{
				Binary: binary, Dir: t.TempDir(), Whole: true, Faults: []string{fault}, Duration: time.Second, Every: 20 * time.Second,
			})
			t.Log(summary.String(), err) // a bug may also keep the run from ending well
			if !bug.isFound(summary) || summary.Good() {
				t.Error("the check has not found the bug")
			}
		})
	}
}

// bugSwitch reads the name of the bug from a file beside the program, because NATS does not get the server's environment.
const bugSwitch = `package %s
import ("bytes"; "os")
var %s = func() bool { program, _ := os.Executable(); name, _ := os.ReadFile(program + ".bug"); return string(name) == %q }()
func %[2]sAt(records [][]byte, text string) bool { return %[2]s && bytes.Contains(bytes.Join(records, nil), []byte(text)) }`

// plantWholeBugs writes copies of the source files with all bugs, and returns the file for go's flag -overlay.
func plantWholeBugs(t *testing.T) string {
	dir, copies := t.TempDir(), make(map[string]string)
	write := func(name, text string) string {
		if err := os.WriteFile(filepath.Join(dir, name), []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
		return filepath.Join(dir, name)
	}
	for i, bug := range wholeBugs {
		file, _ := filepath.Abs(filepath.Join("../../../..", bug.file))
		text, err := os.ReadFile(cmp.Or(copies[file], file))
		if err != nil || strings.Count(string(text), bug.before) != 1 {
			t.Fatalf("%s: %s must have %q once; error %v", bug.name, bug.file, bug.before, err)
		}
		isOn, pkg := fmt.Sprint("bug", i), filepath.Dir(file)
		planted := strings.ReplaceAll(bug.statement, "BUG", isOn) + "\n" + bug.before
		copies[file] = write(bug.name+".go", strings.Replace(string(text), bug.before, planted, 1))
		copies[filepath.Join(pkg, isOn+".go")] = write(isOn+".go",
			fmt.Sprintf(bugSwitch, filepath.Base(pkg), isOn, bug.name))
	}
	overlay, _ := json.Marshal(map[string]any{"Replace": copies})
	return write("overlay.json", string(overlay))
}
