package http_test

import (
	"context"
	"testing"
	"testing/synctest"

	"github.com/grove-coordination/grove/adapters/http"
	"github.com/grove-coordination/grove/core"
	"github.com/grove-coordination/grove/sdk"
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

// olderServer answers as the host of a plugin does at a server of 0.6.0.
type olderServer struct{ *core.Node }

func (s olderServer) FollowAs(ctx context.Context, who []sdk.Identity, want sdk.Following) (sdk.Feed, error) {
	if want.RightsAfter != nil {
		return nil, sdk.CodeUnimplemented
	}
	return s.Node.FollowAs(ctx, who, want)
}

func (s olderServer) Follow(ctx context.Context, want sdk.Following) (sdk.Feed, error) {
	if want.RightsAfter != nil {
		return nil, sdk.CodeUnimplemented
	}
	return s.Node.Follow(ctx, want)
}

// unfilteredHost cannot limit a feed to a reader.
type unfilteredHost struct{ *core.Node }

func (unfilteredHost) FollowAs(context.Context, []sdk.Identity, sdk.Following) (sdk.Feed, error) {
	return nil, sdk.CodeUnimplemented
}

func TestAWatchGetsAGapFromAHostWithoutRightsAfter(t *testing.T) {
	for name, wrap := range map[string]func(*core.Node) sdk.Host{
		"older server":    func(n *core.Node) sdk.Host { return olderServer{n} },
		"unfiltered host": func(n *core.Node) sdk.Host { return unfilteredHost{n} },
	} {
		t.Run(name, func(t *testing.T) {
			simtest.Run(t, func(t *testing.T) {
				admin := serve(t, wrap(open(t, core.Config{})), http.Config{}).admin()
				watch := admin.addUser("bob").watch("pattern=/sh*/**", "")
				watch.want("ready", "")
				admin.ask("POST", "/v1/spaces", `{"name":"shop","path":"/shop"}`, nil)
				synctest.Wait()
				admin.ask("POST", "/v1/node", `{"path":"/shop/hidden"}`, nil)
				admin.ask("POST", "/v1/node", `{"path":"/shelf"}`, nil)
				admin.ask("POST", "/v1/node", `{"path":"/shed"}`, nil) // so that the test ends without a gap too
				watch.want("gap", "")
				watch.want("change", "created /shelf")
			})
		})
	}
}
