package recipes_test

import (
	"context"
	"errors"
	"testing"
	"testing/synctest"
	"time"

	"github.com/grove-coordination/grove/core"
	"github.com/grove-coordination/grove/sdk"
	"github.com/grove-coordination/grove/sdk/access"
	"github.com/grove-coordination/grove/sdk/client"
	"github.com/grove-coordination/grove/sdk/clienttest"
	"github.com/grove-coordination/grove/sdk/recipes"
)

// shop has a server with the node /shop, and a client.
type shop struct {
	tenants
	server *clienttest.Server
	client *client.Client
}

func withShop(t *testing.T, story func(*shop), auth ...client.Credential) {
	synctest.Test(t, func(t *testing.T) {
		s := &shop{tenants: tenants{T: t}, server: clienttest.Start(t)}
		s.connect(auth...)
		s.check(s.client.Create(t.Context(), "/shop", nil, sdk.ModePersistent, sdk.OpenACL()))
		story(s)
	})
}

func (s *shop) connect(auth ...client.Credential) {
	config := s.server.Config("app")
	config.Auth = auth
	c, err := client.Dial(s.Context(), config)
	s.check(c, err)
	s.Cleanup(func() { _ = c.Close() })
	s.client = c
}

func (s *shop) manage(request access.Request) {
	s.Helper()
	s.check(s.server.Host().(*core.Node).Access(s.Context(), sdk.Operator{Identities: []sdk.Identity{sdk.Super}}, request))
}

var (
	addShop  = access.Request{Do: access.AddSpace, Name: "shop", Path: "/shop"}
	noRead   = []sdk.ACL{allow("", sdk.PermAll&^sdk.PermRead)}
	asDigest = client.Credential{Scheme: "digest", Secret: []byte("app:secret")}
)

// A hold ends when a new space hides its node, whatever its client was refused before. An ACL alone does not end it.
func TestHoldEndsWhenRolesHideItsNode(t *testing.T) {
	hide := func(s *shop, hold *recipes.Hold) {
		s.check(s.client.Do(s.Context(), sdk.Op{Kind: sdk.OpSetACL, Path: hold.Node(), ACL: noRead, Version: sdk.AnyVersion}))
	}
	for name, before := range map[string]func(*shop, *recipes.Hold){
		"nothing": func(*shop, *recipes.Hold) {},
		"a refused read": func(s *shop, _ *recipes.Hold) {
			s.check(s.client.Create(s.Context(), "/private", nil, sdk.ModePersistent, noRead))
			if _, _, err := s.client.Get(s.Context(), "/private"); !errors.Is(err, sdk.CodeNoAuth) {
				s.Fatalf("get: %v", err)
			}
		},
		"an ACL": hide,
		"an ACL in a cluster with accounts": func(s *shop, hold *recipes.Hold) {
			s.manage(access.Request{Do: access.AddAccount, Name: "other"})
			hide(s, hold)
		},
	} {
		for login, auth := range map[string][]client.Credential{"anonymous": nil, "digest": {asDigest}} {
			t.Run(name+"/"+login, func(t *testing.T) {
				withShop(t, func(s *shop) {
					hold, err := (&recipes.Lock{Client: s.client, Path: "/shop/lock", ACL: sdk.OpenACL()}).Acquire(s.Context())
					s.check(hold, err)
					time.Sleep(time.Second)
					before(s, hold)
					s.lastsUntilTheSpace(hold)
				}, auth...)
			})
		}
	}
}

func (s *shop) lastsUntilTheSpace(hold *recipes.Hold) {
	time.Sleep(time.Minute)
	s.check(nil, hold.Check())
	s.manage(addShop)
	time.Sleep(s.client.SessionTimeout() / 2)
	if err := hold.Check(); !errors.Is(err, recipes.ErrLost) || !errors.Is(err, sdk.CodeNoAuth) {
		s.Errorf("in the space, the hold says: %v", err)
	}
}

// The same holds for a node that its ACL has hidden from the start.
func TestHoldOfAnUnreadableNode(t *testing.T) {
	withShop(t, func(s *shop) {
		s.check(s.client.Create(s.Context(), "/shop/group", nil, sdk.ModePersistent, noRead))
		hold, err := (&recipes.Group{Client: s.client, Path: "/shop/group", ACL: noRead}).Join(s.Context(), "me", nil)
		s.check(hold, err)
		if _, _, err := s.client.Get(s.Context(), hold.Node()); !errors.Is(err, sdk.CodeNoAuth) {
			s.Fatalf("get: %v", err)
		}
		s.lastsUntilTheSpace(hold)
	})
}

// A program whose role cannot read its registration is told so, and does not register again and again.
func TestAnnounceNeedsARoleThatReads(t *testing.T) {
	withShop(t, func(s *shop) {
		s.check(s.client.Create(s.Context(), "/shop/web", nil, sdk.ModePersistent, sdk.OpenACL()))
		token, hash := access.NewToken()
		s.manage(addShop)
		grants := []access.Grant{{Path: "/shop", Perms: access.Perms(sdk.PermCreate | sdk.PermDelete)}}
		s.manage(access.Request{Do: access.AddRole, Name: "shop.blind", Grants: grants})
		s.manage(access.Request{Do: access.AddAccount, Name: "app", Roles: []string{"shop.blind"}})
		s.manage(access.Request{Do: access.AddToken, Name: "app", TokenHash: hash})
		s.connect(client.Credential{Scheme: sdk.SchemeAccount, Secret: []byte(token)})
		ctx, cancel := context.WithTimeout(s.Context(), time.Second)
		defer cancel()
		err := (&recipes.Registry{Client: s.client, Path: "/shop"}).Announce(ctx, recipes.Instance{Service: "web", ID: "1"})
		if !errors.Is(err, recipes.ErrLost) || !errors.Is(err, sdk.CodeNoAuth) {
			s.Errorf("Announce: %v", err)
		}
	})
}
