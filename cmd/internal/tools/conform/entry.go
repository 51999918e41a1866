package conform

import (
	"cmp"
	"context"
	"slices"

	"github.com/grove-coordination/grove/core"
	"github.com/grove-coordination/grove/plugins"
	"github.com/grove-coordination/grove/sdk"
	"github.com/grove-coordination/grove/sdk/access"
)

// Entry has the name and the grants that a server's configuration would give the program.
type Entry struct {
	Name  string   // "" for conform
	Grant []string // nil lets the program use all nodes
}

// host returns the server as the program sees it.
func (e Entry) host(ctx context.Context, node *core.Node, loginRequired bool) (sdk.Host, error) {
	host, words := server{node, cmp.Or(e.Name, "conform"), loginRequired}, e.Grant
	if words == nil && !loginRequired {
		return host, nil
	}
	if words == nil {
		words = []string{"feed", "read", "write", "as:frontend", "as:ip"}
	}
	grant, err := plugins.ParseGrant(words)
	if err != nil {
		return nil, err
	}
	if e.Grant == nil { // the tests of released frontends compare its errors
		return plugins.Limit(host, grant), nil
	}
	return plugins.Spec{Name: host.frontend, Grant: grant}.Host(ctx, host)
}

// grantsAny reports whether the entry has at least one of the grants.
func (e Entry) grantsAny(words ...string) bool {
	return slices.ContainsFunc(e.Grant, func(word string) bool { return slices.Contains(words, word) })
}

// addAccounts gives the users accounts, if a grant is of use only to clients with an account or to administrators.
func (e Entry) addAccounts(ctx context.Context, node *core.Node, users map[string]string) (err error) {
	request := access.Request{Do: access.AddAccount}
	if e.grantsAny("backup", "reconfig", "leader") {
		request.Roles = []string{access.AdminRole}
	} else if !e.grantsAny("tokens", "streams") {
		return nil
	}
	for user, password := range users {
		request.Name = user
		if request.Password, err = access.HashPassword(user, password, false); err != nil {
			return err
		}
		if _, err := node.Access(ctx, sdk.Operator{Identities: []sdk.Identity{sdk.Super}}, request); err != nil {
			return err
		}
	}
	return nil
}

// server is a node whose status names a frontend, and may require a login.
type server struct {
	*core.Node
	frontend      string
	loginRequired bool
}

// Status implements sdk.Host.
func (s server) Status(ctx context.Context) (sdk.Status, error) {
	status, err := s.Node.Status(ctx)
	status.Frontend, status.LoginRequired = s.frontend, s.loginRequired
	return status, err
}
