package recipes

import (
	"fmt"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/grove-coordination/grove/cmd/internal/cli"
	"github.com/grove-coordination/grove/sdk"
	"github.com/grove-coordination/grove/sdk/client"
	"github.com/grove-coordination/grove/sdk/clienttest"
)

func TestMembersShowsHostsAndKeepsTextInItsLine(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c, err := client.Dial(t.Context(), clienttest.Start(t).Config("a"))
		if err != nil {
			t.Fatal(err)
		}
		defer c.Close()
		must := func(_ any, err error) {
			t.Helper()
			if err != nil {
				t.Fatal(err)
			}
		}
		put := func(path, data string) { must(c.CreateParents(t.Context(), path, []byte(data), 0, nil)) }
		host := func(name, path string, applied int64, more string) {
			put("/hosts/"+name+"@1", fmt.Sprintf(`{"kind": "grove-watch", "name": %q, "path": %q, "applied": %d%s}`, name, path, applied, more))
		}
		put("/app/db/pool", "1")
		must(c.Create(t.Context(), "/private", nil, 0, []sdk.ACL{{Perms: sdk.PermWrite, Identity: sdk.Anyone}}))
		host("a", "/app", c.LastZxid(), "")
		must(nil, c.Delete(t.Context(), "/app/db/pool", sdk.AnyVersion))
		host("b", "/app", c.LastZxid(), "")
		host("c", "/app", 1, `, "failed": 2, "error": "the check failed", "output": "line 1\n\u001b[2Jline 2\n"`)
		host("d", "/private", 1, "")
		put("/hosts/e", `{"id": "e", "address": "\u001b[2J\nf 10.0.0.1", "port": 80}`)

		group, err := listMembers(t.Context(), c, "/hosts")
		must(nil, err)
		members, err := describe(t.Context(), c, group)
		must(nil, err)
		var out strings.Builder
		for _, m := range members {
			must(nil, printMember(&cli.Output{Stdout: &out}, "", m))
		}
		const want = `a behind /app
b current /app
c failing /app the check failed: line 1 ?[2Jline 2
d unknown /private
e "\x1b[2J\nf 10.0.0.1:80"
`
		if out.String() != want {
			t.Errorf("got\n%swant\n%s", out.String(), want)
		}
	})
}
