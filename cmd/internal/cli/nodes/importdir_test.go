package nodes

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/grove-coordination/grove/cmd/internal/cli"
	"github.com/grove-coordination/grove/cmd/internal/cli/clitest"
	"github.com/grove-coordination/grove/cmd/internal/system/network"
	"github.com/grove-coordination/grove/sdk"
	"github.com/grove-coordination/grove/sdk/client"
	"github.com/grove-coordination/grove/sdk/clienttest"
	"github.com/grove-coordination/grove/sdk/shared/simtest"
)

// checkout is a directory, a server to import it into, and another client of that server.
type checkout struct {
	*testing.T
	dir    string
	server *clienttest.Server
	other  *client.Client
}

func withCheckout(t *testing.T, story func(c checkout)) {
	simtest.Run(t, func(t *testing.T) {
		c := checkout{T: t, dir: t.TempDir(), server: clienttest.Start(t)}
		var err error
		if c.other, err = client.Dial(t.Context(), c.server.Config("other")); err != nil {
			t.Fatal(err)
		}
		defer c.other.Close()
		story(c)
	})
}

func (c checkout) check(err error) {
	c.Helper()
	if err != nil {
		c.Error(err)
	}
}

// files replaces the directory's content with pairs of name and data. The data "->TARGET" stands for a link.
func (c checkout) files(pairs ...string) {
	c.check(os.RemoveAll(c.dir))
	for i := 0; i < len(pairs); i += 2 {
		if target, link := strings.CutPrefix(pairs[i+1], "->"); link {
			c.check(os.Symlink(target, filepath.Join(c.dir, pairs[i])))
		} else {
			clitest.WriteFile(c.T, c.dir, pairs[i], pairs[i+1])
			c.chmod(0o644, pairs[i])
			for dir := filepath.Dir(pairs[i]); dir != "."; dir = filepath.Dir(dir) {
				c.chmod(0o755, dir)
			}
		}
	}
}

func (c checkout) chmod(mode os.FileMode, names ...string) {
	for _, name := range names {
		c.check(os.Chmod(filepath.Join(c.dir, name), mode))
	}
}

// run checks the status of a command, and that it prints each text once. It returns all output.
func (c checkout) run(line string, status int, texts ...string) string {
	c.Helper()
	var stderr strings.Builder
	ctx := network.With(c.Context(), oneServer{config: c.server.Config("shell")})
	out, err := clitest.Run(ctx, Commands, &stderr, strings.Fields(strings.ReplaceAll(line, "DIR", c.dir))...)
	out = strings.ReplaceAll(fmt.Sprint(out, stderr.String(), err), c.dir, "DIR")
	for _, text := range texts {
		if cli.ExitStatus(err) != status || strings.Count(out, text) != 1 {
			c.Errorf("%s: status %d, %.900q; want %d, %q", line, cli.ExitStatus(err), out, status, text)
		}
	}
	return out
}

func (c checkout) create(path, data string, mode sdk.CreateMode) {
	_, err := c.other.CreateParents(context.Background(), path, []byte(data), mode, nil)
	c.check(err)
}

func (c checkout) rule(name, keys string) {
	c.create("/grove/validators/"+name, "{"+keys+"}", sdk.ModePersistent)
}

// nodes checks pairs of path and data. The data may be "null" or "absent".
func (c checkout) nodes(pairs ...string) {
	c.Helper()
	for i := 0; i < len(pairs); i += 2 {
		data, _, err := c.other.Get(c.Context(), pairs[i])
		if err != nil {
			data = []byte("absent")
		} else if data == nil {
			data = []byte("null")
		}
		if string(data) != pairs[i+1] {
			c.Errorf("%s is %.80q, want %.80q", pairs[i], data, pairs[i+1])
		}
	}
}

// interfere calls write before each of the command's next transactions.
func (c checkout) interfere(times int, write func()) {
	c.server.Intercept("shell", func(kind sdk.OpKind) clienttest.Fault {
		if kind == sdk.OpMulti && times > 0 {
			times--
			write()
		}
		return clienttest.NoFault
	})
}

func TestImportDirFollowsTheFiles(t *testing.T) {
	withCheckout(t, func(c checkout) {
		const wide, marked = "\xff\xfea\x00\r\x00\n\x00", "\ufeffa\r\n"
		c.files("wide", wide, "d/配置 %", marked, "empty", "", "f", "1\n", ".git/HEAD", "x", "d/.git", "x")
		c.run("import DIR /a/c --dry-run", 0, "+++ DIR/f\n@@ -0,0 +1,1 @@\n+1\n", "binary data")
		c.nodes("/a", "absent")
		c.run("import DIR /a/c", 0, "6 created")
		c.nodes("/a/c/wide", wide, "/a/c/d/配置 %", marked, "/a/c/empty", "", "/a/c/d", "null")
		c.run("import DIR /a/c --json", 0, `"changes":[],"unchanged":4`)

		c.create("/a/c/up/host", "x", sdk.ModeEphemeral)
		c.run("setacl /a/c/f world:anyone:cr", 0, "<nil>")
		c.files("d", "", "f/g", "2")
		c.run("import DIR /a/c", 1, "only --delete")
		c.run("import DIR /a/c --delete", 0, "1 created, 2 changed, 3 deleted", "1 ephemeral kept")
		c.nodes("/a/c/d", "", "/a/c/f", "null", "/a/c/f/g", "2", "/a/c/wide", "absent", "/a/c/up/host", "x")
		c.run("set /a/c/f/g 3", 1, "not auth")
		for _, name := range []string{"up", "up/host"} {
			c.files(name, "y")
			c.run("import DIR /a/c --delete", 1, "ephemeral")
		}

		c.run("create /a/c/private x world:anyone:a", 0, "private")
		c.files("d", "new")
		c.run("import DIR /a/c --delete", 1, "/a/c/private")
		c.run("import DIR /a/c", 0, "1 changed, 0 deleted")
	})
}

func TestImportDirChecksItsSource(t *testing.T) {
	withCheckout(t, func(c checkout) {
		for cause, files := range map[string][]string{
			"no such file":   nil,
			"has no files":   {"d/.git", "x"},
			"out of the":     {"a", "1", "l", "->.."},
			"into .git":      {".git/config", "x", "l", "->.git/config"},
			"form a loop":    {"d/a", "1", "d/l", "->.."},
			"is broken":      {"a", "1", "l", "->l"},
			"have this name": {"a\nb", "1"},
		} {
			c.files(files...)
			c.run("import DIR /c --delete", 1, cause)
		}
		c.files("..2027/d/a", "1", "..data", "->..2027", "d", "->..data/d")
		c.run("import DIR / --delete", 1, "own nodes")
		c.run("import DIR --delete", 1, "'grove import DIR PATH' imports a directory")
		c.run("import DIR /c", 0, "3 created")
		c.nodes("/c/d/a", "1")
	})
}

func TestImportDirUnderRules(t *testing.T) {
	withCheckout(t, func(c checkout) {
		c.rule("object", `"paths": ["/c/**"], "defaults": true, "schema": {"type": "object", "properties": {"n": {"default": 1}}}`)
		c.rule("small", `"paths": ["/c/**"], "checks": [{"cel": "new.n < 5", "message": "n is high", "warn": true}]`)
		c.files("a", `{"n": 9}`, "d/empty", "", "d/number", "1")
		for _, flag := range []string{"", "--dry-run", "--split"} {
			c.run("import DIR /c "+flag, 1, "DIR/d/empty: refused by object", "DIR/d/number: refused by object", "and 1 more")
		}
		c.run("put /c/e --file DIR/d/empty", 1, "put /c/e: refused by object")
		c.nodes("/c", "absent")
		c.files("a", `{"n": 9}`+strings.Repeat(" ", 100_000), "d/b", "{}")
		c.run("import DIR /c --dry-run", 0, "n is high")
		c.run("import DIR /c", 0, "n is high", "DIR/d/b: a rule has added defaults")

		c.rule("sum", `"paths": ["/w/*"], "cel": "after.children(parent).map(p, after.data(p)).sum() == 100"`)
		c.files("a", "60", "b", "40")
		c.run("import DIR /w", 0, "3 created")
		c.files("a", "10", "c", "90")
		c.run("import DIR /w --delete", 0, "1 created, 1 changed, 1 deleted")

		c.rule("fixed", `"paths": ["/i/**"], "builtin": "immutable"`)
		c.files("empty", "")
		c.run("import DIR /i", 0, "2 created")
	})
}

func TestImportDirMeetsOtherWriters(t *testing.T) {
	withCheckout(t, func(c checkout) {
		overwrite := func() {
			_, err := c.other.Set(c.Context(), "/c/same", []byte("other"), sdk.AnyVersion)
			c.check(err)
		}
		c.create("/c/same", "1", sdk.ModePersistent)
		c.files("same", "1", "a", "1")
		c.interfere(1, overwrite)
		c.run("import DIR /c", 0, "1 created, 1 changed")

		c.create("/c/host", "", sdk.ModeEphemeral)
		c.files("same", "1", "a", "2")
		c.interfere(1, func() { c.create("/c/extra", "", sdk.ModePersistent) })
		c.run("import DIR /c --delete", 0, "delete /c/extra")

		c.files("same", "1", "a", "3")
		c.interfere(100, overwrite)
		c.run("import DIR /c --delete", 1, "another client", "nothing is written")
		c.nodes("/c/a", "2")
		c.interfere(100, func() { c.create("/c/lock-", "", sdk.ModeEphemeralSequential) })
		c.run("import DIR /c --delete", 0, "2 changed")

		c.server.LoseReplies("shell", sdk.OpMulti)
		c.run("import DIR /d --dry-run", 1, "did not answer")
		c.server.LoseReplies("shell", sdk.OpMulti)
		c.run("import DIR /d", cli.ExitUnknown, "may have been applied")
	})
}

func TestImportDirSplitsOnlyOnRequest(t *testing.T) {
	withCheckout(t, func(c checkout) {
		large := strings.Repeat("x", 600_000)
		c.rule("number", `"paths": ["/c/z"], "schema": {"type": "number"}`)
		c.files("d/a", large, "d/b", large, "z", "x")
		c.run("import DIR /c", 1, "--split allows")
		c.run("import DIR /c --split", 1, "DIR/z: refused")
		c.files("a", "1", "b", large+large)
		c.run("import DIR /c --split", 1, "DIR/b, with 1200000 bytes")
		c.nodes("/c", "absent")
		c.files("d/a", large, "d/b", large)
		c.run("import DIR /c --split", 0, "transactions")
		c.nodes("/c/d/a", large, "/c/d/b", large)
	})
}

func TestImportDirDryRunOfAReader(t *testing.T) {
	withCheckout(t, func(c checkout) {
		c.run("create /c x world:anyone:r", 0, "/c")
		c.files("a", "9")
		c.run("import DIR /c --dry-run", 1, "+9", "or read its rules")
		c.rule("small", `"paths": ["/c/*"], "checks": [{"cel": "new < 5", "message": "high", "warn": true}]`)
		c.run("import DIR /c --dry-run", 0, "that it can read: small", "DIR/a: warning of small")
		c.run("import DIR /c", 1, "nothing is written")
	})
}

func TestPutCreatesOrReplaces(t *testing.T) {
	withCheckout(t, func(c checkout) {
		c.run("put /a/b 1 --json", 0, `"version":0`)
		c.run("put /a/b 2 --json", 0, `"version":1`)
		c.run("put /a/empty --file - --json", 0, `"version":0`)
		c.nodes("/a", "null", "/a/b", "2", "/a/empty", "")
	})
}
