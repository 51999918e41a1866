package main

import (
	"encoding/json"
	"fmt"
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/grove-coordination/grove/cmd/internal/cli/clitest"
	"github.com/grove-coordination/grove/sdk"
)

// A command that sent a write with another context, or by another port, would lose its message in silence.
func TestWritingCommandsPassTheirMessageToTheAuditLog(t *testing.T) {
	simulate(t, func(t *testing.T) {
		c := startSharedCluster(t, "--log.audit=audit.log")
		clitest.WriteFile(t, ".", "files/a", "1")
		lines := []string{
			"history on /shop", "create -p /shop/a/b 1", "set /shop/a/b 2", "put /shop/c 1", "setacl /shop/c sasl:ann:cdrwa",
			"rollback /shop/a/b --to 0", "cp -r /shop/a /shop/d", "mv /shop/d /shop/e", "import files /shop/f --host-mode 0600",
			"backup restore saved --path /shop/old", "delete /shop/c", "deleteall /shop/e", "history off /shop",
			"quota set /shop/a --nodes 10", "quota delete /shop/a",
			"validator install r --path /shop/a/* --cel size(path)>0", "validator mode r warn", "validator remove r",
			"role add shop.reader /shop:r", "user add shop.job --service --no-password", "user grant shop.job shop.reader",
			"token create shop.job", "user remove shop.job", "role remove shop.reader", "space add tea /tea", "space remove tea",
		}
		c.as("admin", "create", "-p", "/shop/old/x", "1")
		c.as("admin", "backup", "save", "saved")
		c.as("admin", "delete", "-r", "/shop/old")
		for _, line := range lines {
			time.Sleep(time.Second) // for the audit log
			before, _ := os.ReadFile("audit.log")
			if _, stderr, status := runGrove(t, slices.Concat(c.login("admin"), strings.Fields(line), []string{"-m", line})...); status != 0 {
				t.Errorf("%s: status %d, %s", line, status, stderr)
			}
			time.Sleep(time.Second)
			after, _ := os.ReadFile("audit.log")
			written := 0
			for text := range strings.Lines(string(after[len(before):])) {
				var audited struct{ Message, Cause string }
				err := json.Unmarshal([]byte(text), &audited)
				if audited.Cause != "" { // the server has deleted the root of the removed space
					continue
				}
				if err != nil || audited.Message != line {
					t.Errorf("%s: the audit log has %s", line, text)
				}
				written++
			}
			if written == 0 {
				t.Errorf("%s: the audit log has no line", line)
			}
		}
		for _, name := range writingCommands {
			if help := c.must(append(strings.Fields(name), "--help")); !strings.Contains(help, "says why you make the change") {
				t.Errorf("%s does not take a message:\n%s", name, help)
			}
		}
	})
}

func TestHistoryShowsWhyAndWhatARevertUndoes(t *testing.T) {
	simulate(t, func(t *testing.T) {
		c := startSharedCluster(t)
		shows := func(pattern string, args ...string) string {
			t.Helper()
			text := c.as("ann", args...)
			found := regexp.MustCompile("(?m)" + pattern).FindStringSubmatch(text)
			if found == nil {
				t.Fatalf("%q prints no line %s:\n%s", args, pattern, text)
			}
			return found[len(found)-1]
		}
		c.as("ann", "history", "on", "/shop")
		c.as("ann", "create", "/shop/db", "{}")
		shows(`VERSION +SIZE$`, "history", "/shop/db")

		// A rule that adds defaults replaces the write, and must keep its message.
		clitest.WriteFile(t, ".", "db.json", `{"type": "object", "properties": {"port": {"default": 5432}}}`)
		c.as("ann", "validator", "install", "shop.db", "--path", "/shop/db", "--schema", "db.json", "--defaults")
		c.as("ann", "set", "/shop/db", `{"host": "b"}`, "-m", "4f2a91c Move\tto \"b\"")
		shows(`5432`, "get", "/shop/db")
		shows(`SIZE +MESSAGE\n0 .* -\n1 .* 4f2a91c Move to "b"$`, "history", "/shop/db")
		shows(`"message":"4f2a91c Move\\tto \\"b\\""`, "history", "/shop/db", "--json")
		zxid := shows(`^(0x\w+) .* /shop/db +4f2a91c Move to "b"$`, "history", "-r", "/shop")

		c.as("ann", "rollback", "/shop", "--revert", zxid)
		reverted := shows(fmt.Sprintf(`^(0x\w+) .* revert of %s$`, zxid), "history", "-r", "/shop")
		c.as("ann", "rollback", "/shop", "--revert", reverted, "-m", "b was fine")
		shows(fmt.Sprintf(` revert of %s: b was fine$`, reverted), "history", "/shop/db")
		shows(`"message":"b was fine","marker":"revert","reverts":\d+`, "history", "-r", "/shop", "--json")

		for user, want := range map[string]bool{"ann": true, "bob": false} {
			if _, feed := c.page("", user+":"+user+"-secret", "/feed?from=0"); strings.Contains(feed, `"message":"b was fine"`) != want {
				t.Errorf("/feed shows %s:\n%s", user, feed)
			}
		}

		for want, args := range map[string][]string{
			"the limit is 512":         {"set", "/shop/db", "{}", "-m", strings.Repeat("x", sdk.MaxMessage+1)},
			"control character U+001B": {"set", "/shop/db", "{}", "-m", "\x1b[2J"},
			"does not take --message":  {"backup", "restore", "saved", "-m", "why"},
		} {
			_, stderr, status := runGrove(t, append(c.login("ann"), args...)...)
			if status != 2 || !strings.Contains(stderr, want) || strings.Contains(stderr, "\x1b") {
				t.Errorf("%.60q: status %d, %s", args, status, stderr)
			}
		}
	})
}
