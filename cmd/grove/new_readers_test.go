package main

import (
	"strings"
	"testing"
)

// says checks the status of a user's command, and that its errors and warnings contain each text. It returns them.
func (c sharedCluster) says(user, line string, wantStatus int, texts ...string) string {
	c.t.Helper()
	_, stderr, status := runGrove(c.t, append(c.login(user), strings.Fields(line)...)...)
	for _, text := range append(texts, "") {
		if status != wantStatus || !strings.Contains(stderr, text) {
			c.t.Errorf("%s: %s: status %d, %q; want %d, %q", user, line, status, stderr, wantStatus, text)
		}
	}
	return stderr
}

func TestDataLeavesItsSpaceOnlyForThoseWhoCouldReadIt(t *testing.T) {
	simulate(t, func(t *testing.T) {
		c := startSharedCluster(t)
		const outsiders, writers = "users outside the space shop", "lets every client write there"
		c.as("ann", "create", "-p", "/shop/config/key", "hunter2")
		c.as("ann", "create", "-p", "/shop/names/host1")
		c.as("admin", "create", "/ann", "--acl", "sasl:ann:cdrwa")
		c.as("admin", "create", "/bob", "--acl", "sasl:bob:cdrwa")
		c.as("admin", "create", "/public", "--acl", "world:anyone:cdrwa")

		for _, private := range [][2]string{{"admin", "/copy"}, {"admin", "/ann/given"}, {"ann", "/ann/taken"}} {
			if said := c.says(private[0], "cp -r /shop/config "+private[1], 0); strings.Contains(said, "warning") {
				t.Errorf("the copy at %s: %s", private[1], said)
			}
			c.says("bob", "get "+private[1]+"/key", 1)
		}
		c.says("admin", "cp -r /shop/config /bob/config", 1, outsiders)
		c.says("ann", "cp -r /shop/config /public/config", 1, outsiders, writers)
		c.says("ann", "mv /shop/names /public/names", 1, writers)

		// The flag does not turn the open ACL of a space into access for all.
		for _, flag := range []string{"", " --allow-new-readers"} {
			said := c.says("admin", "mv /shop/config /archive"+flag, 0, "get the ACL of their new parent")
			c.says("bob", "get /archive/key", 1)
			c.says("bob", "set /archive/key mine", 1)
			c.says("admin", said[strings.LastIndex(said, " mv "):], 0)
			c.says("ann", "set /shop/config/key hunter2", 0)
		}
		c.as("ann", "setacl", "/shop/config/key", "world:anyone:rw")
		c.says("admin", "mv /shop/config /archive", 1, outsiders, writers)
		c.says("admin", "mv /shop/config /archive --allow-new-readers", 0, outsiders, writers)
	})
}

func TestRestoreDoesNotReopenWhatWasClosedSinceTheBackup(t *testing.T) {
	simulate(t, func(t *testing.T) {
		c := startSharedCluster(t)
		c.as("admin", "create", "/app", "--acl", "world:anyone:cdrwa")
		c.as("admin", "create", "-p", "/app/db/key", "hunter2")
		c.as("admin", "create", "/app/token", "first")
		c.as("admin", "create", "/notice", "hello", "--acl", "world:anyone:r")
		c.as("admin", "backup", "save", "b")
		c.as("admin", "delete", "-r", "/app/db")
		c.as("admin", "delete", "/notice")
		c.as("admin", "set", "/app/token", "second")
		c.as("admin", "setacl", "-R", "/app", "sasl:ann:cdrwa")

		for _, path := range []string{"/app", "/app/db", "/app/db/key", "/app/token"} {
			c.says("admin", "backup restore b --path "+path, 1, "gets new readers: world:anyone")
		}
		c.says("bob", "get /app/db/key", 1)
		c.says("admin", "backup restore b --path /notice", 0) // the root was closed then too
		c.says("admin", "backup restore b --path /app/db --allow-new-readers", 0, "the data of /app/db/key gets new readers")
		c.says("bob", "get /app/db/key", 0)
	})
}

func TestRestoreDoesNotReopenADeletedNodeOfAClosedRoot(t *testing.T) {
	simulate(t, func(t *testing.T) {
		c := startSharedCluster(t)
		c.as("admin", "setacl", "/", "world:anyone:r")
		c.as("admin", "create", "-p", "/app/key", "hunter2")
		c.says("bob", "get /app/key", 0)
		c.as("admin", "backup", "save", "b")
		c.as("admin", "delete", "-r", "/app")
		c.as("admin", "setacl", "/", "world:anyone:")
		for _, path := range []string{"/app", "/app/key"} {
			c.says("admin", "backup restore b --path "+path, 1, "gets new readers: world:anyone")
		}
		c.says("admin", "stat /app", 1)
	})
}

func TestDenialsNameNoPrivatePathToAnAccountWithoutRoles(t *testing.T) {
	simulate(t, func(t *testing.T) {
		c := startSharedCluster(t)
		c.as("admin", "user", "add", "eve", "--password", "eve-secret")
		c.as("admin", "create", "/merger", "--acl", "sasl:ann:cdrwa")
		c.as("admin", "create", "/notes", "--acl", "world:anyone:cdrwa")
		for _, mode := range []string{"audit", "enforce"} {
			c.as("admin", "validator", "install", mode, "--mode", mode, "--path", "/*/*", "--format", "json", "--cel", "new > 0")
		}
		c.says("ann", "create /merger/acme 0", 1)
		c.says("ann", "create /notes/lunch 0", 1)
		c.as("admin", "validator", "remove", "enforce")
		c.as("ann", "create", "/notes/dinner", "0")
		c.as("ann", "create", "/merger/zenith", "0")
		expectHidden := func() {
			t.Helper()
			for _, line := range []string{"denials", "denials --counts", "status", "status audit", "list", "scan audit", "replay audit"} {
				stdout, stderr, _ := runGrove(t, append(c.login("eve"), strings.Fields("--json validator "+line)...)...)
				if said := stdout + stderr; strings.Contains(said, "merger") {
					t.Errorf("validator %s: %s", line, said)
				}
			}
		}
		expectHidden()
		for user, path := range map[string]string{"eve": "/notes/lunch", "ann": "/merger/acme", "admin": "/merger/acme"} {
			if said := c.as(user, "validator", "denials"); !strings.Contains(said, path) {
				t.Errorf("%s does not see %s: %s", user, path, said)
			}
		}
		c.as("admin", "delete", "-r", "/merger")
		c.as("admin", "setacl", "/", "world:anyone:r")
		expectHidden()
	})
}

func TestRestoreSplitsOnlyOnRequest(t *testing.T) {
	simulate(t, func(t *testing.T) {
		c := startSharedCluster(t)
		for _, name := range []string{"a", "b", "c"} {
			c.as("ann", "create", "/shop/"+name, strings.Repeat("x", 400<<10))
		}
		c.as("admin", "backup", "save", "b")
		c.as("admin", "delete", "-r", "/shop")
		c.as("admin", "space", "remove", "shop")
		c.says("admin", "backup restore b --path /shop", 1, "--split allows")
		c.says("admin", "space show shop", 1)
		c.says("admin", "backup restore b --path /shop --split", 0, "is added again")
		c.says("admin", "stat /shop/c", 0)
	})
}
