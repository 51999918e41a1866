package client_test

import (
	"context"
	"errors"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/grove-coordination/grove/sdk"
	"github.com/grove-coordination/grove/sdk/client"
	"github.com/grove-coordination/grove/sdk/clienttest"
	"github.com/grove-coordination/grove/sdk/shared/digest"
)

func grant(user string, perms sdk.Perm) sdk.ACL {
	return sdk.ACL{Perms: perms, Identity: digest.Identity([]byte(user + ":secret"))}
}

// team has a parent /p that its owner administers, and a client of alice.
type team struct {
	*testing.T
	owner, alice *client.Client
	acl          []sdk.ACL // of /p
}

func withTeam(t *testing.T, others []sdk.ACL, story func(team)) {
	synctest.Test(t, func(t *testing.T) {
		server := clienttest.Start(t)
		login := func(user string) *client.Client {
			config := server.Config(user)
			config.Auth = []client.Credential{{Scheme: "digest", Secret: []byte(user + ":secret")}}
			c, err := client.Dial(t.Context(), config)
			if err != nil {
				t.Fatal(err)
			}
			t.Cleanup(func() { _ = c.Close() })
			return c
		}
		s := team{t, login("owner"), login("alice"), append([]sdk.ACL{grant("owner", sdk.PermAll)}, others...)}
		if _, err := s.owner.Create(t.Context(), "/p", nil, sdk.ModePersistent, s.acl); err != nil {
			t.Fatal(err)
		}
		story(s)
	})
}

func (s team) expectACL(want []sdk.ACL, paths ...string) {
	s.Helper()
	for _, path := range paths {
		if got, _, err := s.owner.GetACL(s.Context(), path); err != nil || !slices.Equal(got, want) {
			s.Errorf("%s has %v, %v; want %v", path, got, err, want)
		}
	}
}

func newNode(path string) sdk.Op { return sdk.Op{Kind: sdk.OpCreate2, Path: path, Data: []byte("new")} }

// parents are the permissions of alice on a parent: with all she sees its ACL, then a part of it, and then nothing.
var parents = map[string]sdk.Perm{"shown": sdk.PermAll, "masked": sdk.PermAll &^ sdk.PermAdmin, "only create": sdk.PermCreate}

func TestNewNodesInheritTheACL(t *testing.T) {
	for name, perms := range parents {
		t.Run(name, func(t *testing.T) {
			withTeam(t, []sdk.ACL{grant("alice", perms)}, func(s team) {
				ctx := s.Context()
				if r, err := sdk.DoInheriting(ctx, s.alice, newNode("/p/a")); err != nil || r.Path != "/p/a" || r.Stat.Czxid == 0 {
					s.Fatal(r, err)
				}
				if _, err := sdk.DoInheriting(ctx, s.alice, newNode("/p/a")); !errors.Is(err, sdk.CodeNodeExists) {
					s.Errorf("a second create: %v", err)
				}
				if _, err := sdk.DoInheriting(ctx, s.alice, newNode("/p/none/a")); !errors.Is(err, sdk.CodeNoNode) {
					s.Errorf("without a parent: %v", err)
				}
				numbered, err := s.alice.CreateParents(ctx, "/p/b/c/", nil, sdk.ModePersistentSequential, nil)
				if err != nil {
					s.Fatal(err)
				}
				s.expectACL(s.acl, "/p/a", "/p/b", "/p/b/c", numbered)
			})
		})
	}
}

func TestCreatesOfAMultiInheritFromEarlierOperations(t *testing.T) {
	for name, perms := range parents {
		t.Run(name, func(t *testing.T) {
			withTeam(t, []sdk.ACL{grant("alice", perms)}, func(s team) {
				chosen := []sdk.ACL{grant("owner", sdk.PermAll), grant("alice", sdk.PermCreate|sdk.PermWrite)}
				ops := []sdk.Op{
					newNode("/p/a"), newNode("/p/a/b"), {Kind: sdk.OpCreate, Path: "/p/c", ACL: chosen}, newNode("/p/c/d"),
					{Kind: sdk.OpPut, Path: "/p/e/f", ACL: chosen}, newNode("/p/e/g"), {Kind: sdk.OpPut, Path: "/p/c/h/i"}, newNode("/p/c/h/j"),
				}
				multi := func(ops ...sdk.Op) []sdk.OpResult {
					r, err := sdk.DoInheriting(s.Context(), s.alice, sdk.Op{Kind: sdk.OpMulti, Ops: ops})
					if err != nil || len(r.Multi) != len(ops) {
						s.Fatal(r, err)
					}
					return r.Multi
				}
				for i, r := range multi(ops...) {
					if r.Code != sdk.OK || r.Path != ops[i].Path || r.Kind != ops[i].Kind {
						s.Errorf("operation %d: %+v", i, r)
					}
				}
				s.expectACL(s.acl, "/p/a", "/p/a/b")
				s.expectACL(chosen, "/p/c/d", "/p/e/g", "/p/c/h/j")
				r := multi(newNode("/p/x"), newNode("/p/none/y"), newNode("/p/z"))
				if r[0].Code != sdk.OK || r[1].Code != sdk.CodeNoNode || r[2].Code != sdk.CodeRuntimeInconsistency {
					s.Errorf("a multi that fails: %+v", r)
				}
			})
		})
	}
}

// olderServer counts requests, and answers those that it does not know as ZooKeeper or a low feature level does.
type olderServer struct {
	sdk.Doer
	unknown  []sdk.OpKind
	requests int
}

func (o *olderServer) Do(ctx context.Context, op sdk.Op) (sdk.Result, error) {
	o.requests++
	if slices.ContainsFunc(append([]sdk.Op{op}, op.Ops...), func(part sdk.Op) bool { return slices.Contains(o.unknown, part.Kind) }) {
		return sdk.Result{}, sdk.CodeUnimplemented
	}
	return o.Doer.Do(ctx, op)
}

// TestInheritingWithoutPut: a client can replace its own hidden hash, and makes no node if that of another user is hidden.
func TestInheritingWithoutPut(t *testing.T) {
	withTeam(t, []sdk.ACL{grant("alice", parents["masked"])}, func(s team) {
		ctx, own := s.Context(), []sdk.ACL{grant("alice", parents["masked"]), {Perms: sdk.PermRead, Identity: sdk.Anyone}}
		if _, err := s.owner.Create(ctx, "/own", nil, sdk.ModePersistent, own); err != nil {
			s.Fatal(err)
		}
		for name, unknown := range map[string][]sdk.OpKind{"zookeeper": {sdk.OpGetNode, sdk.OpPut}, "level-2": {sdk.OpPut}} {
			server := &olderServer{Doer: s.alice, unknown: unknown}
			_, err := sdk.DoInheriting(ctx, server, newNode("/p/a"))
			if hidden, ok := errors.AsType[*sdk.HiddenACLError](err); !ok || hidden.Parent != "/p" {
				s.Errorf("%s: %v", name, err)
			}
			if _, err := sdk.DoInheriting(ctx, server, newNode("/own/"+name)); err != nil {
				s.Fatal(err)
			}
			if _, err := s.alice.Set(ctx, "/own/"+name, nil, sdk.AnyVersion); err != nil {
				s.Error(err)
			}
			if _, err := s.owner.Set(ctx, "/own/"+name, nil, sdk.AnyVersion); !errors.Is(err, sdk.CodeNoAuth) {
				s.Errorf("another user sets the node: %v", err)
			}
		}
	})
}

// TestAUserWithTwoPasswords: the scheme auth stands for only one of them, so the other must not be dropped unnoticed.
func TestAUserWithTwoPasswords(t *testing.T) {
	next := sdk.ACL{Perms: parents["masked"], Identity: digest.Identity([]byte("alice:next"))}
	withTeam(t, nil, func(s team) {
		if _, err := s.owner.Create(s.Context(), "/own", nil, sdk.ModePersistent, []sdk.ACL{grant("alice", next.Perms), next}); err != nil {
			s.Fatal(err)
		}
		acl, err := sdk.InheritedACL(s.Context(), s.alice, "/own/a")
		if hidden, ok := errors.AsType[*sdk.HiddenACLError](err); !ok || hidden.LeftOut() != "digest:alice (who has several entries)" {
			s.Errorf("got %v, %v", acl, err)
		}
	})
}

func TestMissingParentsOfADeepPathTakeFewRequests(t *testing.T) {
	withTeam(t, nil, func(s team) {
		server := &olderServer{Doer: s.alice}
		missing, err := sdk.MissingParents(s.Context(), server, "/p"+strings.Repeat("/a", 4000))
		if err != nil || len(missing) != 3999 || missing[0] != "/p/a" || server.requests > 14 {
			s.Errorf("%d parents after %d requests: %v", len(missing), server.requests, err)
		}
	})
}

func TestEveryCreateWithoutAnACLInherits(t *testing.T) {
	withTeam(t, []sdk.ACL{grant("alice", sdk.PermAll)}, func(s team) {
		ctx, c := s.Context(), s.alice
		_, plain := c.Create(ctx, "/p/plain", nil, sdk.ModeEphemeral, nil)
		_, _, container := c.CreateStat(ctx, "/p/container", nil, sdk.ModeContainer, nil)
		_, _, ttl := c.CreateTTL(ctx, "/p/ttl", nil, sdk.ModePersistent, time.Hour, nil)
		path, _, protected := c.CreateProtected(ctx, "/p/protected", nil, sdk.ModeEphemeralSequential, nil)
		_, multi := c.Multi(ctx, newNode("/p/multi"), newNode("/p/multi/child"))
		if err := errors.Join(plain, container, ttl, protected, multi); err != nil {
			s.Fatal(err)
		}
		s.expectACL(s.acl, "/p/plain", "/p/container", "/p/ttl", path, "/p/multi/child")
	})
}
