package main

import (
	"regexp"
	"strings"
	"testing"

	"github.com/grove-coordination/grove/cmd/internal/cli/clitest"
)

func TestCopyAndMoveNameNewReadersAndWhatStays(t *testing.T) {
	simulate(t, func(t *testing.T) {
		c := startSharedCluster(t)
		expect := func(user, line string, wantStatus int, texts ...string) {
			t.Helper()
			_, stderr, status := runGrove(t, append(c.login(user), strings.Fields(line)...)...)
			for _, text := range texts {
				if status != wantStatus || !strings.Contains(stderr, text) {
					t.Errorf("%s: status %d, %q; want %d, %q", line, status, stderr, wantStatus, text)
				}
			}
		}
		c.as("ann", "create", "-p", "/shop/staging/db", "secret")
		c.as("ann", "role", "add", "shop.web", "/shop/prod:r")
		expect("ann", "cp -r /shop/staging /shop/prod", 0, "gets new readers at /shop/prod/db: the role shop.web")
		expect("admin", "cp -r /shop/staging /zebra/x", 1, "users outside the space shop")
		c.as("admin", "quota", "set", "/shop/prod", "--nodes", "100")
		expect("ann", "mv /shop/prod /shop/live", 0, "of the role shop.web stays", "of /shop/prod stays")

		// Each side has its own login: bob alone may not read the source.
		clitest.WriteFile(t, ".", "ann.yaml", "server: 127.0.0.1:2281\nuser: ann:ann-secret\ntls-ca: "+sharedAuthority+"\n")
		expect("bob", "cp -r /shop/live /zebra/x", 1, "nothing is written")
		expect("bob", "cp -r --from-profile ann.yaml /shop/live /zebra/x", 1, "users outside the space shop")
		expect("bob", "cp -r --from-profile ann.yaml /shop/live /zebra/x --allow-new-readers", 0, "another cluster")
		if got := c.as("bob", "diff", "-r", "--from-profile", "ann.yaml", "/shop/live", "/zebra/x"); got != "" {
			t.Errorf("the copy differs: %s", got)
		}
	})
}

func TestMoveNamesWhatStaysAndKeepsACLsInANewSpace(t *testing.T) {
	simulate(t, func(t *testing.T) {
		w := newWorkstation(t)
		w.startCluster(1, "")
		w.works("create -p /shop/h/x 1"+annsLogin, "")
		w.works("history on /shop/h"+annsLogin, "")
		w.works("quota set /shop/h --nodes 11"+adminProfile, "")
		w.works("mv /shop/h /shop/h2"+annsLogin, `quota "--nodes 11" of /shop/h stays .*\n.* history policy of /shop/h stays at the old path\n`)
		if out := w.works("mv /shop/h2 /out"+adminProfile, "get the ACL of their new parent"); strings.Contains(out, "stays") {
			t.Error(out)
		}

		w.works("create /teams --acl digest:eve:dGhlaXJzdGhlaXJzdGhlaXJzdGg=:cdrwa"+adminProfile, "")
		for _, name := range []string{"one", "two"} {
			w.works("create /teams/old-"+name+" hunter2"+adminProfile, "")
			w.works("space add "+name+" /teams/"+name+adminProfile, "")
			w.works("delete /teams/"+name+adminProfile, "")
		}
		want := "^" + regexp.QuoteMeta(w.works("getacl /teams/old-one"+adminProfile, "digest:eve")) + "\n$"
		w.works("mv /teams/old-one /teams/one --allow-new-readers"+adminProfile, "")
		w.works("getacl /teams/one"+adminProfile, want)
		w.works("cp --parents /teams/old-two /teams/two/below --allow-new-readers"+adminProfile, "")
		w.works("getacl /teams/two/below"+adminProfile, want)
	})
}
