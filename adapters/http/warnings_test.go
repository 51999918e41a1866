package http_test

import (
	"strconv"
	"testing"

	"github.com/grove-coordination/grove/adapters/http"
	"github.com/grove-coordination/grove/core"
	"github.com/grove-coordination/grove/sdk"
	"github.com/grove-coordination/grove/sdk/simtest"
)

func TestTheAnswerToAWriteHasItsWarnings(t *testing.T) {
	simtest.Run(t, func(t *testing.T) {
		a := serve(t, open(t, core.Config{}), http.Config{}).as("ann", "secret")
		a.ask("POST", "/v1/multi", `{"ops":[{"op":"create","path":"/grove"},{"op":"create","path":"/grove/validators"}]}`, nil)
		await(t, func() bool { // until the cluster has its feature level
			const rule = `{"paths":["/p/*"],"mode":"warn","cel":"path != '/p/old'","message":"outdated"}`
			return a.send("POST", "/v1/node", `{"path":"/grove/validators/r","data":`+strconv.Quote(rule)+`}`).status < 300
		})
		a.ask("POST", "/v1/node", `{"path":"/p","acl":[{"perms":"cdrw","scheme":"auth","id":""}]}`, nil)
		for _, c := range []struct {
			method, address, body string
			op                    int
		}{
			{"POST", "/v1/node", `{"path":"/p/old"}`, 0},
			{"PUT", "/v1/data?path=/p/old", "x", 0},
			{"DELETE", "/v1/node?path=/p/old", "", 0},
			{"POST", "/v1/multi", `{"ops":[{"op":"create","path":"/p/new"},{"op":"create","path":"/p/old"}]}`, 1},
		} {
			var got struct{ Warnings []sdk.Warning }
			a.ask(c.method, c.address, c.body, &got)
			if want := (sdk.Warning{Validator: "r", Reason: "/p/old: outdated", Op: c.op, Path: "/p/old"}); len(got.Warnings) != 1 || got.Warnings[0] != want {
				t.Errorf("%s %s: %+v", c.method, c.address, got)
			}
		}
	})
}
