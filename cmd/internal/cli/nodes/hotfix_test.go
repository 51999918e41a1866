package nodes

import (
	"fmt"
	"math/rand/v2"
	"regexp"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/grove-coordination/grove/sdk"
	"github.com/grove-coordination/grove/sdk/clienttest"
	"github.com/grove-coordination/grove/sdk/history"
)

const succeeds = "<nil>"

// withImported tells a story that begins after the first import to /c, under a policy with some flags.
func withImported(t *testing.T, flags string, story func(c checkout)) {
	withCheckout(t, func(c checkout) {
		c.run("history on /c "+flags, 0, succeeds)
		c.files("a", "1", "b", "1", "d/x", "1")
		c.run("import DIR /c", 0, "5 created")
		story(c)
	})
}

func (c checkout) revertLast(root, path string) {
	c.Helper()
	changes, err := history.Changes(c.Context(), c.other, path)
	if err != nil {
		c.Fatal(err)
	}
	c.run(fmt.Sprintf("rollback %s --revert %d", root, changes[len(changes)-1].Zxid), 0, "reverted")
}

func TestImportRefusesEachKindOfChangeByHand(t *testing.T) {
	for command, conflict := range map[string]string{
		"set /c/a 2":       "/c/a was changed",
		"create /c/new 2":  "/c/new was created",
		"delete /c/a":      "/c/a was deleted",
		"delete -r /c/d":   "/c/d/x was deleted",
		"delete -r /c":     "/c/d/x was deleted",
		"mv /c/a /c/moved": "/c/moved was created",
	} {
		t.Run(command, func(t *testing.T) {
			withImported(t, "", func(c checkout) {
				c.run(command, 0, succeeds)
				c.files("a", "1", "b", "1", "d/x", "1", "merged", "1")
				c.run("import DIR /c --delete --dry-run", 1, "conflict: "+conflict, "create /c/merged")
				c.run("import DIR /c --delete --split", 1, "conflict: "+conflict, "nothing is written")
				c.run("import DIR /c --delete --skip-refused", 1, "conflict: "+conflict)
				c.nodes("/c/merged", "absent")
				c.run("import DIR /c --delete --overwrite", 0, "overwrite: "+conflict)
				c.files("b", "2")
				c.run("import DIR /c --delete", 0, "1 changed")
			})
		})
	}
}

func TestImportAcceptsWhatIsNoChangeByHand(t *testing.T) {
	withImported(t, "", func(c checkout) {
		c.run("setacl /c/a world:anyone:crwa", 0, succeeds)
		c.create("/staging", "promoted", sdk.ModePersistent)
		c.run("cp /staging /c/b", 0, "1 changed")
		c.create("/c/lock", "", sdk.ModeEphemeral)
		c.check(c.other.Delete(c.Context(), "/c/lock", sdk.AnyVersion))
		c.files("a", "2", "b", "2", "lock", "2")
		printed := c.run("import DIR /c --delete", 0, "1 created, 2 changed, 2 deleted")
		c.run(regexp.MustCompile(`rollback /c .*`).FindString(printed), 0, "reverted")
		c.run("import DIR /c --delete", 0, "1 created, 2 changed, 2 deleted")

		c.run("rollback /c/a --to 0", 0, "restored")
		c.run("import DIR /c", 1, "conflict: /c/a was changed")
	})
}

func TestTheUndoOfAnOverwriteProtectsTheHotfixAgain(t *testing.T) {
	withImported(t, "", func(c checkout) {
		c.run("set /c/a hot", 0, succeeds)
		c.run("create /c/new hot", 0, succeeds)
		c.run("delete /c/d/x", 0, succeeds)
		c.files("a", "1", "b", "2", "d/x", "1")
		printed := c.run("import DIR /c --delete --overwrite", 0, "1 created, 2 changed, 1 deleted")
		c.run(regexp.MustCompile(`rollback /c .*`).FindString(printed), 0, "reverted")
		c.run("import DIR /c --delete", 1, "conflict: /c/a ", "conflict: /c/new ", "conflict: /c/d/x ", "and 2 more")
	})
}

func TestAFileWithALineEndAdoptsAHotfix(t *testing.T) {
	withImported(t, "", func(c checkout) {
		c.run("set /c/a west", 0, succeeds)
		c.files("a", "west \n")
		c.run("import DIR /c", 1, "conflict: /c/a")
		c.files("a", "west\n")
		c.run("import DIR /c", 0, "1 changed")

		c.run("set /c/a east", 0, succeeds)
		c.run("set /c/a west", 0, succeeds)
		c.files("a", "north\n")
		c.run("import DIR /c", 0, "1 changed")
	})
}

func TestTheFirstImportUnderAHistoryHasNoConflict(t *testing.T) {
	withCheckout(t, func(c checkout) {
		c.files("a", "1", "b", "1")
		c.run("import DIR /c", 0, "3 created")
		c.run("set /c/a 2", 0, succeeds)
		c.run("import DIR /c", 0, "1 changed")
		for range 2 {
			c.run("history on /c", 0, succeeds)
			c.run("set /c/a 2", 0, succeeds)
			c.files("a", "2", "b", "1")
			c.run("import DIR /c", 0, "0 changed")
			c.run("history /c", 1, "keeps no change of this node")
			c.run("set /c/b 2", 0, succeeds)
			c.files("a", "3", "b", "1")
			c.run("import DIR /c", 1, "conflict: ", "conflict: /c/b")
			c.run("history off /c", 0, succeeds)
			c.run("import DIR /c", 0, "2 changed")
		}
	})
}

func TestAHotfixOutlastsTheLimitsOfTheHistory(t *testing.T) {
	withImported(t, "--keep 2 --age 1h", func(c checkout) {
		for i := range 5 {
			c.run(fmt.Sprint("set /c/a hot", i), 0, succeeds)
		}
		c.run("import DIR /c", 1, "conflict: /c/a was changed by ")
		time.Sleep(2 * time.Hour)
		synctest.Wait()
		c.run("delete /c/d/x", 0, succeeds)
		c.run("history /c/a", 1, "keeps no change")
		c.files("a", "1", "b", "2", "d/x", "1")
		c.run("import DIR /c", 1, "conflict: /c/a was changed by a writer that the history does not name", "conflict: /c/d/x", "and 1 more")
	})
}

func TestAnExcludedHotfixOutlastsTheLimitsOfTheHistory(t *testing.T) {
	withImported(t, "--age 1h", func(c checkout) {
		c.run("set /c/a hot", 0, succeeds)
		time.Sleep(2 * time.Hour)
		synctest.Wait()
		c.files("a", "1", "b", "2", "d/x", "1")
		c.run("import DIR /c --exclude a", 0, "1 changed")
		c.run("history /c/a", 1, "keeps no change")
		c.run("import DIR /c", 1, "conflict: /c/a was changed")
	})
}

func TestImportsOfParentsAndChildrenKnowEachOther(t *testing.T) {
	withImported(t, "", func(c checkout) {
		c.run("set /c/d/x 2", 0, succeeds)
		c.files("x", "1")
		c.run("import DIR /c/d", 1, "conflict: /c/d/x")
		c.files("x", "2")
		c.run("import DIR /c/d", 0, "0 changed")
		c.files("d/x", "3")
		c.run("import DIR /c", 0, "1 changed")

		c.run("set /c/d/x 4", 0, succeeds)
		c.run("import DIR /c --exclude x", 0, "0 changed")
		c.run("import DIR /c --exclude d", 0, "0 changed")
		c.run("import DIR /c", 1, "conflict: /c/d/x")

		c.run("history on /p/sub", 0, succeeds)
		c.files("x", "1")
		c.run("import DIR /p/sub", 0, "2 created")
		c.run("set /p/sub/x 2", 0, succeeds)
		c.files("other", "1")
		c.run("import DIR /p", 0, "1 created")
		c.run("set /p/other 2", 0, succeeds) // it has no history
		c.files("other", "1", "sub/x", "1")
		c.run("import DIR /p", 1, "conflict: ", "conflict: /p/sub/x")
	})
}

func TestManyNodesWithoutFilesKeepTheirProtection(t *testing.T) {
	withImported(t, "", func(c checkout) {
		for i := range 300 {
			c.create(fmt.Sprint("/c/n", i), "hand", sdk.ModePersistent)
		}
		for i := range 2 {
			c.files("a", fmt.Sprint("merge", i))
			c.run("import DIR /c", 0, "1 changed")
		}
		c.files("n299", "file")
		c.run("import DIR /c", 1, "conflict: /c/n299 was created")
	})
}

func TestAHotfixDuringAnImportStays(t *testing.T) {
	for _, kind := range []sdk.OpKind{sdk.OpMulti, sdk.OpRecordImport} {
		withImported(t, "", func(c checkout) {
			c.server.Intercept("shell", func(sent sdk.OpKind) clienttest.Fault {
				if sent == kind {
					_, err := c.other.Set(c.Context(), "/c/a", []byte("hot"), sdk.AnyVersion)
					c.check(err)
					kind = sdk.OpError
				}
				return clienttest.NoFault
			})
			c.files("a", "1", "b", "2")
			c.run("import DIR /c", 0)
			c.run("import DIR /c", 1, "conflict: /c/a")
			c.nodes("/c/a", "hot")
		})
	}
}

func TestOverwriteUndoesOnlyTheReviewedHotfix(t *testing.T) {
	withImported(t, "", func(c checkout) {
		planOf := func(flags string, status int) string {
			printed := c.run("import DIR /c --dry-run "+flags, status, "set    /c/a")
			return strings.TrimPrefix(regexp.MustCompile(`plan: \S+`).FindString(printed), "plan: ")
		}
		c.run("set /c/a 2", 0, succeeds)
		if id := planOf("", 1); id != "" {
			t.Errorf("a dry run with a conflict has the plan %s", id)
		}
		id := planOf("--overwrite", 0)
		c.run("import DIR /c --plan "+id, 1, "conflict: /c/a")
		c.run("set /c/b 2", 0, succeeds)
		c.run("import DIR /c --overwrite --plan "+id, 1, "the plan has changed")
		c.run("set /c/b 1", 0, succeeds)
		c.run("import DIR /c --overwrite --plan "+id, 0, "1 changed")
	})
}

func TestAnImportReadsOnlyTheHistoryOfItsChanges(t *testing.T) {
	withImported(t, "", func(c checkout) {
		var files []string
		for i := range 100 {
			files = append(files, fmt.Sprint("f", i), "1")
		}
		c.files(files...)
		c.run("import DIR /c --delete", 0, "100 created")
		c.run("import DIR /c --delete", 0, "100 unchanged")
		sent := make(map[sdk.OpKind]int)
		c.server.Intercept("shell", func(kind sdk.OpKind) clienttest.Fault {
			sent[kind]++
			return clienttest.NoFault
		})
		c.run("import DIR /c --delete", 0, "100 unchanged")
		if sent[sdk.OpGetData]+sent[sdk.OpGetChildren2] > 10 || sent[sdk.OpRecordImport] > 0 {
			t.Errorf("an import without changes has sent %v", sent)
		}
	})
}

// modelNode is what a person expects of a node. "" means that the node does not exist.
type modelNode struct {
	name           string
	live, accepted string
	byHand         []string // the states since the accepted state
	before         *string  // the state before the last change, if that can be reverted
}

func (n *modelNode) accept(state string) {
	n.live, n.accepted, n.byHand, n.before = state, state, nil, nil
}

func TestConflictsAreThoseOfAModel(t *testing.T) {
	for seed := range uint64(8) {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			withCheckout(t, func(c checkout) {
				random := rand.New(rand.NewPCG(seed, 1))
				nodes := []*modelNode{{name: "a"}, {name: "b"}, {name: "c"}}
				c.run("history on /c --keep 1000", 0, succeeds)
				c.files("always", "1")
				c.run("import DIR /c", 0, "2 created")
				for step := 0; step < 80 && !t.Failed(); step++ {
					if random.IntN(2) == 0 {
						c.importAtRandom(random, nodes)
					} else {
						c.changeAtRandom(random, nodes[random.IntN(len(nodes))])
					}
				}
			})
		})
	}
}

var modelStates = []string{"", "1", "2"}

func (c checkout) changeAtRandom(random *rand.Rand, n *modelNode) {
	state, path := modelStates[random.IntN(len(modelStates))], "/c/"+n.name
	switch choice := random.IntN(6); {
	case choice == 0 && n.before != nil:
		c.revertLast("/c", path)
		n.live, n.before = *n.before, nil
		return
	case state == n.live:
		return
	case choice == 1 && state != "":
		c.run("put /staging "+state, 0, succeeds)
		c.run("cp /staging "+path, 0, succeeds)
		n.accept(state)
		return
	case state == "":
		c.run("delete "+path, 0, succeeds)
	default:
		c.run("put "+path+" "+state, 0, succeeds)
	}
	n.before = new(n.live)
	n.live, n.byHand = state, append(n.byHand, state)
}

func (c checkout) importAtRandom(random *rand.Rand, nodes []*modelNode) {
	deletes, overwrites := random.IntN(2) == 0, random.IntN(6) == 0
	command := fmt.Sprintf("import DIR /c --delete=%t --overwrite=%t", deletes, overwrites)
	files, wanted := []string{"always", "1"}, make(map[*modelNode]string)
	var conflicts []string
	for _, n := range nodes {
		state := []string{n.live, n.accepted, modelStates[random.IntN(len(modelStates))]}[random.IntN(3)]
		if state != "" {
			files = append(files, n.name, state)
		}
		if state != "" && random.IntN(5) == 0 {
			command += " --exclude " + n.name
			continue
		}
		if state == "" && n.live != "" && !deletes {
			continue
		}
		wanted[n] = state
		if state != n.live && n.live != n.accepted && slices.Contains(n.byHand, n.live) {
			conflicts = append(conflicts, n.name)
		}
	}
	c.files(files...)
	var named []string
	printed := c.run(command, 0)
	for _, match := range regexp.MustCompile(`(?m)^(?:conflict|overwrite): /c/(\w+)`).FindAllStringSubmatch(printed, -1) {
		named = append(named, match[1])
	}
	slices.Sort(named)
	writes := len(conflicts) == 0 || overwrites
	if !slices.Equal(named, conflicts) || strings.HasSuffix(printed, succeeds) != writes {
		c.Errorf("%s with %q: want the conflicts %q, got\n%s", command, files, conflicts, printed)
	}
	for _, n := range nodes {
		if state, isImported := wanted[n]; isImported && writes {
			n.accept(state)
		}
		if n.live == "" {
			c.nodes("/c/"+n.name, "absent")
		} else {
			c.nodes("/c/"+n.name, n.live)
		}
	}
}
