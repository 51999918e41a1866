package main

import (
	"encoding/json"
	"net/http"
	"strings"
	"testing"

	"github.com/grove-coordination/grove/cmd/internal/config"
)

// TestProtectionBetweenServers moves a space from a server that encrypts its data to one that has neither.
func TestProtectionBetweenServers(t *testing.T) {
	t.Parallel()
	simulate(t, func(t *testing.T) {
		must := func(out []byte, err error) []byte {
			t.Helper()
			if err != nil {
				t.Fatal(err)
			}
			return out
		}
		dir := t.TempDir()
		runGrove(t, "key", "new", dir+"/keys")
		from, to := startWithHTTP(t, func(cfg *config.Config) { cfg.Keys.File = dir + "/keys" }), startWithHTTP(t)
		must(from.run("super", "space", "add", "shop", "/shop"))

		var exported struct{ File string }
		must(nil, json.Unmarshal(must(from.request("super", http.MethodGet, "/v1/export?path=/shop", nil)), &exported))
		body := must(json.Marshal(map[string]any{"data": exported.File, "overwrite": true}))
		same := string(must(from.request("super", http.MethodPost, "/v1/import", body)))
		other := string(must(to.request("", http.MethodPost, "/v1/import", body)))
		for _, warning := range []string{"without the space", "without encryption at rest"} {
			if strings.Contains(same, warning) || !strings.Contains(other, warning) {
				t.Errorf("only the second import should say %q:\n%s%s", warning, same, other)
			}
		}

		must(from.run("super", "backup", "save", dir+"/clear", "--clear-text"))
		_, said, _ := runGrove(t, "backup", "restore", dir+"/clear", "--data", dir+"/data")
		if !strings.Contains(said, "the new data directory is not encrypted") {
			t.Errorf("the restore says: %s", said)
		}
	})
}

// TestRollbackWithoutTheHash: the history hides the hash of another user, so a rollback warns that the ACL is new.
func TestRollbackWithoutTheHash(t *testing.T) {
	t.Parallel()
	simulate(t, func(t *testing.T) {
		s := startWithHTTP(t)
		s.mustRun("history", "on", "/n")
		(&subtree{t: t, client: s.dial("alice")}).create("/n", oldData, ownerOnly, allRead).delete("/n")
		entry, err := s.run("bob", "get", "/grove/history/of/%2Fn/0000000001")
		if !strings.Contains(string(entry), `"acl":[{"perms":31,"scheme":"digest","id":"alice:x"},`) {
			t.Errorf("the entry of the delete is %s, %v", entry, err)
		}
		answer, err := s.request("bob", http.MethodPost, "/v1/rollback", []byte(`{"path":"/n","to":0}`))
		if !strings.Contains(string(answer), `"unprotected":["/n has a new ACL`) {
			t.Errorf("the answer is %s, %v", answer, err)
		}
	})
}
