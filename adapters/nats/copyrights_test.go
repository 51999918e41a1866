package nats_test

import (
	"testing"

	"github.com/grove-coordination/grove/adapters/nats/internal/natstest"
	"github.com/grove-coordination/grove/core"
	"github.com/grove-coordination/grove/sdk"
	"github.com/grove-coordination/grove/sdk/access"
	"github.com/grove-coordination/grove/sdk/client"
	"github.com/grove-coordination/grove/sdk/clienttest"
	"github.com/grove-coordination/grove/sdk/mirror"
	"github.com/grove-coordination/grove/sdk/mirror/natsmirror"
)

// Every source of package mirror shows the same nodes, whether it starts with some rights or gets them while it runs.
func TestAllSourcesAgreeOnRights(t *testing.T) {
	natstest.Run(t, func(t *testing.T) {
		server := clienttest.Start(t)
		o := teamsOf(t, server.Host().(*core.Node))
		o.addTeam("ben", "red")
		o.serve(map[string]any{"jetstream": false})
		for _, path := range []string{"/red/a", "/red/a/x", "/red/b", "/red/b/y"} {
			o.write(path, "")
		}
		for role, path := range map[string]string{"red.all": "/red", "red.a": "/red/a", "red.y": "/red/b/y", "red.c": "/red/c"} {
			o.do(access.Request{Do: access.AddRole, Name: role, Grants: readsOf(path)})
		}
		o.do(access.Request{Do: access.AddAccount, Name: "ann"})
		start := func(limit *access.Limit) []*keptCopy {
			token, _ := o.addToken("ann", limit)
			who, err := sdk.LogIn(t.Context(), o.node, sdk.Credentials{Secret: token})
			if err != nil {
				t.Fatal(err)
			}
			config := server.Config("site")
			config.Auth = []client.Credential{{Scheme: sdk.SchemeAccount, Secret: []byte(token)}}
			return []*keptCopy{
				keepSource(t, mirror.HostAs(o.node, who), "/red"),
				keepSource(t, natsmirror.Source(o.connect(token), ""), "/red"),
				keepSource(t, mirror.Client(config), "/red"),
			}
		}
		grant := func(roles ...string) func() {
			return func() { o.do(access.Request{Do: access.ChangeAccount, Name: "ann", Roles: roles}) }
		}
		revoke := func(roles ...string) func() {
			return func() { o.do(access.Request{Do: access.ChangeAccount, Name: "ann", RemoveRoles: roles}) }
		}
		setACL := func(path string, acl []sdk.ACL) func() {
			return func() { o.super.do(sdk.Op{Kind: sdk.OpSetACL, Path: path, ACL: acl, Version: sdk.AnyVersion}) }
		}
		const whole = "/red= /red/a= /red/a/x= /red/b= /red/b/y= /red/c=1"
		running, limited := start(nil), start(&access.Limit{Grants: readsOf("/red/a/x")})
		for _, row := range []struct {
			name          string
			change        func()
			want, limited string
		}{
			{"no role", func() {}, "", ""},
			{"a deep part", grant("red.y"), "/red/b/y=", ""},
			{"more parts", grant("red.a", "red.c"), "/red/a= /red/a/x= /red/b/y=", "/red/a/x="},
			{"a part is created", func() { o.write("/red/c", "1") }, "/red/a= /red/a/x= /red/b/y= /red/c=1", "/red/a/x="},
			{"the root", grant("red.all"), whole, "/red/a/x="},
			{"only parts again", revoke("red.all", "red.c"), "/red/a= /red/a/x= /red/b/y=", "/red/a/x="},
			{"an ACL hides a parent", setACL("/red/a", forStranger), "/red/a/x= /red/b/y=", "/red/a/x="},
			{"an administrator", grant(access.AdminRole), whole, "/red/a/x="},
			{"no administrator", revoke(access.AdminRole), "/red/a/x= /red/b/y=", "/red/a/x="},
			{"an ACL hides the child", setACL("/red/a/x", forStranger), "/red/b/y=", ""},
			{"an ACL reveals the child", setACL("/red/a/x", sdk.OpenACL()), "/red/a/x= /red/b/y=", "/red/a/x="},
			{"the root without a part", grant("red.all"), "/red= /red/a/x= /red/b= /red/b/y= /red/c=1", "/red/a/x="},
			{"only an ACL is overridden", grant(access.AdminRole), whole, "/red/a/x="},
			{"only an ACL applies again", revoke(access.AdminRole), "/red= /red/a/x= /red/b= /red/b/y= /red/c=1", "/red/a/x="},
			{"no role again", revoke("red.all", "red.a", "red.y"), "", ""},
		} {
			row.change()
			fresh := start(nil)
			for i, source := range []string{"HostAs", "natsmirror", "Client"} {
				t.Log(row.name, "with", source)
				fresh[i].shows(row.want)
				fresh[i].stop()
				running[i].shows(row.want)
				limited[i].shows(row.limited)
			}
		}
		keepSource(t, mirror.Host(o.node), "/red").shows(whole)
	})
}
