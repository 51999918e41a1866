package nodes

import (
	"fmt"
	"strings"
	"testing"

	"github.com/grove-coordination/grove/cmd/internal/cli"
	"github.com/grove-coordination/grove/sdk"
	"github.com/grove-coordination/grove/sdk/clienttest"
)

// fill creates a subtree with every kind of persistent node.
func (c checkout) fill(root string) {
	c.create(root+"/配置 %", "\xff\x00", sdk.ModePersistent)
	c.create(root+"/empty", "", sdk.ModePersistent)
	c.run("create --ttl 1h "+root+"/ttl t", 0, "<nil>")
	c.run("create --container "+root+"/box", 0, "<nil>")
	c.run("create --acl world:anyone:rda "+root+"/fixed f", 0, "<nil>")
	for range 3 {
		c.create(root+"/queue/job-", "j", sdk.ModePersistentSequential)
	}
	c.remove(root+"/queue/job-0000000000", root+"/queue/job-0000000002")
}

func (c checkout) export(root string) string {
	return strings.ReplaceAll(c.run("export "+root, 0), root, "ROOT")
}

// before calls write before each request of a kind that the command sends, with the number of that request.
func (c checkout) before(wanted sdk.OpKind, write func(n int)) {
	n := 0
	c.server.Intercept("shell", func(kind sdk.OpKind) clienttest.Fault {
		if kind == wanted {
			n++
			write(n)
		}
		return clienttest.NoFault
	})
}

func TestCopyAndMoveKeepEveryKindOfNode(t *testing.T) {
	withCheckout(t, func(c checkout) {
		c.fill("/one")
		want := c.export("/one")
		c.run("cp -rp /one /x/two --dry-run", 0, "dry run: 8 created")
		c.run("mv -p /one /x/two --dry-run", 0, "dry run: 8 created, 0 changed, 8 deleted")
		c.nodes("/x", "absent")
		if out := c.run("cp -rp /one /x/two", 0, "8 created"); strings.Contains(out, "warning") {
			t.Error(out)
		}
		c.run("cp -r --delete /one /x/two --json", 0, `"changes":[]`)
		c.run("diff -r /one /x/two --json", 0, `{"differences":[]}`)
		c.run("mv /one /three", 0, "to undo: grove mv /three /one")
		c.nodes("/one", "absent")
		for _, root := range []string{"/x/two", "/three"} {
			if got := c.export(root); got != want {
				t.Errorf("%s:\n%s\nwant:\n%s", root, got, want)
			}
		}
	})
}

func TestCopyPromotesAndIsUndone(t *testing.T) {
	withCheckout(t, func(c checkout) {
		c.keepHistory("/b")
		for path, data := range map[string]string{"/a/db": "new\n", "/a/d/x": "", "/a/q/job-0000000007": "j", "/b/db": "old\n", "/b/gone": "g"} {
			c.create(path, data, sdk.ModePersistent)
		}
		c.create("/b/d", "value", sdk.ModePersistent)
		c.create("/b/q", "", sdk.ModeContainer)
		c.create("/a/lock", "", sdk.ModeEphemeral)
		c.create("/b/held", "h", sdk.ModeEphemeral)
		c.run("diff -r /b /a", 0, "-old\n+new\n", "only in the first: /b/gone", "only in the second: /a/d/x", "kinds: a container", "left out: 2")
		c.run("diff /b /a", 0, "only --recursive")
		c.run("cp -r /a /b", 0, "left out: 1, such as /a/lock", "originals do not have: 1, such as /b/q")
		c.nodes("/b/db", "new\n", "/b/d", "value", "/b/gone", "g", "/b/lock", "absent")
		undo := c.undoOf("cp -r --delete /a /b")
		c.nodes("/b/d", "null", "/b/gone", "absent", "/b/held", "h")
		c.run(undo, 0, "reverted")
		c.nodes("/b/d", "value", "/b/gone", "g")
		c.run("create -s /b/q/job- j", 0, "job-0000000008")
	})
}

func TestCopyAndMoveRefuse(t *testing.T) {
	withCheckout(t, func(c checkout) {
		c.create("/a/x", "1", sdk.ModePersistent)
		c.create("/b/x", "2", sdk.ModePersistent)
		c.create("/hollow", "", sdk.ModePersistent)
		c.create("/held/lock", "", sdk.ModeEphemeral)
		for i := range 3 {
			c.create(fmt.Sprint("/large/", i), strings.Repeat("x", 500<<10), sdk.ModePersistent)
		}
		c.run("create -p /closed/open o", 0, "<nil>")
		c.run("create --auth eve:secret --acl auth::cdrwa /closed/secret s", 0, "<nil>")
		for line, text := range map[string]string{
			"cp -r /a /a/x/y": "overlap", "mv /a/x /a": "overlap", "cp /a /c": "only --recursive", "mv /a /b": "/b exists",
			"cp -r --delete /hollow /b": "empty source", "cp -r --delete /none /b": "does not exist", "mv /held /c": "/held/lock is ephemeral",
			"cp -r --delete /closed /b": "/closed/secret", "mv /closed /c": "/closed/secret", "cp -r --delete /a /closed": "/closed/secret",
			"mv /large /c": "the move is too large", "cp -r /large /c": "--split allows", "cp -r /a /grove/x": "server's own",
			"cp /a/x /b": "such as /b/x", "cp -r --delete /a/x /b": "such as /b/x",
		} {
			c.run(line, 1, text)
		}
		c.nodes("/a/x", "1", "/b/x", "2", "/c", "absent", "/closed/open", "o")
		c.run("cp -r /large /c --split", 0, "4 created")
	})
}

func TestCopyGivesNoNewReadersInSilence(t *testing.T) {
	withCheckout(t, func(c checkout) {
		const ann = " --auth ann:secret"
		c.run("create --acl auth::cdrwa /private"+ann, 0, "<nil>")
		c.run("create /private/key hunter2"+ann, 0, "<nil>")
		c.create("/public", "", sdk.ModePersistent)
		c.run("cp -r /private /public"+ann, 1, "the data of /private/key gets new readers at /public/key: world:anyone")
		c.run("cp -r /private /public/new"+ann, 0, "2 created")
		c.nodes("/public/key", "absent", "/public/new/key", "absent") // this client may not read the copy
		if out := c.run("cp -r /private /public --allow-new-readers --dry-run"+ann, 0, "new readers"); strings.Contains(out, "hunter2") {
			t.Errorf("the dry run shows private data: %s", out)
		}
		c.run("cp -r /private /public --allow-new-readers"+ann, 0, "warning: the data of /private/key")
		c.nodes("/public/key", "hunter2")
		c.run("cp /public/key /private/back"+ann, 0, "1 created")
		c.nodes("/private/back", "absent")

		c.create("/keys", "", sdk.ModePersistent)
		_, err := c.other.Do(c.Context(), sdk.Op{Kind: sdk.OpCountRevisions, Path: "/keys"})
		c.check(err)
		c.run("mv /private /keys/p"+ann, 1, "etcd's clients")
		if out := c.run("cp /public/key /keys/50%25", 0, "1 created"); strings.Contains(out, "warning") {
			t.Error(out)
		}
		c.run("mv /keys/50%25 /keys/50%", 0, "etcd's clients do not see nodes such as /keys/50%,")

		c.create("/outer/keys", "", sdk.ModePersistent)
		_, err = c.other.Do(c.Context(), sdk.Op{Kind: sdk.OpCountRevisions, Path: "/outer/keys"})
		c.check(err)
		c.create("/mixed/first", "open", sdk.ModePersistent)
		c.create("/mixed/keys", "", sdk.ModePersistent)
		c.run("create --acl auth::cdrwa /mixed/keys/secret hunter2"+ann, 0, "<nil>")
		c.run("cp -r /mixed /outer"+ann, 1, "at /outer/keys/secret: etcd's clients")
	})
}

func TestCopyReadsOneInstant(t *testing.T) {
	for _, padding := range []int{0, 300 << 10} { // the source needs one request, or several
		withCheckout(t, func(c checkout) {
			value := func(n int) string { return fmt.Sprint(n, strings.Repeat(" ", padding)) }
			c.create("/a/x", value(0), sdk.ModePersistent)
			c.create("/a/y", value(0), sdk.ModePersistent)
			c.create("/a/lock", "", sdk.ModeEphemeral)
			c.before(sdk.OpMultiRead, func(n int) {
				if n == 1 {
					c.create("/a/new", "n", sdk.ModePersistent)
				}
				if n <= 3 {
					c.set("/a/x", value(n))
					c.set("/a/y", value(n))
				}
			})
			c.run("cp -r /a /b", 0, "4 created")
			c.before(sdk.OpMultiRead, func(int) {})
			c.run("diff -r /a /b --json", 0, `{"differences":[]}`)
			c.remove("/a/lock")
			c.before(sdk.OpMultiRead, func(n int) { c.create(fmt.Sprint("/a/", n), "", sdk.ModePersistent) })
			c.run("cp -r /a /c", 1, "keep changing")
		})
	}
}

func TestMoveLosesNoConcurrentWrite(t *testing.T) {
	withCheckout(t, func(c checkout) {
		c.create("/a/d/x", "1", sdk.ModePersistent)
		writes := []func(){
			func() { c.set("/a/d/x", "2") },
			func() { c.create("/a/d/x/child", "c", sdk.ModePersistent) },
			func() { c.set("/a", "root") },
			func() {
				_, err := c.other.SetACL(c.Context(), "/a/d/x/child", []sdk.ACL{{Perms: sdk.PermRead, Identity: sdk.Anyone}}, sdk.AnyVersion)
				c.check(err)
			},
		}
		c.interfere(len(writes), func() { writes[0](); writes = writes[1:] })
		c.run("mv /a /b", 0, "4 created")
		c.nodes("/a", "absent", "/b", "root", "/b/d/x", "2", "/b/d/x/child", "c")
		c.run("getacl /b/d/x/child", 0, "world:anyone:r\n")

		c.interfere(100, func() { c.set("/b", "busy") })
		c.run("mv /b /a", 1, "another client has changed", "nothing is written")
		c.interfere(1, func() { c.create("/b/lock", "", sdk.ModeEphemeral) })
		c.run("mv /b /a", 1, "/b/lock is ephemeral")
		c.nodes("/a", "absent", "/b/lock", "")

		c.remove("/b/lock")
		c.server.Intercept("shell", func(kind sdk.OpKind) clienttest.Fault {
			if kind == sdk.OpMulti {
				return clienttest.LoseReply
			}
			return clienttest.NoFault
		})
		c.run("mv /b /a", cli.ExitUnknown, "may have been applied")
		c.run("mv /b /a", 1, "if an earlier move got no answer, look at /a")
		c.nodes("/a/d/x", "2", "/b", "absent")
	})
}

func TestMoveObeysAndNamesRules(t *testing.T) {
	withCheckout(t, func(c checkout) {
		c.create("/a/x", "500", sdk.ModePersistent)
		c.rule("old", `"paths": ["/a/*"], "cel": "true"`)
		c.rule("short", `"paths": ["/strict/*"], "cel": "new < 5"`)
		c.run("mv /a /strict", 1, "/strict/x: refused by short")
		c.nodes("/a/x", "500", "/strict", "absent")
		c.run("mv /a /b", 0, `the rule "old" for /a`)
	})
}

func TestUnchangedSinceRefusesAfterALaterChange(t *testing.T) {
	withCheckout(t, func(c checkout) {
		c.keepHistory("/c")
		c.files("site", "good", "access", "allow")
		c.undoOf("import DIR /c")
		c.files("site", "typo", "access", "allow")
		first := strings.Replace(c.undoOf("import DIR /c"), "--revert", "--if-unchanged-since", 1)
		c.files("site", "typo", "access", "deny")
		second := c.undoOf("import DIR /c")
		c.run(first, 1, "later change: /c/access, ", "nothing is written")
		c.run(first+" --json", 1, `{"later":["/c/access"]}`)
		c.nodes("/c/site", "typo", "/c/access", "deny")
		c.run(second, 0, "1 changed")

		c.interfere(1, func() { c.create("/c/late", "", sdk.ModePersistent) })
		c.run(first, 1, "meanwhile")
		c.remove("/c/late")
		c.run(first, 0, "1 changed")
		c.nodes("/c/site", "good", "/c/access", "allow")
	})
}

func TestUndoRefusesToDeleteANodeWithALaterACL(t *testing.T) {
	withCheckout(t, func(c checkout) {
		c.keepHistory("/c")
		c.files("site", "good")
		c.undoOf("import DIR /c")
		c.files("site", "typo", "access", "allow")
		undo := c.undoOf("import DIR /c")
		c.run("setacl /c/site world:anyone:rwa", 0)
		c.run(undo+" --dry-run", 0, "1 changed, 1 deleted")

		c.run("setacl /c/access world:anyone:ra", 0)
		c.run(undo, 1, "later change: /c/access, ", "nothing is written")
		c.run(undo+" --json", 1, `{"later":["/c/access"]}`)
		c.nodes("/c/site", "typo", "/c/access", "allow")
	})
}

func TestCopyCreatesMissingParentsOnlyOnRequest(t *testing.T) {
	withCheckout(t, func(c checkout) {
		c.create("/a/x", "1", sdk.ModePersistent)
		for _, line := range []string{"cp -r /a /typo/q/r", "mv /a /typo/r"} {
			c.run(line, 1, "/typo: ", "--parents creates")
		}
		c.nodes("/typo", "absent")
		c.run("mv --parents /a /new/r", 0, "2 created")
	})
}

func TestCopySeesANodeThatReturnsBesideALock(t *testing.T) {
	withCheckout(t, func(c checkout) {
		c.create("/a/lock", "", sdk.ModeEphemeral)
		c.create("/a/x", "old", sdk.ModePersistent)
		c.create("/a/y", "old", sdk.ModePersistent)
		c.run("cp -r /a /b", 0, "3 created")
		awaited := sdk.OpGetChildren2
		c.server.Intercept("shell", func(kind sdk.OpKind) clienttest.Fault {
			switch {
			case kind != awaited:
			case kind == sdk.OpGetChildren2:
				awaited = sdk.OpGetNode
			case kind == sdk.OpGetNode: // the command has listed the node, and has not read it
				c.remove("/a/x")
				awaited = sdk.OpMultiRead
			case kind == sdk.OpMultiRead:
				c.create("/a/x", "new", sdk.ModePersistent)
				c.set("/a/y", "new")
				awaited = sdk.OpMulti
			}
			return clienttest.NoFault
		})
		c.run("cp -r --delete /a /b", 0, "2 changed, 0 deleted")
		c.nodes("/b/x", "new", "/b/y", "new")
	})
}

// The data of an etcd root says up to which revision its own keys are compacted.
func TestCopyOfAllKeysLeavesTheCompactionAlone(t *testing.T) {
	withCheckout(t, func(c checkout) {
		const own, foreign = `{"compacted":1}`, `{"compacted":9000}`
		for root, data := range map[string]string{"/staging": foreign, "/prod": own, "/hollow": foreign} {
			c.create(root, data, sdk.ModePersistent)
			_, err := c.other.Do(c.Context(), sdk.Op{Kind: sdk.OpCountRevisions, Path: root})
			c.check(err)
		}
		c.create("/staging/key", "v", sdk.ModePersistent)
		c.run("cp -r --delete /staging /prod", 0, "1 created, 0 changed")
		c.run("diff -r /staging /prod --json", 0, `{"differences":[]}`)
		c.run("cp -r --delete /hollow /prod", 1, "empty source")
		c.create("/backup", foreign, sdk.ModePersistent)
		c.create("/backup/key", "v", sdk.ModePersistent)
		c.run("cp -r /backup /prod", 0, "warning: /prod is the root of etcd's keys")
		c.nodes("/prod", own, "/prod/key", "v")
	})
}

func TestCopyTellsUsersOfOneNameApart(t *testing.T) {
	withCheckout(t, func(c checkout) {
		c.run("create --acl auth::cdrwa /private hunter2 --auth app:secret", 0, "<nil>")
		c.run("create --acl digest:app:dGhlaXJzdGhlaXJzdGhlaXJzdGg=:r,auth::cdrwa /shared --auth app:secret", 0, "<nil>")
		c.run("cp /private /shared --auth app:secret", 1, "new readers at /shared: digest:app")
	})
}

// 'grove login' makes its profile the default, so both sides can be the same cluster by mistake.
func TestProfileOfTheOwnClusterIsNoOtherCluster(t *testing.T) {
	withCheckout(t, func(c checkout) {
		c.create("/a/b/x", "1", sdk.ModePersistent)
		c.files("own.yaml", "server: "+cli.DefaultServers+"\n", "other.yaml", "server: staging.example\n")
		for _, line := range []string{"cp -r /a /a", "cp -r --delete /a/b /a", "diff -r /a /a"} {
			c.run(line+" --from-profile DIR/own.yaml", 1, "both paths are in one cluster")
		}
		c.run("cp -r /a /c --from-profile DIR/own.yaml", 0, "3 created")
		c.run("cp -r /a /a --from-profile DIR/other.yaml", 0, "3 unchanged")
	})
}

func TestSplitImportPrintsNoUndoOfAChangeBetweenItsTransactions(t *testing.T) {
	withCheckout(t, func(c checkout) {
		c.keepHistory("/c")
		c.files("a", "old")
		c.undoOf("import DIR /c")
		large := strings.Repeat("x", 400<<10)
		c.files("a", "mine", "b", large, "c", large, "d", large)
		c.before(sdk.OpMulti, func(int) {
			if data, _, _ := c.other.Get(c.Context(), "/c/a"); string(data) == "mine" {
				c.set("/c/a", "theirs")
			}
		})
		c.run("import DIR /c --split", 0, "would also revert another client's change of /c/a")
		c.nodes("/c/a", "theirs")
	})
}
