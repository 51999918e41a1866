package nodes

import (
	"fmt"
	"regexp"
	"strings"
	"testing"

	"github.com/grove-coordination/grove/sdk"
)

// reviewed makes a dry run of a command, and returns the command that writes that plan.
func (c checkout) reviewed(line string) string {
	c.Helper()
	id := regexp.MustCompile(`(?m)^plan: (.*)$`).FindStringSubmatch(c.run(line+" --dry-run", 0, "plan: "))
	if id == nil {
		c.Fatalf("%s: no ID", line)
	}
	return line + " --plan " + id[1]
}

// lastTransaction returns the zxid of the last transaction of /c.
func (c checkout) lastTransaction() string {
	c.Helper()
	return regexp.MustCompile(`(?m)^0x\w+`).FindString(c.run("history -r /c --limit 1", 0, "ZXID"))
}

func TestCommandsWriteTheReviewedPlanOrNothing(t *testing.T) {
	for name, line := range map[string]string{
		"directory": "import DIR/new /c --delete --overwrite", "file": "import DIR/export --overwrite",
		"copy": "cp -r --delete /new /c", "rollback": "",
	} {
		t.Run(name, func(t *testing.T) {
			withCheckout(t, func(c checkout) {
				c.keepHistory("/c")
				c.files("new/db", "new", "new/same", "s", "export", "- {path: /c/db, data: new}\n- {path: /c/same, data: s}")
				c.run("import DIR/new /new", 0, "3 created")
				c.run("import DIR/new /c", 0, "3 created")
				if line == "" {
					line = c.backToNow()
				}
				c.set("/c/db", "old")

				apply := c.reviewed(line)
				c.set("/c/same", "hotfix")
				if out := c.run(apply, 1, "/c/same has other data", "set    /c/same", "nothing is written"); strings.Contains(out, "hotfix") {
					t.Errorf("the refusal shows data: %s", out)
				}
				c.nodes("/c/db", "old", "/c/same", "hotfix")

				apply = c.reviewed(line)
				c.before(sdk.OpMulti, func(n int) { c.set("/c/db", fmt.Sprint("race ", n)) })
				if out := c.run(apply, 1); strings.HasSuffix(out, "<nil>") {
					t.Errorf("after a write between the comparison and the transaction: %s", out)
				}
				c.nodes("/c/same", "hotfix")
				c.before(sdk.OpMulti, func(int) {})

				apply = c.reviewed(line)
				if again := c.reviewed(line); again != apply {
					t.Errorf("one plan has two IDs: %s, and %s", apply, again)
				}
				c.create("/elsewhere", "", sdk.ModePersistent)
				c.run(apply, 0, "<nil>")
				c.nodes("/c/db", "new", "/c/same", "s")
				c.run(apply, 1, "the plan has changed")
				c.run(line+" --plan=", 2, "not the ID of a plan")
			})
		})
	}
}

func TestPlanCoversItsSourceAndNewNodes(t *testing.T) {
	withCheckout(t, func(c checkout) {
		c.files("db", "new")
		c.run("import DIR /staging", 0, "2 created")
		c.create("/prod/db", "old", sdk.ModePersistent)
		const promote = "cp -r --delete /staging /prod"

		apply := c.reviewed(promote)
		c.create("/prod/hotfix", "h", sdk.ModePersistent)
		c.run(apply, 1, "/prod/hotfix is new", "delete /prod/hotfix")
		apply = c.reviewed(promote)
		c.set("/staging/db", "untried")
		c.run(apply, 1, "/staging/db has other data")
		apply = c.reviewed("import DIR /prod")
		c.files("db", "other")
		c.run(apply, 1, "the source, an option or an ACL differs")
		c.run(apply+" --skip-refused", 2, "a whole plan or nothing")
		c.nodes("/prod/db", "old", "/prod/hotfix", "h")
	})
}

func TestPlanCoversTheACLThatNewNodesInherit(t *testing.T) {
	for _, line := range []string{"import DIR/secrets /vault", "import DIR/secrets /vault/new", "cp -r /secrets /vault", "import DIR/export"} {
		withCheckout(t, func(c checkout) {
			const ann = " --auth ann:secret"
			c.files("secrets/key", "hunter2", "export", "- {path: /vault/key, data: hunter2}")
			c.run("import DIR/secrets /secrets", 0, "2 created")
			c.run("create /vault --acl auth::cdrwa,world:anyone:a"+ann, 0, "<nil>")
			open := func(int) {
				_, err := c.other.SetACL(c.Context(), "/vault", sdk.OpenACL(), sdk.AnyVersion)
				c.check(err)
			}
			apply := c.reviewed(line + ann)
			if strings.Contains(line, "export") { // its creates name the ACL, so a later change cannot open them
				open(0)
			} else {
				c.before(sdk.OpMulti, open)
			}
			c.run(apply, 1, "an ACL differs")
			c.nodes("/vault/key", "absent", "/vault/new", "absent")
		})
	}
}

func TestRevertRestoresKindsAndCountersButNoLeasedNode(t *testing.T) {
	for _, others := range []int{0, 70} { // the server condenses the deletes of a large transaction
		withCheckout(t, func(c checkout) {
			c.keepHistory("/c")
			c.fill("/c")
			for i := range others {
				c.create(fmt.Sprint("/c/z", i), "", sdk.ModePersistent)
			}
			want := c.export("/c")
			granted, err := c.other.Do(c.Context(), sdk.Op{Kind: sdk.OpGrantLease, TTL: 60_000})
			c.check(err)
			_, err = c.other.Do(c.Context(), sdk.Op{Kind: sdk.OpPut, Path: "/c/lock", Data: []byte("held"), Lease: granted.Attributes.Lease})
			c.check(err)
			want = strings.Replace(want, "- path: ROOT\n", fmt.Sprintf("- path: ROOT\n  sequence: %d\n", others+7), 1)
			c.run("delete -r /c", 0, "<nil>")
			c.run("rollback /c --revert "+c.lastTransaction(), 0, "had a lease or have expired: 1, such as /c/lock")
			if got := c.export("/c"); got != want {
				t.Errorf("got:\n%s\nwant:\n%s", got, want)
			}
		})
	}
}

func TestRevertKeepsLaterChangesOfOtherNodes(t *testing.T) {
	withCheckout(t, func(c checkout) {
		c.keepHistory("/c")
		c.files("db", "good\n", "old/gone", "g\n", "web", "1")
		c.undoOf("import DIR /c")
		c.files("db", "bad\n", "dir/added", "a\n", "web", "1")
		undo := c.undoOf("import DIR /c --delete --auth ann:secret")
		bad := c.lastTransaction()
		c.set("/c/web", "2")
		c.create("/c/dir/later", "l", sdk.ModePersistent)
		c.create("/c/lock", "", sdk.ModeEphemeral)

		listed := c.run("history -r /c", 0, "ZXID")
		if rows := regexp.MustCompile(`(?m)^`+bad+` .* digest:ann .* /c/`).FindAllString(listed, -1); len(rows) != 5 || strings.Contains(listed, "lock") {
			t.Errorf("the transactions are:\n%s", listed)
		}
		c.run("diff /c --transaction "+bad, 0, "-good\n+bad\n", "create /c/dir/added", "+a\n", "delete /c/old/gone", "-g\n")

		c.set("/c/db", "hotfix")
		c.run("rollback /c --revert "+bad, 1, "later change: /c/db, ", "/c/db has changed since", "nothing is written")
		c.nodes("/c/dir/added", "a\n")
		c.run("rollback /c --revert "+c.lastTransaction(), 0, "0 created, 1 changed, 0 deleted")

		c.interfere(1, func() { c.set("/c/db", "bad\n") })
		c.run(undo, 1, "meanwhile")
		c.interfere(1, func() { c.set("/c/web", "3") })
		c.run(undo, 0, "2 created, 1 changed, 1 deleted", "1, such as /c/dir")
		c.nodes("/c/db", "good\n", "/c/old/gone", "g\n", "/c/dir/added", "absent", "/c/dir/later", "l", "/c/web", "3")
		c.run("rollback /c/web --revert "+bad, 1, "has not created, set or deleted")
	})
}

func TestRevertRefusesEveryLaterChangeOfItsNodes(t *testing.T) {
	for node, later := range map[string]func(c checkout){
		"/c/set":         func(c checkout) { c.remove("/c/set") },
		"/c/added/child": func(c checkout) { c.create("/c/added/child", "", sdk.ModePersistent) },
		"/c/d/deleted":   func(c checkout) { c.create("/c/d/deleted", "other", sdk.ModePersistent) },
		"/c/d":           func(c checkout) { c.remove("/c/d/kept", "/c/d") },
	} {
		withCheckout(t, func(c checkout) {
			c.keepHistory("/c")
			c.files("set", "1", "d/deleted", "1", "d/kept", "1", "other", "1")
			c.undoOf("import DIR /c")
			c.files("set", "2", "added", "2", "d/kept", "1", "other", "2")
			undo := c.undoOf("import DIR /c --delete")
			later(c)
			c.run(undo, 1, node+" has changed since")
			c.nodes("/c/other", "2")
		})
	}
}

func TestHistoryOfASubtreeComesInPages(t *testing.T) {
	withCheckout(t, func(c checkout) {
		c.create("/c/first", "", sdk.ModePersistent)
		c.create("/busy", "", sdk.ModePersistent)
		for range 1100 { // more than the first step of the search
			c.set("/busy", "")
		}
		var files []string
		for i := range 103 {
			files = append(files, fmt.Sprint("f", i), "1")
		}
		c.files(files...)
		c.run("import DIR /c", 0, "103 created")
		c.run("create /c/secret --auth ann:a --acl auth::cdrwa", 0, "/c/secret")
		last := c.lastTransaction()
		c.run("history -r /c --limit 1", 0, "and 3 more", "--before "+last, "may not read are left out")
		if out := c.run("history -r /c --before "+last, 0, "/c/first"); strings.Contains(out, "secret") || strings.Contains(out, "--before") {
			t.Error(out)
		}
		c.run("history -r /typo", 1, "does not exist")
	})
}

func TestNumberTellsTwoVersionsApart(t *testing.T) {
	withCheckout(t, func(c checkout) {
		c.keepHistory("/c")
		c.create("/c/db", "good\n", sdk.ModePersistent)
		c.remove("/c/db")
		c.create("/c/db", "wrong\n", sdk.ModePersistent)
		for _, line := range []string{"rollback /c/db --to 0", "get /c/db --version 0", "diff /c/db 0 0"} {
			c.run(line, 1, "numbers 0 2 with --number")
		}
		c.run("get /c/db --number 0", 0, "good")
		c.run("get /c/db --number 1", 1, "does not have data with the number 1")
		c.run("diff /c/db --number 0 2", 0, "-good\n+wrong\n")
		c.run("rollback /c/db --number 0", 0, "number 0 as version 1")
		c.nodes("/c/db", "good\n")
	})
}

func TestDiffHasAnExitCode(t *testing.T) {
	withCheckout(t, func(c checkout) {
		c.keepHistory("/c")
		c.create("/c/a", "1", sdk.ModePersistent)
		c.create("/c/b", "1", sdk.ModePersistent)
		c.run("diff --exit-code /c/a /c/b", 0, "<nil>")
		c.set("/c/b", "2")
		c.run("diff --exit-code /c/a /c/b", 1, "+2")
		c.run("diff --exit-code /c/b 0 1", 1, "+2")
		c.run("diff --exit-code /c/b 1 1", 0, "<nil>")
		c.run("diff --exit-code /c/a /c/none", 2, "does not exist")
	})
}

func TestSplitCopiesADeepSubtree(t *testing.T) {
	withCheckout(t, func(c checkout) {
		path := ""
		for range 400 {
			path += "/level"
			c.create("/a"+path, strings.Repeat("x", 15_000), sdk.ModePersistent)
		}
		c.run("cp -r /a /b", 1, "--split allows")
		c.run("cp -r /a /b --split --names-only", 0, "dry run: 401 created")
		c.run("cp -r /a /b --split", 0, "401 created")
		c.run("diff -r /a /b --exit-code", 0, "<nil>")
	})
}
