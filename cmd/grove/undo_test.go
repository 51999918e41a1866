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
