package nodes

import (
	"fmt"
	"os"
	"os/signal"
	"strings"
	"syscall"
	"testing"

	"github.com/grove-coordination/grove/sdk"
)

// The import of a file handles SIGHUP. The runtime must start its goroutine for signals outside of virtual time.
func init() {
	signals := make(chan os.Signal, 1)
	signal.Notify(signals, syscall.SIGHUP)
	signal.Stop(signals)
}

// link returns the data of a node that names another node.
func link(to string, padding int) string {
	return fmt.Sprintf(`{"to": %q, "pad": %q}`, to, strings.Repeat("x", padding))
}

// forEachImport gives a story the commands that import pairs of name and data to /c, where each link needs its target.
func forEachImport(t *testing.T, pairs []string, story func(c checkout, command string)) {
	var items []string
	for i := 0; i < len(pairs); i += 2 {
		items = append(items, fmt.Sprintf(`{"path": "/c/%s", "data": %q}`, pairs[i], pairs[i+1]))
	}
	export := []string{"all.json", "[" + strings.Join(items, ",") + "]"}
	for command, files := range map[string][]string{"import DIR /c --split": pairs, "import DIR/all.json --split": export} {
		withCheckout(t, func(c checkout) {
			c.rule("link", `"paths": ["/c/*"], "cel": "after.has('/c/' + new.to)"`)
			c.files(files...)
			story(c, command)
		})
	}
}

// The names form a chain, which ends in two nodes that need each other.
func TestImportOrdersLargeTreeForRules(t *testing.T) {
	pairs := []string{"a", link("n30", 40_000), "n30", link("a", 40_000)}
	for i := range 30 {
		pairs = append(pairs, fmt.Sprint("n", i), link(fmt.Sprint("n", i+1), 40_000))
	}
	forEachImport(t, pairs, func(c checkout, command string) {
		c.run(command+" --dry-run", 0, "create /c/n30\n")
		c.nodes("/c", "absent")
		c.run(command, 0, "<nil>")
		for i := 0; i < len(pairs); i += 2 {
			c.nodes("/c/"+pairs[i], pairs[i+1])
		}
	})
}

// The server closes the connection at the trial of the whole ring. The outcome of a trial is never unknown.
func TestImportRefusesRingBeyondOneRequest(t *testing.T) {
	var pairs []string
	for i := range 6 {
		pairs = append(pairs, fmt.Sprint(i), link(fmt.Sprint((i+1)%6), 400_000))
	}
	forEachImport(t, pairs, func(c checkout, command string) { c.run(command, 1, "/5: refused by link") })
}

func TestImportListsAllRefusalsAndSkipsThemOnRequest(t *testing.T) {
	pairs := []string{"a", link("z", 0), "b", link("lost", 0), "d", link("b", 0), "z", link("a", 0)}
	forEachImport(t, pairs, func(c checkout, command string) {
		for _, flag := range []string{" --dry-run", ""} {
			c.run(command+flag, 1, "/d: refused by link", "--skip-refused")
			c.nodes("/c", "absent")
		}
		c.run(command+" --skip-refused", 1, "/d: refused by link", "3 of 5 changes")
		c.nodes("/c/a", pairs[1], "/c/b", "absent", "/c/d", "absent", "/c/z", pairs[7])
	})
}

func TestSkippedNodesKeepTheirNumberAndTheirSecret(t *testing.T) {
	withCheckout(t, func(c checkout) {
		c.run("--auth ann:x create /secret 5 auth::cdrwa", 0, "/secret")
		c.rule("number", `"paths": ["/q/*", "/secret"], "schema": {"type": "number"}`)
		c.files("f", `[{path: /q/j0000000000, data: x}, {path: /q/j0000000000/child}, {path: /q/j0000000001, data: "1"},
  {path: /secret, data: x, sequence: 7, acl: ["world:anyone:cdrwa"]}]`)
		c.run("--auth ann:x import DIR/f --overwrite --skip-refused", 1, "refuse 3 nodes", "it depends on /q/j0000000000")
		c.create("/q/j", "2", sdk.ModePersistentSequential)
		c.nodes("/q/j0000000002", "2", "/secret", "absent") // the other client may not read it
	})
}

// The dry run cannot judge the ring, so the import meets the refusal while it writes.
func TestImportDeletesAfterRefusalOnlyOnRequest(t *testing.T) {
	withCheckout(t, func(c checkout) {
		c.run("create -p /c/old 1", 0, "/c/old")
		c.rule("link", `"paths": ["/c/n*"], "cel": "after.has('/c/' + new.to)"`)
		c.files("n1", link("n2", 530_000), "n2", link("n1", 530_000))
		c.run("import DIR /c --delete --split", 1, "/n2: refused by link", "--skip-refused")
		c.nodes("/c/old", "1")
		c.run("import DIR /c --delete --skip-refused", 1, "/n2: refused by link", "1 of 3 changes")
		c.nodes("/c/old", "absent")
	})
}

// Each node fills a batch.
func TestImportOfFileStopsAtRealRefusal(t *testing.T) {
	withCheckout(t, func(c checkout) {
		c.run("create -p /c/d 1", 0, "/c/d")
		c.rule("link", `"paths": ["/c/*"], "cel": "new.to == 'good'"`)
		good, bad := link("good", 300_000), link("bad", 300_000)
		c.files("f.json", fmt.Sprintf(`[{"path": "/c/a", "data": %[1]q}, {"path": "/c/b", "data": %[2]q},
{"path": "/c/d", "data": %[1]q}, {"path": "/c/e", "data": %[2]q}]`, good, bad))
		c.run("import DIR/f.json --overwrite", 1, "0 of 4 changes", "--split allows")
		c.run("import DIR/f.json --overwrite --split", 1, "written: create /c/a\n/c/b: refused", "/c/e: refused", "1 of 4 changes")
		c.nodes("/c/d", "1")
		c.run("import DIR/f.json --overwrite --skip-refused", 1, "1 of 3 changes")
		c.nodes("/c/d", good)
	})
}

func TestImportOfFileHasTheFlagsOfADirectory(t *testing.T) {
	withCheckout(t, func(c checkout) {
		for _, path := range []string{"/c/app/old/x", "/c/beside", "/c/app/db"} {
			c.create(path, "1", sdk.ModePersistent)
		}
		c.create("/c/app/lock", "held", sdk.ModeEphemeral)
		c.files("f", `[{path: /c/app}, {path: /c/app/db, data: hunter}]`, "hollow", `[{path: /c/app}, {path: /c/app/.gitkeep}]`)
		c.run("import DIR/f --delete", 1, "/c/app exists")
		c.run("import DIR/hollow --overwrite --delete", 1, "refuses an empty source")
		c.run("import DIR/f --overwrite --delete --dry-run", 0, "delete /c/app/old/x\n")
		c.nodes("/c/app/old/x", "1")

		c.rule("quotes", `"paths": ["/c/app/db"], "checks": [{"cel": "false", "message": "got {{new}}"}]`)
		c.run("import DIR/f --overwrite --dry-run --json", 1, `"refusedBy":"quotes"`)
		for _, flag := range []string{"", " --json"} {
			c.lacks(c.run("import DIR/f --overwrite --names-only"+flag, 1, "would fail"), "hunter")
		}
		c.remove("/grove/validators/quotes")

		c.run("import DIR/f --overwrite --delete --wait-for /c/app/hosts", 2, "overlap")
		c.run("import DIR/f --overwrite --delete --wait-for /hosts", 1, "the change is written, but no host of /c/app is registered")
		c.nodes("/c/app/db", "hunter", "/c/app/old", "absent", "/c/app/lock", "held", "/c/beside", "1")

		c.run("import DIR/f --host-mode 0600", 2, "have ACLs, and no modes")
		c.run("import DIR /c --acl auth::r", 2, "get the ACL of their parent")
	})
}

func TestImportOfFileUndoesNoChangeByHandInSilence(t *testing.T) {
	withImported(t, "", func(c checkout) {
		c.files("all", `[{path: /c}, {path: /c/a, data: "1"}, {path: /c/b, data: "1"}]`, "b", `[{path: /c/b, data: "1"}]`)
		c.run("set /c/a hotfix", 0, succeeds)
		c.run("delete /c/b", 0, succeeds)
		for _, flag := range []string{" --dry-run", ""} {
			c.run("import DIR/b"+flag, 1, "conflict: /c/b was deleted")
		}
		c.nodes("/c/b", "absent")
		c.run("import DIR/all --overwrite --dry-run", 0, "overwrite: /c/a was changed", "overwrite: /c/b was deleted")
		c.run("import DIR/b --overwrite", 0, "overwrite: /c/b was deleted")

		c.files("a", "1", "b", "2") // the import of the file is no conflict, and has not accepted the other change
		c.lacks(c.run("import DIR /c", 1, "conflict: /c/a was changed"), "/c/b was")
	})
}
