package nats_test

import (
	"encoding/json"
	"fmt"
	"strings"
	"testing"

	"github.com/grove-coordination/grove/adapters/nats/internal/natstest"
	"github.com/grove-coordination/grove/core/feed"
	"github.com/grove-coordination/grove/sdk"
)

func TestAMultiTakesTheOperationsOfHTTPWithinItsGrant(t *testing.T) {
	natstest.Run(t, func(t *testing.T) {
		node, ns := openNode(t, feed.Limits{}), startServer(t, nil)
		w := openWriter(t, node)
		for _, path := range []string{"/app", "/app/q", "/hosts", "/hosts/a", "/holder"} {
			w.create(path, "")
		}
		token := w.do(sdk.Op{Kind: sdk.OpExists, Path: "/holder"}).Result.Stat.Czxid
		fenced := `{"op":"check","path":"/holder","token":%d},{"op":"set","path":"/app"}`
		grant := []string{"feed", "read", "write:/app/**", "write:/hosts/*/state", "write:/grove/frontends/nats/**"}
		a := start(t, node, grant, map[string]any{"url": ns.ClientURL(), "service": "tree", "requests": true, "elect": false})
		defer a.stop()
		conn := connect(t, ns.ClientURL())
		for _, test := range []struct{ ops, code, want string }{
			{`{"op":"put","path":"/app/a/b/c","data":"x"}`, "", `[{"path":"/app/a/b/c","version":0}]`},
			{`{"op":"set","path":"/app/a/b/c","create":true}`, "", `"version":1`},
			{`{"op":"delete","path":"/app/a/b","recursive":true},{"op":"put","path":"/app/a/d"}`, "", "zxid"},
			{`{"op":"delete_tree","path":"/app/a"},{"op":"check","path":"/app/a","absent":true}`, "", "zxid"},
			{`{"op":"create","path":"/app/q/","mode":"sequential"}`, "", `"/app/q/0000000000"`},
			{`{"op":"put","path":"/app/r/","mode":"sequential"}`, "", `"/app/r/0000000000"`},
			{fmt.Sprintf(fenced, token), "", `"version":1`},
			{fmt.Sprintf(fenced, token-1), "-103", "ops[0]"},
			{`{"op":"check","path":"/holder","token":null}`, "-8", "token must be a whole number"},
			{`{"op":"check","path":"/holder","token":1,"absent":true}`, "-8", "only one of"},
			{`{"op":"create","path":"/app/e","mode":"ephemeral"}`, "-8", "ephemeral"},
			{`{"op":"create","path":"/app/e","acl":[]}`, "-114", "ops[0]"},
			{`{"op":"create","path":"/app/e","colour":1}`, "-8", "unknown field"},
			{`{"op":"put","path":"/app` + strings.Repeat("/deep", 1000) + `"}`, fmt.Sprint(int(sdk.CodeTooLarge)), ""},

			{`{"op":"put","path":"/hosts/a/state"}`, "", "zxid"},
			{`{"op":"put","path":"/hosts/b/state"}`, "-102", ""},
			{`{"op":"check","path":"/hosts/b","absent":true}`, "", "zxid"},
			{`{"op":"put","path":"/holder"}`, "-102", ""},
			{`{"op":"put","path":"/app/l","lease":"7"}`, "-102", ""},
			{`{"op":"delete_tree","path":"/hosts/a/state"}`, "-102", ""},
			{`{"op":"create","path":"/app","mode":"sequential"}`, "-102", ""},
			{`{"op":"put","path":"/grove/frontends/nats/x"}`, "-102", "ops[0]"},
			{`{"op":"delete_tree","path":"/grove/frontends/nats"}`, "-102", "ops[0]"},
			{`{"op":"create","path":"/grove/frontends/nats/","mode":"sequential"}`, "-102", "ops[0]"},
			{`{"op":"create","path":"/grove/frontends","mode":"container"}`, "-102", "ops[0]"},
		} {
			reply, code := ask(t, conn, "tree.multi", `{"ops":[`+test.ops+`]}`)
			text, _ := json.Marshal(reply)
			if code != test.code || !strings.Contains(string(text), test.want) {
				t.Errorf("%.100s: code %q, %s", test.ops, code, text)
			}
		}
	})
}
