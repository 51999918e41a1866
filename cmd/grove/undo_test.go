package main

import (
	"os"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/grove-coordination/grove/cmd/internal/cli/clitest"
)

// The pipeline may neither list the history nor read its policy, and the change log has the deleted file only on disk.
func TestPipelineUndoesItsImport(t *testing.T) {
	simulate(t, func(t *testing.T) {
		c := startSharedCluster(t, "--feed.max_age=5s", "--feed.disk_bytes=64MiB")
		c.as("ann", "history", "on", "/shop")
		c.as("ann", "create", "/shop/config")
		c.as("ann", "role", "add", "shop.publisher", "/shop/config:crwd")
		c.as("ann", "user", "add", "shop.pipeline", "--service", "--role", "shop.publisher", "--no-password")
		clitest.WriteFile(t, ".", "token", c.as("ann", "token", "create", "shop.pipeline"))
		pipeline := "--server 127.0.0.1:2281 --tls-ca " + sharedAuthority + " --token @token "
		publish := strings.Fields(pipeline + "import config /shop/config --delete")
		clitest.WriteFile(t, ".", "config/db/pool", "good")
		c.must(publish)
		if err := os.Rename("config/db", "config/typo"); err != nil {
			t.Fatal(err)
		}
		_, stderr, _ := runGrove(t, publish...)
		undo := regexp.MustCompile(`(?m)^to undo: grove (.*) (rollback .*)$`).FindStringSubmatch(stderr)
		if undo == nil {
			t.Fatalf("the import prints %q", stderr)
		}
		time.Sleep(10 * time.Second)
		c.as("bob", "create", "/zebra/later")

		_, stderr, status := runGrove(t, append(c.login("bob"), strings.Fields(undo[2])...)...)
		if status != 1 || !strings.Contains(stderr, "needs the permissions to read and to write") || strings.Contains(stderr, "typo") {
			t.Errorf("another team: status %d, %s", status, stderr)
		}
		c.must(strings.Fields(undo[1] + " " + undo[2]))
		if got := c.as("ann", "ls", "/shop/config") + c.as("ann", "get", "/shop/config/db/pool"); !strings.HasPrefix(got, "db\ngood") {
			t.Errorf("after the rollback: %q", got)
		}
		if _, stderr, _ = runGrove(t, strings.Fields(pipeline+"history /shop/config/none")...); strings.Contains(stderr, "history on") {
			t.Errorf("the history is on: %s", stderr)
		}
	})
}

// The default profile or a variable may name production by the time that the user runs the printed command.
func TestUndoNamesTheClusterOfTheChange(t *testing.T) {
	simulate(t, func(t *testing.T) {
		w := newWorkstation(t)
		w.startCluster(1, "")
		for _, name := range []string{"prod", "staging"} {
			w.works("login 127.0.0.1 --user ann:secret --fingerprint "+w.fingerprint+" --profile "+name, "")
		}
		w.works("history on /shop", "")
		w.works("create -p /shop/a/x 1", "")
		w.works("mv /shop/a /shop/b", "to undo: grove --profile staging mv /shop/b /shop/a\n")
		w.works("cp -r /shop/b /shop/c", "to undo: grove --profile staging rollback /shop/c ")
		w.works("mv /shop/b /shop/a --profile prod", "to undo: grove --profile prod mv ")
		w.expect(1, "", "cp -r --from-profile staging /shop/a /shop/a/in", "overlap")
		for _, line := range []string{"diff -r /shop/a /shop/c", "cp -r /shop/a /shop/c", "find /shop", "du /shop", "profile list", "profile use prod"} {
			w.works(line+" --json", `^[[{].*\n`)
		}
		t.Setenv("GROVE_PROFILE", strings.Fields(adminProfile)[1])
		t.Setenv("GROVE_SERVER", "127.0.0.1:2281")
		w.works("mv /shop/a /shop/b", "to undo: grove"+adminProfile+" mv ")
		t.Setenv("GROVE_PROFILE", clitest.TempFile(t, "tls: true\n"))
		w.works("mv /shop/b /shop/a --user ann:secret --tls-ca "+sharedAuthority, "to undo: grove --profile .* --server 127.0.0.1:2281 ")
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
		if out := w.works("mv /shop/h2 /out --allow-new-readers"+adminProfile, "users outside the space"); strings.Contains(out, "stays") {
			t.Error(out)
		}

		w.works("create /teams --acl digest:eve:dGhlaXJzdGhlaXJzdGhlaXJzdGg=:cdrwa"+adminProfile, "")
		for _, name := range []string{"one", "two"} {
			w.works("create /teams/old-"+name+" hunter2"+adminProfile, "")
			w.works("space add "+name+" /teams/"+name+adminProfile, "")
			w.works("delete /teams/"+name+adminProfile, "")
		}
		want := "^" + regexp.QuoteMeta(w.works("getacl /teams/old-one"+adminProfile, "digest:eve")) + "\n$"
		w.works("mv /teams/old-one /teams/one"+adminProfile, "")
		w.works("getacl /teams/one"+adminProfile, want)
		w.works("cp /teams/old-two /teams/two/below"+adminProfile, "")
		w.works("getacl /teams/two/below"+adminProfile, want)
	})
}
