package http_test

import (
	"strings"
	"testing"

	"github.com/grove-coordination/grove/adapters/http"
	"github.com/grove-coordination/grove/core"
	"github.com/grove-coordination/grove/sdk/simtest"
)

// TestNewNodesStayPrivate: no request without an ACL makes an open node below a private parent, whether or not the caller
// sees all of the parent's ACL.
func TestNewNodesStayPrivate(t *testing.T) {
	for _, perms := range []string{"cdrwa", "cdrw"} { // only an administrator sees the hash
		t.Run(perms, func(t *testing.T) {
			simtest.Run(t, func(t *testing.T) {
				anyone := serve(t, open(t, core.Config{}), http.Config{})
				ann := anyone.as("ann", "secret")
				ann.ask("POST", "/v1/node", `{"path":"/p","acl":[{"perms":"`+perms+`","scheme":"auth","id":""}]}`, nil)
				var sequential struct{ Path string }
				var lock, leader hold
				zxid := ann.write("POST", "/v1/node", `{"path":"/p/node"}`)
				ann.ask("POST", "/v1/node", `{"path":"/p/n-","mode":"sequential"}`, &sequential)
				ann.ask("POST", "/v1/node", `{"path":"/p/ttl","mode":"ttl","ttl":60000}`, nil)
				ann.ask("POST", "/v1/node", `{"path":"/p/container","mode":"container"}`, nil)
				ann.ask("PUT", "/v1/data?path=/p/put/child&create=true", "x", nil)
				if later := ann.write("POST", "/v1/multi", `{"ops":[{"op":"create","path":"/p/m"},{"op":"create","path":"/p/m/child"}]}`); zxid <= 0 || later <= zxid {
					t.Errorf("the writes have the zxids %d and %d", zxid, later)
				}
				ann.ask("POST", "/v1/lock", `{"path":"/p/locks/a","lease":"`+ann.lease()+`"}`, &lock)
				ann.ask("POST", "/v1/election", `{"path":"/p/leader","lease":"`+ann.lease()+`"}`, &leader)
				for _, path := range []string{
					"/p/node", sequential.Path, "/p/ttl", "/p/container", "/p/put", "/p/put/child", "/p/m", "/p/m/child",
					"/p/locks", "/p/locks/a", lock.Node, "/p/leader", leader.Node,
				} {
					ann.ask("GET", "/v1/node?path="+path, "", nil)
					anyone.fails("GET", "/v1/node?path="+path, "", 403, "NoAuth")
				}
				ann.fails("POST", "/v1/node", `{"path":"/p/node"}`, 409, "NodeExists")
				ann.fails("POST", "/v1/node", `{"path":"/p/none/a"}`, 404, "NoNode")
				ann.fails("POST", "/v1/node", `{"path":"/p/a","acl":[]}`, 400, "InvalidACL")
				anyone.fails("POST", "/v1/node", `{"path":"/p/a"}`, 403, "NoAuth")
				if message := anyone.fails("POST", "/v1/node", `{"path":"/p/a","mode":"container"}`, 403, "NoAuth"); !strings.Contains(message, "ACL of /p") {
					t.Error(message)
				}
				ann.ask("POST", "/v1/node", `{"path":"/p/open","acl":[{"perms":"r","scheme":"world","id":"anyone"}]}`, nil)
				anyone.ask("GET", "/v1/node?path=/p/open", "", nil)
			})
		})
	}
}
