package http_test

import (
	"testing"

	"github.com/grove-coordination/grove/adapters/http"
	"github.com/grove-coordination/grove/core"
	"github.com/grove-coordination/grove/sdk/simtest"
)

func TestAWatchGetsAGapWhenItsNodesAreHiddenOrRevealed(t *testing.T) {
	simtest.Run(t, func(t *testing.T) {
		admin := serve(t, open(t, core.Config{}), http.Config{}).admin()
		bob := admin.addUser("bob")
		above, beside := bob.watch("pattern=/sh*/**", ""), bob.watch("pattern=/public/**", "")
		above.want("ready", "")
		beside.want("ready", "")

		admin.ask("POST", "/v1/spaces", `{"name":"shop","path":"/shop"}`, nil)
		above.want("gap", "")
		admin.ask("POST", "/v1/node", `{"path":"/shop/hidden"}`, nil)
		admin.ask("POST", "/v1/node", `{"path":"/shelf"}`, nil)
		above.want("change", "created /shelf")
		admin.ask("PATCH", "/v1/users?name=bob", `{"roles":["shop.owner"]}`, nil)
		above.want("gap", "")
		admin.ask("POST", "/v1/node", `{"path":"/shop/seen"}`, nil)
		above.want("change", "created /shop/seen")
		admin.ask("PATCH", "/v1/users?name=bob", `{"remove_roles":["shop.owner"]}`, nil)
		above.want("gap", "")
		admin.ask("PATCH", "/v1/users?name=bob", `{"roles":["shop.owner"]}`, nil)
		above.want("gap", "")
		admin.ask("DELETE", "/v1/spaces?name=shop&force=true", "", nil) // that would close private keys
		above.want("gap", "")

		admin.ask("POST", "/v1/node", `{"path":"/public"}`, nil)
		beside.want("change", "created /public")
	})
}

func TestAWatchResumesFromBeforeAChangeOfRights(t *testing.T) {
	simtest.Run(t, func(t *testing.T) {
		admin := serve(t, open(t, core.Config{}), http.Config{}).admin()
		bob := admin.addUser("bob")
		admin.ask("POST", "/v1/node", `{"path":"/shelf"}`, nil)
		admin.ask("POST", "/v1/spaces", `{"name":"shop","path":"/shop"}`, nil)
		watch := bob.watch("pattern=/sh*/**&since=0", "")
		watch.want("ready", "")
		watch.want("change", "created /shelf")
	})
}
