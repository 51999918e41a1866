package nodes

import (
	"fmt"
	"os"
	"strings"
	"testing"

	"github.com/grove-coordination/grove/sdk"
)

func (c checkout) lacks(output string, texts ...string) {
	c.Helper()
	for _, text := range texts {
		if strings.Contains(output, text) {
			c.Errorf("%q is in %.900q", text, output)
		}
	}
}

// numbered returns pairs of name and data. The format gives the name of each number.
func numbered(count int, format, data string) (pairs []string) {
	for i := range count {
		pairs = append(pairs, fmt.Sprintf(format, i), data)
	}
	return pairs
}

func TestImportDirLeavesExcludedFilesAndTheirNodesAlone(t *testing.T) {
	withCheckout(t, func(c checkout) {
		c.files("a", "1", "d/.a.swp", "x", ".github/ci", "x", "broken", "->nowhere", "d/bad\n.swp", "x", "build", "2")
		const flags = " --exclude *.swp --exclude /.github --exclude broken --exclude build/"
		c.run("import DIR /c", 1, "is broken")
		c.run("import DIR /c"+flags, 0, "4 created")
		c.nodes("/c/d/.a.swp", "absent", "/c/.github", "absent", "/c/build", "2")

		for _, path := range []string{"/c/old/x.swp", "/c/old/x", "/c/d/build/out", "/c/broken"} {
			c.create(path, "kept", sdk.ModePersistent)
		}
		c.run("create /c/.github x world:anyone:a", 0, "/c/.github")
		c.files("a", "2")
		c.interfere(100, func() { c.create("/c/d/build/n", "", sdk.ModePersistentSequential) })
		c.run("import DIR /c --delete"+flags, 0, "1 changed, 2 deleted, 0 unchanged, 4 excluded kept")
		c.nodes("/c/old/x.swp", "kept", "/c/d/build/out", "kept", "/c/broken", "kept", "/c/old/x", "absent", "/c/build", "absent")

		c.files("old", "1")
		c.run("import DIR /c --delete"+flags, 1, "the excluded node /c/old/x.swp")
		c.run("import DIR /c --delete --exclude *", 1, "has no files")
		c.run("import DIR /c --exclude DIR/old", 1, `so write "/old"`)
		c.run("import DIR /c --exclude [a", 1, `--exclude "[a"`)
		c.run("import DIR --exclude a", 2, "only for")
	})
}

func TestImportDirAsksForTheModesOfPrivateFiles(t *testing.T) {
	withCheckout(t, func(c checkout) {
		c.files("bin/run", "x", "env", "x", "keys/key", "x", "link", "->keys/key", "plain", "x")
		c.chmod(0o755, "bin/run")
		c.chmod(0o640, "env")
		c.chmod(0o700, "keys")
		c.run("import DIR /c", 1, "3 of 5 files are private, such as DIR/env", "nothing is written")
		c.run("import DIR /c --dry-run", 1, "create /c/plain", "3 of 5 files are private")
		const named = "import DIR /c --host-mode env=0640 --host-mode keys=0600"
		c.run(named, 1, "DIR/link is private", "--mode '/link=0600', and confirm that with --host-mode '/link=0600'")
		c.run(named+" --host-mode link=private", 2, "--host-mode", "want an octal mode")
		c.nodes("/c", "absent")
		c.lacks(c.run(named+" --exclude link", 0, "DIR/bin/run is executable", "--mode '/bin/run=0755'"), "DIR/plain", "private")
		c.lacks(c.run(named+" --host-mode link=0600 --host-mode /bin/run=0755", 0, "1 created"), "warning")

		c.files(numbered(30, "f%d", "x")...) // as under umask 077
		for i := range 30 {
			c.chmod(0o600, fmt.Sprint("f", i))
		}
		c.chmod(0o700, "f7")
		c.run("import DIR /d", 1, "30 of 30 files are private", "DIR/f7 is executable", "umask", "--host-mode 0644")
		c.run("import DIR /d --host-mode 0644", 0, "31 created")
	})
}

// Git checks out each file with the mode 0644, so in a pipeline only --host-mode says that a file is private.
func TestDryRunPrintsNoPrivateContent(t *testing.T) {
	dryRunWithPrivateFile(t, 0o600)
	dryRunWithPrivateFile(t, 0o644)
	withCheckout(t, func(c checkout) {
		c.files("keys/db", "hunter", "link", "->keys/db", "open", "plain")
		c.lacks(c.run("import DIR /c --dry-run --host-mode keys=0640", 0, "+plain"), "hunter")
		c.lacks(c.run("import DIR /c --dry-run --host-mode 0600 --host-mode open=0644", 0, "+plain"), "hunter")
		c.chmod(0o600, "keys/db")
		c.lacks(c.run("import DIR /c --dry-run --host-mode 0644", 0, "+plain"), "hunter")
	})
}

func dryRunWithPrivateFile(t *testing.T, mode os.FileMode) {
	withCheckout(t, func(c checkout) {
		c.files("env", `"old-hunter"`, "gone", `"gone-hunter"`, "flat", `"flat-hunter"`, "open", `"first"`)
		c.run("import DIR /c", 0, "5 created")
		c.files("env", `"new-hunter"`, "flat/f", `"x"`, "open", `"second"`)
		c.chmod(mode, "env")
		for _, flag := range []string{"", " --json"} {
			c.lacks(c.run("import DIR /c --host-mode env=0600 --delete --dry-run"+flag, 0, "second", "private file"), "hunter")
			c.lacks(c.run("import DIR /c --host-mode env=0600 --delete --names-only"+flag, 0, "/c/open"), "hunter", "first", "second")
		}
		c.nodes("/c/open", `"first"`)

		const quoting = `"paths": ["/c/env", "/c/open"], "checks": [{"cel": "false", "message": "got {{new}}"`
		c.rule("warns", quoting+`, "warn": true}]`)
		c.lacks(c.run("import DIR /c --host-mode env=0600 --dry-run", 0, "got second", "because the file is private"), "hunter")
		c.rule("refuses", quoting+`}]`)
		c.rule("keeps", `"paths": ["/c/gone"], "kinds": ["delete"], "checks": [{"cel": "false", "message": "had {{old}}"}]`)
		c.lacks(c.run("import DIR /c --host-mode env=0600 --delete --dry-run", 1, "got second", "DIR/env: refused by refuses", "may quote deleted"), "hunter")
		c.lacks(c.run("import DIR /c --host-mode env=0600 --delete --dry-run --json", 1, `"refusedBy":"keeps"`), "hunter")
		c.lacks(c.run("import DIR /c --host-mode env=0600 --names-only", 1, "DIR/open: refused by refuses"), "hunter", "second")

		c.run("create /r x world:anyone:r", 0, "/r") // the rules now run in the command
		c.rule("local", `"paths": ["/r/env"], "checks": [{"cel": "false", "message": "got {{new}}", "warn": true}]`)
		c.lacks(c.run("import DIR /r --host-mode env=0600 --dry-run", 0, "DIR/env: warning of local"), "hunter")
	})
}

func TestDeleteRefusesASourceOfPlaceholders(t *testing.T) {
	withCheckout(t, func(c checkout) {
		c.create("/c/app", "1", sdk.ModePersistent)
		for i, files := range [][]string{
			{".gitkeep", ""}, {".keep", "for Git"}, {"d/e/.gitkeep", "", "d/.empty", "\n"}, {".gitignore", "*"},
			{".gitkeep", "", "README.md", "text"},
		} {
			c.files(files...)
			c.run("import DIR /c --delete --exclude *.md", 1, "refuses an empty source")
			c.run(fmt.Sprint("import DIR --exclude *.md /staging", i), 0, "created")
			c.run(fmt.Sprintf("cp -r --delete /staging%d /c", i), 1, "refuses an empty source")
		}
		c.nodes("/c/app", "1")
		for i, files := range [][]string{{".env", "a=1"}, {".gitkeep", "", "d/flag", ""}} {
			c.files(files...)
			c.run(fmt.Sprint("import DIR --delete /small", i), 0, "created")
			c.run(fmt.Sprintf("cp -r --delete /small%d /c", i), 0, "1 deleted")
		}
	})
}

func TestDryRunPrintsSizesInsteadOfLargeDiffs(t *testing.T) {
	withCheckout(t, func(c checkout) {
		long := strings.Repeat("line\n", 20_000)
		c.files("edited", long, "rewritten", long)
		c.run("import DIR /c", 0, "3 created")
		c.files("edited", long+"end\n", "rewritten", strings.ToUpper(long))
		c.run("import DIR /c --dry-run", 0, "+end\n", "/c/rewritten\ndiff left out: 100000 bytes before, 100000 bytes after")

		c.files(numbered(80, "f%d", long[:10_000])...)
		if out := c.run("import DIR /d --dry-run", 0, "for their size: 37, with 0 bytes before and 370000 bytes after"); len(out) > 530_000 {
			t.Errorf("the dry run prints %d bytes", len(out))
		}
	})
}

func TestImportStopsAfterTwentyRefusalsUnlessItSkipsThem(t *testing.T) {
	pairs := append(numbered(30, "n%02d", link("lost", 0)), "z", link("z", 0))
	forEachImport(t, pairs, func(c checkout, command string) {
		for _, flag := range []string{"", " --dry-run"} {
			c.lacks(c.run(command+flag, 1, "/n19: refused by link", "stops after 20 refusals"), "/n20: refused")
		}
		c.run(command+" --json", 1, `"moreRefusals":true`)
		c.lacks(c.run(command+" --skip-refused --dry-run", 1, "/n29: refused by link"), "stops after")
		c.nodes("/c", "absent")
		c.run(command+" --skip-refused", 1, "/n29: refused by link", "2 of 32 changes")
	})
	forEachImport(t, pairs[:40], func(c checkout, command string) {
		c.lacks(c.run(command, 1, "/n19: refused by link"), "stops after")
	})
	withCheckout(t, func(c checkout) {
		c.run("create /c x world:anyone:r", 0, "/c")
		c.rule("never", `"paths": ["/c/*"], "cel": "false"`)
		c.files(pairs...)
		c.run("import DIR /c --dry-run", 1, "stops after 20 refusals")
		c.run("import DIR /c --dry-run --skip-refused", 1, "DIR/z: refused by never", "and 30 more")
	})
}
