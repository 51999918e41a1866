package etcd_test

import (
	"bytes"
	"context"
	"crypto/sha256"
	"encoding/base64"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"go.etcd.io/bbolt"
	"go.etcd.io/etcd/api/v3/authpb"
	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	"golang.org/x/crypto/bcrypt"
	"google.golang.org/grpc"
	"google.golang.org/grpc/metadata"
	"google.golang.org/protobuf/proto"

	"github.com/grove-coordination/grove/adapters/etcd"
	"github.com/grove-coordination/grove/adapters/etcd/snapshot"
	"github.com/grove-coordination/grove/sdk"
	"github.com/grove-coordination/grove/sdk/access"
	"github.com/grove-coordination/grove/sdk/shared/simtest"
)

// withUsers gives a store the users root and app, which may use the key /app and the prefix /app/a/, and logs both in.
func withUsers(t *testing.T, f *frontend) *teller {
	s := newTeller(t, f.conn)
	s.must("x: user-add root top", "x: give root root", "x: user-add app pass", "x: role-add app", "x: give app app",
		"x: grant app READWRITE /app", "x: grant app READWRITE /app/a/ /app/a0", "x: enable", "root: login top", "app: login pass")
	return s
}

func TestRangesHoldThroughOtherFrontends(t *testing.T) {
	t.Parallel()
	simtest.Run(t, func(t *testing.T) {
		node := openNode(t)
		s := withUsers(t, serve(t, node, nil))
		s.must("root: put /app", "root: put /app/a/k", "root: put /app/secret")
		for _, frontend := range []string{"nats", "admin", "redis", "http"} {
			_, err := node.LogIn(t.Context(), sdk.Credentials{User: "etcd/root", Secret: "top", Frontend: frontend})
			expectError(t, "a login at "+frontend, err, sdk.ErrWrongLogin)
		}
		app := openSession(t, node, must(node.LogIn(t.Context(), sdk.Credentials{User: "etcd/app", Secret: "pass", AnyKeyUser: true}))...)
		for _, test := range []struct {
			op      sdk.Op
			allowed bool
		}{
			{sdk.Op{Kind: sdk.OpGetData, Path: "/etcd/app/a/k"}, true},
			{sdk.Op{Kind: sdk.OpPut, Path: "/etcd/app/a/new", Data: []byte{}}, true},
			{sdk.Op{Kind: sdk.OpExists, Path: "/etcd/app/a"}, true},
			{sdk.Op{Kind: sdk.OpGetData, Path: "/etcd/app/a"}, false},
			{sdk.Op{Kind: sdk.OpGetData, Path: "/etcd/app/secret"}, false},
			{sdk.Op{Kind: sdk.OpPut, Path: "/etcd/app/new", Data: []byte{}}, false},
			{sdk.Op{Kind: sdk.OpDeleteTree, Path: "/etcd/app"}, false},
			{sdk.Op{Kind: sdk.OpSetACL, Path: "/etcd/app", ACL: sdk.OpenACL(), Version: -1}, false},
		} {
			_, err := app.Do(t.Context(), test.op)
			if test.allowed && err != nil || !test.allowed && !errors.Is(err, sdk.CodeNoAuth) {
				t.Errorf("%v %s: %v", test.op.Kind, test.op.Path, err)
			}
		}
		expect(t, "the children", fmt.Sprint(must(app.Do(t.Context(), sdk.Op{Kind: sdk.OpGetChildren, Path: "/etcd/app"})).Children), "[a]")
		can := shared{&frontend{t: t}, node}.manage(access.Request{Do: access.Can, Name: "etcd/app", Operation: "write", Path: "/etcd/app/a/k"})
		expect(t, "the reason", strings.Split(can.Decision.Because, ",")[0], "the role etcd/app grants keys=/app/a/*:cdrw")

		s.must("root: revoke app /app")
		_, err := app.Do(t.Context(), sdk.Op{Kind: sdk.OpSetData, Path: "/etcd/app", Version: -1})
		expect(t, "a write after the revocation is refused", errors.Is(err, sdk.CodeNoAuth), true)
	})
}

func TestUserIsAddedWithABcryptHash(t *testing.T) {
	withOpenRoot(t, func(t *testing.T, s shared) {
		add := func(name, hash string) error {
			request := &pb.AuthUserAddRequest{Name: name, HashedPassword: base64.StdEncoding.EncodeToString([]byte(hash))}
			return errOf(pb.NewAuthClient(s.conn).UserAdd(t.Context(), request))
		}
		hash := string(must(bcrypt.GenerateFromPassword([]byte("pass"), bcrypt.MinCost)))
		expectError(t, "a hash", add("ann", hash), nil)
		for _, bad := range []string{"pass", strings.Replace(hash, "$04$", "$31$", 1)} {
			expect(t, bad+" is refused", strings.Contains(fmt.Sprint(add("eve", bad)), "no bcrypt hash"), true)
		}
		users := withUsers(t, s.frontend)
		users.must("ann: login pass")
		users.expect("ann: login", "invalid user ID or password")
	})
}

func TestLoginsCannotTurnOffARule(t *testing.T) {
	withOpenRoot(t, func(t *testing.T, s shared) {
		anybody, users := openSession(t, s.node), newTeller(t, s.conn)
		create := func(path string, data []byte) {
			must(anybody.Do(t.Context(), sdk.Op{Kind: sdk.OpCreate, Path: path, Data: data, ACL: sdk.OpenACL()}))
		}
		create("/grove", nil)
		create("/grove/validators", nil)
		for name, pattern := range map[string]string{"keys": "/*/service/**", "other": "/etcd2/**"} {
			create("/grove/validators/"+name, fmt.Appendf(nil, `{"paths": [%q], "cel": "true"}`, pattern))
		}
		users.must("x: user-add root top", "x: give root root")
		users.expect("x: enable", "installs them again: keys")
		must(anybody.Do(t.Context(), sdk.Op{Kind: sdk.OpDelete, Path: "/grove/validators/keys", Version: -1}))
		users.must("x: enable")
	})
}

func TestSnapshotOfTheKeysHasTheirUsers(t *testing.T) {
	withOpenRoot(t, func(t *testing.T, s shared) {
		s.manage(access.Request{Do: access.AddAccount, Name: "ann", Password: secret})
		file := must(s.save(s.with(withUsers(t, s.frontend).tokens["root"])))
		expect(t, "it has the hash of another account", bytes.Contains(file, []byte(secret.Hash)), false)

		node := openNode(t)
		restored := newTeller(t, serve(t, node, nil).conn)
		for _, request := range must(snapshot.NewReader(bytes.NewReader(file))).Head.Users {
			must(node.Access(t.Context(), sdk.Operator{Identities: []sdk.Identity{sdk.Super, access.KeysFrontend("/etcd")}}, request))
		}
		restored.must("app: login pass", "app: put /app/a/k")
		restored.expect("app: put /other", "permission denied")
	})
}

// likeEtcd is a connection that sends a token, and answers Snapshot with a file if it has one.
type likeEtcd struct {
	*grpc.ClientConn
	token    string
	snapshot []byte
}

func (c likeEtcd) Invoke(ctx context.Context, method string, request, reply any, options ...grpc.CallOption) error {
	return c.ClientConn.Invoke(metadata.AppendToOutgoingContext(ctx, rpctypes.TokenFieldNameGRPC, c.token), method, request, reply, options...)
}

func (c likeEtcd) NewStream(ctx context.Context, desc *grpc.StreamDesc, method string, options ...grpc.CallOption) (grpc.ClientStream, error) {
	if sum := sha256.Sum256(c.snapshot); method == pb.Maintenance_Snapshot_FullMethodName {
		return &pieces{left: [][]byte{c.snapshot, sum[:]}}, nil
	}
	return c.ClientConn.NewStream(metadata.AppendToOutgoingContext(ctx, rpctypes.TokenFieldNameGRPC, c.token), desc, method, options...)
}

type pieces struct {
	grpc.ClientStream
	left [][]byte
}

func (*pieces) SendMsg(any) error { return nil }
func (*pieces) CloseSend() error  { return nil }

func (p *pieces) RecvMsg(response any) error {
	if len(p.left) == 0 {
		return io.EOF
	}
	response.(*pb.SnapshotResponse).Blob, p.left = p.left[0], p.left[1:]
	return nil
}

func snapshotWith(t *testing.T, passwords map[string]string) []byte {
	path := filepath.Join(t.TempDir(), "db")
	db := must(bbolt.Open(path, 0o600, &bbolt.Options{NoSync: true}))
	tx := must(db.Begin(true))
	users := must(tx.CreateBucket([]byte("authUsers")))
	for name, password := range passwords {
		user := &authpb.User{Password: must(bcrypt.GenerateFromPassword([]byte(password), bcrypt.MinCost))}
		expectError(t, "the entry", users.Put([]byte(name), must(proto.Marshal(user))), nil)
	}
	expectError(t, "the file", errors.Join(tx.Commit(), db.Close()), nil)
	return must(os.ReadFile(path))
}

func TestACopyBringsUsersAndRoles(t *testing.T) {
	t.Parallel()
	simtest.Run(t, func(t *testing.T) {
		from, to := twoStores(t)
		theirs, ours := withUsers(t, from), newTeller(t, to.conn)
		ours.must("x: user-add stranger pass", "x: give stranger root", "x: role-add app", "x: grant app READ /queue")
		run := func(user string, file []byte) (etcd.Copied, error) {
			return etcd.Copy(t.Context(), likeEtcd{from.conn, theirs.tokens[user], file}, to.conn, etcd.CopyOptions{Users: true})
		}
		expect(t, "without the role root", strings.Contains(fmt.Sprint(errOf(run("app", nil))), "needs the role root"), true)
		if _, err := run("root", []byte("no bbolt file")); !strings.Contains(fmt.Sprint(err), "but not the passwords of app, root, because") {
			t.Errorf("without the hashes: %v", err)
		}
		ours.expect("x: state", "false")

		copied := must(run("root", snapshotWith(t, map[string]string{"root": "top", "app": "pass"})))
		expect(t, "the result", copied, etcd.Copied{Keys: 3, Leases: 2, Revision: 7, Users: 2, Roles: 1, Logins: true})
		ours.must("root: login top", "app: login pass", "app: put /app/a/k")
		for _, step := range []string{"root: users", "root: role-get app", "root: user-get root", "app: get /queue", "x: get /app"} {
			expect(t, step, ours.do(step), theirs.do(step))
		}
	})
}
