//go:build slow

package validators

import (
	"crypto/sha256"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/grove-coordination/grove/cmd/internal/cli/clitest"
	"github.com/grove-coordination/grove/cmd/internal/server"
	"github.com/grove-coordination/grove/cmd/internal/server/servertest"
	"github.com/grove-coordination/grove/wasm/wasmtest"
)

// TestExampleFolder applies examples/rules, with one more rule whose module comes from a URL.
func TestExampleFolder(t *testing.T) {
	s, err := servertest.Start(t.Context(), servertest.Config(t.TempDir()), server.Options{})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = s.Stop() })
	run := func(want string, args ...string) {
		t.Helper()
		out, err := clitest.Run(t.Context(), commands, io.Discard, append(args, "--server", s.ZooKeeper, "--admin", s.Admin, "--timeout", "2m")...)
		if out += fmt.Sprint("error: ", err); !strings.Contains(out, want) {
			t.Fatalf("%v:\n%s\nwant %q", args, out, want)
		}
	}
	const ok = "error: <nil>"
	code := wasmtest.Guest(wasmtest.I64(0)).Encode()
	web := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { _, _ = w.Write(code) }))
	defer web.Close()
	address, folder := fmt.Sprintf("%s/all.wasm@sha256:%x", web.URL, sha256.Sum256(code)), t.TempDir()
	if err := os.CopyFS(folder, os.DirFS("../../../../examples/rules")); err != nil {
		t.Fatal(err)
	}
	clitest.WriteFile(t, folder, "remote.rule.yaml", "paths: [/remote]\nmodule: "+address)

	run(ok, "create", "-p", "/limits/shop", `{"replicas": 4}`)
	run(ok, "create", "-p", "/services/shop/web", `{"image": "web:latest"}`)
	run(ok, "create", "-p", "/services/shop/db", `{"image": "db:1", "replicas": 9}`)
	run(ok, "create", "-p", "/routes/web/blue", "60")
	run(ok, "create", "-p", "/routes/web/green", "40")
	run("services would refuse /services/shop/db: the team may run 4 replicas\n"+
		"services would warn of /services/shop/web: pin the version of web:latest\n"+
		"services: 1 of 2 existing nodes break the rule\nweights: 0 of 2 existing", "validator", "apply", "-f", folder, "--dry-run")
	run("4 added, 0 changed, 0 removed, 0 unchanged\n"+ok, "validator", "apply", "-f", folder)
	run("the weights must add up to 100", "set", "/routes/web/blue", "50")
	run("/services/shop/web warning: ", "validator", "scan", "services")
	run("error: 1 of 2 writes would be refused", "validator", "replay", "weights", "--auth", "super:secret")
	run(`"warned":1`, "validator", "replay", "services", "--auth", "super:secret", "--json")

	run(ok, "validator", "install", "remote", "--path", "/remote", "--module", address)
	web.Close()
	exported := filepath.Join(t.TempDir(), "copy")
	run(ok, "validator", "export", exported)
	run("0 added, 0 changed, 0 removed, 4 unchanged\n"+ok, "validator", "apply", "-f", exported)

	clitest.WriteFile(t, folder, "remote.rule.yaml", "paths: [/remote]\nformat: json\ncel: new > 0")
	clitest.WriteFile(t, folder, "services.schema.yaml", "properties: {image: {type: string}, replicas: {type: integer, default: 2}}")
	run("error: 1 of 10", "validator", "test", "-f", folder)
}
