package nodes

import (
	"encoding/json"
	"fmt"
	"io"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/grove-coordination/grove/cmd/internal/cli"
	"github.com/grove-coordination/grove/cmd/internal/cli/clitest"
	"github.com/grove-coordination/grove/cmd/internal/system/network"
	"github.com/grove-coordination/grove/sdk"
	"github.com/grove-coordination/grove/sdk/clienttest"
)

// undoOf runs a command, and returns the command that undoes it, or "".
func (c checkout) undoOf(line string) string {
	c.Helper()
	ctx := network.With(c.Context(), oneServer{config: c.server.Config("shell")})
	out, err := clitest.Run(ctx, Commands, io.Discard, strings.Fields(strings.ReplaceAll(line, "DIR", c.dir)+" --json")...)
	c.check(err)
	var printed struct{ Undo string }
	c.check(json.Unmarshal([]byte(out), &printed))
	return strings.TrimPrefix(printed.Undo, "grove ")
}

// backToNow returns the command that rolls /c back to its present state.
func (c checkout) backToNow() string {
	c.check(c.other.Sync(c.Context(), "/"))
	return fmt.Sprintf("rollback /c --recursive --to %#x", c.other.LastZxid())
}

func (c checkout) set(path, data string) {
	_, err := c.other.Set(c.Context(), path, []byte(data), sdk.AnyVersion)
	c.check(err)
}

func (c checkout) remove(paths ...string) {
	for _, path := range paths {
		c.check(c.other.Delete(c.Context(), path, sdk.AnyVersion))
	}
}

func (c checkout) keepHistory(arguments string) { c.run("history on "+arguments, 0, "warning") }

func TestRollbackUndoesAnImportAndItself(t *testing.T) {
	withCheckout(t, func(c checkout) {
		c.keepHistory("/c")
		c.files("same", "s", "changed", "good", "empty", "", "gone/deep/file", "g", "file", "f", "dir/x", "x")
		first := c.undoOf("import DIR /c")
		c.files("same", "s", "changed", "bad", "empty", "full", "new/file", "n", "file/y", "y", "dir", "d")
		second := c.undoOf("import DIR /c --delete")
		bad := []string{"/c/changed", "bad", "/c/empty", "full", "/c/gone", "absent", "/c/new/file", "n", "/c/file", "null", "/c/file/y", "y", "/c/dir", "d"}

		c.run(second+" --dry-run", 0, "set    /c/changed\n", "delete /c/new\n", "dry run: 4 created, 4 changed, 3 deleted")
		c.nodes(bad...)
		again := c.undoOf(second)
		c.nodes("/c/changed", "good", "/c/empty", "", "/c/gone", "null", "/c/gone/deep/file", "g", "/c/new", "absent",
			"/c/file", "f", "/c/file/y", "absent", "/c/dir", "null", "/c/dir/x", "x")
		c.run(second, 0, "0 created, 0 changed, 0 deleted")
		c.run(again, 0, "to undo: grove rollback /c --recursive --revert ")
		c.nodes(bad...)

		c.run(first, 1, "have changed since that transaction")
		again = c.undoOf("rollback /c --recursive --to " + first[strings.LastIndex(first, "0x"):]) // that import has created the root
		c.nodes("/c", "absent")
		c.run(again, 0, "reverted")
		c.nodes(bad...)
	})
}

func TestRollbackToATime(t *testing.T) {
	withCheckout(t, func(c checkout) {
		c.keepHistory("/c")
		letPass(time.Second)
		early := cli.FormatTime(time.Now().Add(-time.Hour).UnixMilli())
		c.create("/c/a", "1", sdk.ModePersistent)
		_, stat, _ := c.other.Get(c.Context(), "/c/a")
		letPass(time.Second)
		c.set("/c/a", "2")
		c.run("rollback /c --recursive --to "+early, 1, "does not reach back")
		c.run("rollback /c --recursive --to "+cli.FormatTime(time.Now().Add(time.Hour).UnixMilli()), 2, "in the future")
		c.run("rollback /c --recursive --to 0x7fffffffffffffff", 1, "has not reached")
		c.run("rollback /c --recursive --to 1", 2, "each node has its own versions")
		c.run("rollback /c --to 0 --dry-run", 2, "need --recursive")
		c.run("rollback /grove --recursive --to 0x1", 2, "server's own nodes")
		c.run("rollback /c --recursive --to "+cli.FormatTime(stat.Mtime), 0, "1 changed")
		c.nodes("/c/a", "1")
	})
}

func TestRollbackRefusesAGapInTheHistory(t *testing.T) {
	stories := map[string]func(c checkout){
		"trimmed":               func(c checkout) { c.keepHistory("/c --keep 2"); c.set("/c/d/x", "2"); c.set("/c/d/x", "3") },
		"deleted and forgotten": func(c checkout) { c.keepHistory("/c --entries 2"); c.remove("/c/d/x") },
		"deleted before":        func(c checkout) { c.remove("/c/d/x"); c.keepHistory("/c") },
		"changed before":        func(c checkout) { c.set("/c/d/x", "2"); c.keepHistory("/c"); c.set("/c/d/x", "3") },
		"off for a part":        func(c checkout) { c.keepHistory("/c"); c.keepHistory("/c/d --keep 0"); c.remove("/c/d/x") },
	}
	for name, story := range stories {
		t.Run(name, func(t *testing.T) {
			withCheckout(t, func(c checkout) {
				c.create("/c/a", "1", sdk.ModePersistent)
				c.create("/c/d/x", "1", sdk.ModePersistent)
				back := c.backToNow()
				story(c)
				c.set("/c/a", "2")
				c.run(back, 1, "/c/d/x", "nothing is written")
				c.nodes("/c/a", "2")
			})
		})
	}
}

func TestRollbackRefusesAHiddenChangeWithoutNamingIt(t *testing.T) {
	withCheckout(t, func(c checkout) {
		c.keepHistory("/c")
		c.create("/c/a", "1", sdk.ModePersistent)
		c.run("create /c/secret password --auth ann:a --acl auth::cdrwa", 0, "/c/secret")
		back := c.backToNow()
		c.remove("/c/secret")
		c.set("/c/a", "2")
		c.run(back, 1, "rollback /c: this login may not read all nodes of the subtree; nothing is written")
		c.nodes("/c/a", "2")
	})
}

func TestRollbackOfAMistypedPathFails(t *testing.T) {
	withCheckout(t, func(c checkout) {
		c.keepHistory("/c")
		c.create("/c/a", "1", sdk.ModePersistent)
		back := c.backToNow()
		c.set("/c/a", "2")
		c.run(strings.Replace(back, "/c", "/typo", 1), 1, "rollback /typo: the node does not exist")
	})
}

func TestImportPrintsOnlyAnUndoThatWorks(t *testing.T) {
	withCheckout(t, func(c checkout) {
		c.files("a", "1")
		if undo := c.undoOf("import DIR /c"); undo != "" {
			c.Errorf("without a history: %s", undo)
		}
		c.keepHistory("/c --keep 1")
		c.files("a", "2")
		c.run("import DIR /c", 0, "note: no command to undo this change: the history of /c/a does not reach back")

		c.keepHistory("/c")
		large := strings.Repeat("x", 600<<10)
		c.create("/c/b", large, sdk.ModePersistent)
		c.create("/c/c", large, sdk.ModePersistent)
		undo := c.undoOf("import DIR /c --delete --overwrite")
		c.run(strings.TrimSuffix(undo, " --split"), 1, "too large for one transaction")
		c.run(undo, 0, "in 2 transactions")
		c.nodes("/c/b", large, "/c/c", large)
	})
}

func TestRollbackFailsAfterAnotherWrite(t *testing.T) {
	withCheckout(t, func(c checkout) {
		c.keepHistory("/c")
		c.create("/c/a", "1", sdk.ModePersistent)
		c.create("/c/b", "1", sdk.ModePersistent)
		back := c.backToNow()
		c.set("/c/a", "2")
		c.interfere(1, func() { c.set("/c/b", "2") })
		c.run(back, 1, "changed the subtree meanwhile, at /c; nothing is written")

		c.create("/c/lock", "", sdk.ModeEphemeral) // from now on, only the written nodes have checks
		c.interfere(1, func() { c.set("/c/a", "3") })
		c.run(back, 1, "changed the subtree meanwhile")
		c.nodes("/c/a", "3", "/c/b", "2")
		c.interfere(1, func() { c.remove("/c/lock") })
		c.run(back, 0, "2 changed")
	})
}

func TestRollbackAndTheKindsOfNodes(t *testing.T) {
	withCheckout(t, func(c checkout) {
		c.keepHistory("/c")
		c.create("/c/released", "", sdk.ModeEphemeral)
		for range 3 {
			c.create("/c/jobs/job-", "j", sdk.ModePersistentSequential)
		}
		c.remove("/c/jobs/job-0000000000", "/c/jobs/job-0000000001")
		for _, op := range []sdk.Op{
			{Kind: sdk.OpCreateContainer, Path: "/c/box", Mode: sdk.ModeContainer},
			{Kind: sdk.OpCreate, Path: "/c/box/x", Data: []byte("x")},
			{Kind: sdk.OpCreateTTL, Path: "/c/brief", Mode: sdk.ModeTTL, TTL: 1000},
		} {
			op.ACL = sdk.OpenACL()
			_, err := c.other.Do(c.Context(), op)
			c.check(err)
		}
		back := c.backToNow()
		c.remove("/c/released", "/c/jobs/job-0000000002", "/c/jobs", "/c/box/x")
		c.create("/c/locks/held", "h", sdk.ModeEphemeral)
		letPass(time.Minute)
		c.nodes("/c/box", "absent")

		c.run(back, 0, "4 created, 0 changed, 0 deleted", "expired: 1, such as /c/brief", "below them: 1, such as /c/locks")
		c.create("/c/jobs/job-", "next", sdk.ModePersistentSequential)
		c.nodes("/c/released", "absent", "/c/brief", "absent", "/c/locks/held", "h", "/c/box/x", "x",
			"/c/jobs/job-0000000002", "j", "/c/jobs/job-0000000003", "next")
	})
}

func TestRollbackKeepsASecretPrivate(t *testing.T) {
	withCheckout(t, func(c checkout) {
		c.keepHistory("/c")
		c.run("create -p /c/secret password --auth ann:a --acl auth::cdrwa", 0, "/c/secret")
		c.run("setacl /c world:anyone:cdrwa --auth ann:a", 0)
		back := c.backToNow() + " --auth ann:a"
		c.remove("/c/secret")
		c.run(back, 0, "1 created")
		c.run("get /c/secret", 1, "not authorized")
		c.run("get /c/secret --auth ann:a", 0, "password")

		c.remove("/c/secret")
		c.create("/c/secret", "public", sdk.ModePersistent)
		c.run(back, 1, "/c/secret now has readers that could not read version 0")
		c.nodes("/c/secret", "public")
		c.run(back+" --allow-new-readers", 0, "warning: /c/secret now has readers")
		c.nodes("/c/secret", "password")
	})
}

func TestRollbackAsksOnlyForChangedNodes(t *testing.T) {
	withCheckout(t, func(c checkout) {
		c.keepHistory("/c")
		var files []string
		for i := range 200 {
			files = append(files, fmt.Sprint("f", i), "1")
		}
		c.files(files...)
		c.undoOf("import DIR /c")
		back := c.backToNow()
		c.set("/c/f7", "2")
		var requests []sdk.OpKind
		c.server.Intercept("shell", func(kind sdk.OpKind) clienttest.Fault {
			requests = append(requests, kind)
			return clienttest.NoFault
		})
		c.run(back, 0, "1 changed")
		if requests = slices.DeleteFunc(requests, func(kind sdk.OpKind) bool { return kind == sdk.OpPing }); len(requests) > 50 {
			c.Errorf("%d requests", len(requests))
		}
	})
}

func TestRevertReadsNoOlderVersions(t *testing.T) {
	withCheckout(t, func(c checkout) {
		c.keepHistory("/c")
		readsOfRevert := func(path string, versions int) int32 {
			c.create(path, "0", sdk.ModePersistent)
			for i := range versions {
				c.set(path, fmt.Sprint(i+1))
			}
			var reads atomic.Int32
			c.server.Intercept("shell", func(kind sdk.OpKind) clienttest.Fault {
				if kind == sdk.OpGetData {
					reads.Add(1)
				}
				return clienttest.NoFault
			})
			c.run(fmt.Sprintf("rollback /c --recursive --revert %#x", c.other.LastZxid()), 0, "1 changed", "to undo: ")
			c.nodes(path, fmt.Sprint(versions-1))
			return reads.Load()
		}
		if few, many := readsOfRevert("/c/few", 1), readsOfRevert("/c/many", 20); few == 0 || many != few {
			c.Errorf("a revert makes %d reads with 1 version, and %d with 20", few, many)
		}
	})
}

func TestRollbackSeesAChangeOfAnACLBeforeItsPoint(t *testing.T) {
	withCheckout(t, func(c checkout) {
		c.keepHistory("/c")
		c.create("/c/a", "1", sdk.ModePersistent)
		since := c.other.LastZxid()
		c.run("setacl /c/a world:anyone:rw", 0)
		c.remove("/c/a")
		back := c.backToNow()
		c.create("/c/a", "1", sdk.ModePersistent)
		c.run(fmt.Sprintf("%s --if-unchanged-since %#x", back, since), 1, "later change: /c/a, created")
	})
}

func TestHistoryGivesOnlyFittingAdvice(t *testing.T) {
	withCheckout(t, func(c checkout) {
		c.create("/c/off/a", "1", sdk.ModePersistent)
		c.create("/c/a", "1", sdk.ModePersistent)
		c.keepHistory("/c")
		c.keepHistory("/c/off --keep 0")
		for _, line := range []string{"history PATH", "get --version 5 PATH", "diff PATH 0 5", "rollback PATH --to 5"} {
			c.run(strings.ReplaceAll(line, "PATH", "/c/a"), 1, "the history is on, but keeps no change of this node")
			c.run(strings.ReplaceAll(line, "PATH", "/c/off/a"), 1, "'grove history on' keeps one")
		}
		c.run("rollback /c --to 0", 0, "note: the children of /c are left alone")
	})
}

func TestRollbackObeysTheRules(t *testing.T) {
	withCheckout(t, func(c checkout) {
		c.keepHistory("/c")
		c.files("a", `{"n": 9}`, "b", `{"n": 8}`, "dir/x", "{}")
		c.undoOf("import DIR /c")
		c.files("a", `{"n": 1}`, "b", `{"n": 2}`, "dir", `{"n": 3}`)
		undo := c.undoOf("import DIR /c --delete")
		c.rule("object", `"paths": ["/c/**"], "defaults": true, "schema": {"type": "object", "properties": {"n": {"default": 1}}}`)
		c.rule("small", `"paths": ["/c/a", "/c/b"], "cel": "new.n < 5"`)
		for _, line := range []string{undo + " --dry-run", undo} {
			c.run(line, 1, "/c/a: refused by small", "/c/b: refused by small", "nothing is written")
		}
		c.nodes("/c/dir", `{"n": 3}`)
		c.remove("/grove/validators/small")
		c.run(undo, 0, "/c/dir/x: a rule has added defaults")
		c.nodes("/c/a", `{"n": 9}`, "/c/dir", "null")
	})
}
