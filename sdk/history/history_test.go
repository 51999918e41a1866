package history_test

import (
	"context"
	"errors"
	"reflect"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/grove-coordination/grove/sdk"
	"github.com/grove-coordination/grove/sdk/client"
	"github.com/grove-coordination/grove/sdk/clienttest"
	"github.com/grove-coordination/grove/sdk/history"
)

// user is a client in a test. An operation that fails ends the test.
type user struct {
	history.Client
	t *testing.T
}

// overBothClients runs a test with connections of sdk/client, and again with Callers. The server keeps the history of /h.
// The function login returns a client with the password "secret", or one without a login for "".
func overBothClients(t *testing.T, test func(t *testing.T, login func(name string) user)) {
	for kind, connect := range map[string]func(*testing.T, *clienttest.Server, string) history.Client{"client": dial, "caller": open} {
		t.Run(kind, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				server := clienttest.Start(t)
				login := func(name string) user { return user{connect(t, server, name), t} }
				u := login("")
				for _, path := range []string{"/grove", "/grove/history", "/grove/history/on"} {
					_, _ = u.Do(t.Context(), sdk.Op{Kind: sdk.OpCreate, Path: path, ACL: sdk.OpenACL()}) // it may exist
				}
				u.create("/grove/history/on/%2Fh", []byte(`{"keep":20}`))
				u.create("/h", nil)
				test(t, login)
			})
		})
	}
}

func dial(t *testing.T, server *clienttest.Server, name string) history.Client {
	cfg := server.Config("host")
	if name != "" {
		cfg.Auth = append(cfg.Auth, client.Credential{Scheme: sdk.SchemeDigest, Secret: []byte(name + ":secret")})
	}
	c, err := client.Dial(t.Context(), cfg)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = c.Close() })
	return c
}

func open(t *testing.T, server *clienttest.Server, name string) history.Client {
	session, err := server.Host().Open(t.Context(), sdk.Login{Timeout: 20 * time.Second})
	if err != nil {
		t.Fatal(err)
	}
	c := sdk.NewCaller(session)
	t.Cleanup(func() { _ = c.Close(context.Background()) })
	if name != "" {
		user{c, t}.must(sdk.Op{Kind: sdk.OpAuth, Scheme: sdk.SchemeDigest, Data: []byte(name + ":secret")})
	}
	return c
}

func (u user) must(op sdk.Op) sdk.Result {
	u.t.Helper()
	result, err := u.Do(u.t.Context(), op)
	if err != nil {
		u.t.Fatalf("%v %s: %v", op.Kind, op.Path, err)
	}
	return result
}

// private lets only the creator of a node use it.
var private = sdk.ACL{Perms: sdk.PermAll, Identity: sdk.Identity{Scheme: "auth"}}

func (u user) create(path string, data []byte, acl ...sdk.ACL) {
	u.t.Helper()
	if acl == nil {
		acl = sdk.OpenACL()
	}
	u.must(sdk.Op{Kind: sdk.OpCreate, Path: path, Data: data, ACL: acl})
}

func (u user) set(path string, data []byte) {
	u.t.Helper()
	u.must(sdk.Op{Kind: sdk.OpSetData, Path: path, Data: data, Version: sdk.AnyVersion})
}

func (u user) delete(paths ...string) {
	u.t.Helper()
	for _, path := range paths {
		u.must(sdk.Op{Kind: sdk.OpDelete, Path: path, Version: sdk.AnyVersion})
	}
}

func (u user) get(path string) []byte {
	u.t.Helper()
	return u.must(sdk.Op{Kind: sdk.OpGetData, Path: path}).Data
}

func TestChangesAndVersions(t *testing.T) {
	overBothClients(t, func(t *testing.T, login func(string) user) {
		const path = "/h/50%2F 中"
		alice := login("alice")
		alice.create(path, nil)
		alice.set(path, []byte{})
		alice.set(path, []byte("a\nb"))
		alice.delete(path)

		changes, err := history.Changes(t.Context(), alice, path)
		if err != nil || len(changes) != 4 {
			t.Fatal(changes, err)
		}
		kinds := []sdk.ChangeKind{sdk.Created, sdk.Changed, sdk.Changed, sdk.Deleted}
		for i, data := range [][]byte{nil, {}, []byte("a\nb"), nil} {
			c := changes[i]
			if c.Number != i || c.Kind != kinds[i] || !reflect.DeepEqual(c.Data, data) || !slices.Equal(c.Who, []string{"digest:alice"}) {
				t.Errorf("change %d: %#v", i, c)
			}
		}

		alice.create(path, []byte("again"))
		alice.set(path, []byte("now"))
		if c, err := history.Version(t.Context(), alice, path, 2); err != nil || string(c.Data) != "a\nb" {
			t.Errorf("version 2: %q, %v", c.Data, err)
		}
		for version, numbers := range [][]int{{0, 4}, {1, 5}} {
			_, err := history.Version(t.Context(), alice, path, int32(version))
			if twice, ok := errors.AsType[*history.AmbiguousVersionError](err); !ok || !slices.Equal(twice.Numbers, numbers) {
				t.Errorf("version %d: %v", version, err)
			}
		}
		if c, err := history.VersionAt(t.Context(), alice, path, sdk.AnyVersion, 4); err != nil || string(c.Data) != "again" {
			t.Errorf("number 4: %q, %v", c.Data, err)
		}
		_, err = history.Version(t.Context(), alice, path, 3)
		if missing, ok := errors.AsType[*history.NoVersionError](err); !ok || !strings.HasSuffix(missing.Error(), "it has: 0 1 2 0 1") {
			t.Errorf("version 3: %v", err)
		}
	})
}

func TestOnlyTheCurrentVersionNeedsNoHistory(t *testing.T) {
	overBothClients(t, func(t *testing.T, login func(string) user) {
		u := login("")
		u.create("/other", []byte("a"))
		u.set("/other", []byte("b"))
		if c, err := history.Version(t.Context(), u, "/other", 1); err != nil || string(c.Data) != "b" || c.Number != -1 {
			t.Errorf("version 1: %+v, %v", c, err)
		}
		if _, err := history.Version(t.Context(), u, "/other", 0); !errors.Is(err, history.ErrNoHistory) {
			t.Errorf("version 0: %v", err)
		}
	})
}

func TestCompare(t *testing.T) {
	overBothClients(t, func(t *testing.T, login func(string) user) {
		u := login("")
		u.create("/h/n", []byte("a\n"))
		for _, data := range []string{"b\n", "a\n", "\xff"} {
			u.set("/h/n", []byte(data))
		}
		for to, want := range map[int32]history.Comparison{1: {Text: true, Diff: "-a\n+b\n"}, 2: {Text: true, Equal: true}, 3: {}} {
			got, err := history.Compare(t.Context(), u, "/h/n", 0, to)
			if err != nil || got.Text != want.Text || got.Equal != want.Equal || got.To.Version != to ||
				!strings.HasSuffix(got.Diff, want.Diff) || (got.Diff == "") != (want.Diff == "") {
				t.Errorf("0 and %d: %+v, %v", to, got, err)
			}
		}
	})
}

func TestRestoredParentsStayPrivate(t *testing.T) {
	overBothClients(t, func(t *testing.T, login func(string) user) {
		alice, stranger := login("alice"), login("")
		alice.create("/h/mine", []byte("parent"), private)
		alice.create("/h/mine/db", []byte("old"), private)
		alice.delete("/h/mine/db", "/h/mine", "/h")

		if _, err := history.Restore(t.Context(), stranger, "/h/mine/db", 0); !errors.Is(err, sdk.CodeNoAuth) {
			t.Errorf("a stranger restores the node: %v", err)
		}
		restored, err := history.Restore(t.Context(), alice, "/h/mine/db", 0)
		if err != nil || !slices.Equal(restored.Created, []string{"/h", "/h/mine", "/h/mine/db"}) || restored.Stat.DataLength != 3 {
			t.Fatalf("%+v, %v", restored, err)
		}
		stranger.get("/h")
		if !slices.Equal(restored.Open, []string{"/h"}) {
			t.Errorf("the open nodes are %q, want only /h", restored.Open)
		}
		for _, path := range restored.Created[1:] {
			if _, err := stranger.Do(t.Context(), sdk.Op{Kind: sdk.OpGetData, Path: path}); !errors.Is(err, sdk.CodeNoAuth) {
				t.Errorf("a stranger reads %s: %v", path, err)
			}
		}
	})
}

func TestParentWithoutHistoryGetsTheACLOfTheNode(t *testing.T) {
	overBothClients(t, func(t *testing.T, login func(string) user) {
		alice := login("alice")
		alice.create("/grove/history/on/%2Ftop%2Fdb", []byte(`{"keep":20}`))
		alice.create("/top", nil, private)
		alice.create("/top/db", []byte("old"), private)
		alice.delete("/top/db", "/top")
		if restored, err := history.Restore(t.Context(), alice, "/top/db", 0); err != nil || len(restored.Open) > 0 {
			t.Fatalf("%+v, %v", restored, err)
		}
		if _, err := login("").Do(t.Context(), sdk.Op{Kind: sdk.OpDelete, Path: "/top/db", Version: sdk.AnyVersion}); !errors.Is(err, sdk.CodeNoAuth) {
			t.Errorf("a stranger deletes the node: %v", err)
		}
	})
}

func TestAReaderThatOwnsTheParentCanWriteARestoredNode(t *testing.T) {
	overBothClients(t, func(t *testing.T, login func(string) user) {
		alice := login("alice")
		owner := sdk.ACL{Perms: sdk.PermAll, Identity: sdk.Identity{Scheme: "sasl", ID: "owner"}}
		reader := sdk.ACL{Perms: sdk.PermRead, Identity: sdk.Identity{Scheme: "sasl", ID: "reader"}}
		for _, path := range []string{"/h/top", "/h/top/app", "/h/top/app/db"} {
			alice.create(path, []byte("old"), private, owner, reader)
		}
		alice.delete("/h/top/app/db", "/h/top/app")
		if _, err := history.Restore(t.Context(), alice, "/h/top/app/db", 0); err != nil {
			t.Fatal(err)
		}
		for _, path := range []string{"/h/top/app", "/h/top/app/db"} {
			if acl := alice.must(sdk.Op{Kind: sdk.OpGetACL, Path: path}).ACL; !slices.Contains(acl, owner) || !slices.Contains(acl, reader) {
				t.Errorf("%s has the ACL %v", path, acl)
			}
		}
	})
}

// beforeWrite is a client that calls a function before each of its writes. An error of the function fails the write.
type beforeWrite struct {
	history.Client
	call func(op sdk.Op) error
}

func (b beforeWrite) Do(ctx context.Context, op sdk.Op) (sdk.Result, error) {
	if op.Kind.Writes() {
		if err := b.call(op); err != nil {
			return sdk.Result{}, err
		}
	}
	return b.Client.Do(ctx, op)
}

func TestRestoreLosesToAConcurrentWrite(t *testing.T) {
	overBothClients(t, func(t *testing.T, login func(string) user) {
		u, other := login(""), login("")
		u.create("/h/n", []byte("old"))
		u.set("/h/n", []byte("new"))
		for _, step := range []struct {
			write func()
			code  sdk.Code
			left  string
		}{
			{func() { other.set("/h/n", []byte("changed")) }, sdk.CodeBadVersion, "changed"},
			{func() { other.delete("/h/n") }, sdk.CodeNoNode, ""},
			{func() { other.create("/h/n", []byte("created")) }, sdk.CodeNodeExists, "created"},
		} {
			_, err := history.Restore(t.Context(), beforeWrite{u, func(sdk.Op) error { step.write(); return nil }}, "/h/n", 0)
			left, _ := other.Do(t.Context(), sdk.Op{Kind: sdk.OpGetData, Path: "/h/n"})
			if !errors.Is(err, step.code) || string(left.Data) != step.left {
				t.Errorf("got %v and %q, want %v and %q", err, left.Data, step.code, step.left)
			}
		}
	})
}

func TestRestoreAcceptsAParentThatAnotherClientCreates(t *testing.T) {
	overBothClients(t, func(t *testing.T, login func(string) user) {
		u := login("")
		u.create("/h/n", []byte("old"))
		u.delete("/h/n", "/h")
		restored, err := history.Restore(t.Context(), beforeWrite{u, func(op sdk.Op) error {
			if op.Path == "/h" {
				u.create("/h", []byte("first"))
			}
			return nil
		}}, "/h/n", 0)
		if err != nil || !slices.Equal(restored.Created, []string{"/h/n"}) || string(u.get("/h")) != "first" {
			t.Errorf("%+v, %v", restored, err)
		}
	})
}

func TestARefusedParentIsTriedOnlyTwice(t *testing.T) {
	overBothClients(t, func(t *testing.T, login func(string) user) {
		u := login("")
		u.create("/h/a", nil)
		u.create("/h/a/b", nil)
		u.create("/h/a/b/c", nil)
		u.delete("/h/a/b/c", "/h/a/b", "/h/a", "/h")
		var tried []string
		_, err := history.Restore(t.Context(), beforeWrite{u, func(op sdk.Op) error {
			if op.Path != "/h" {
				return nil
			}
			tried = append(tried, string(op.Data))
			return sdk.CodeBadArguments
		}}, "/h/a/b/c", 0)
		if !errors.Is(err, sdk.CodeBadArguments) || !slices.Equal(tried, []string{"", "{}"}) {
			t.Errorf("tried %q: %v", tried, err)
		}
	})
}
