package etcd_test

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"testing"
	"testing/synctest"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"

	"github.com/grove-coordination/grove/adapters/etcd"
	"github.com/grove-coordination/grove/sdk"
	"github.com/grove-coordination/grove/sdk/access"
)

// On a cluster like that of 'grove init --etcd', with random roles and ACLs, Can gives the answer that a user gets at etcd's
// port and in a session of another port. TestEveryFrontendDecidesLikeTheModel in cmd/grove asks the real ports.
func TestCanAgreesWithThePortsOnPrivateKeys(t *testing.T) {
	spaces := map[string]string{"auth enable": "", "root in a space": "/etcd", "space among the keys": "/etcd/app", "keys in no space": "/beside"}
	for state, space := range spaces {
		t.Run(state, func(t *testing.T) {
			withLogins(t, func(t *testing.T, s shared, connect func(string) shared) {
				listed := connect("listed")
				for _, folder := range comparedFolders {
					listed.put(folder, "value", 0)
					listed.put(folder+"/k", "value", 0)
				}
				users := []portUser{listed.certificateUser("listed"), connect("unlisted").certificateUser("unlisted")}
				if space == "" {
					tokens := withUsers(t, listed.frontend).tokens
					s.manage(access.Request{Do: access.AddAccount, Name: "web", Password: secret, Roles: []string{"etcd/app"}})
					users = append(users, s.portUser("etcd/app", "pass", s.with(tokens["app"])),
						s.portUser("etcd/root", "top", s.with(tokens["root"])),
						s.portUser("web", "secret", s.with(must(s.authenticate("web", "secret")))))
				} else {
					s.manage(access.Request{Do: access.AddSpace, Name: "keys", Path: space})
				}
				s.manage(access.Request{Do: access.AddSpace, Name: "elsewhere", Path: "/elsewhere"})
				anns, all := "/etcd/app/a", "/etcd"
				if space == "/beside" { // a grant must reach a space
					anns, all = space, "/"
				}
				s.compareCan(anns, append(users, s.portUser("ann", "secret", s.user("ann", anns, sdk.PermAll)),
					s.portUser("all", "secret", s.user("all", all, sdk.PermAll)),
					s.portUser("stranger", "secret", s.user("stranger", "/elsewhere", sdk.PermAll))))
			})
		})
	}
}

var comparedFolders = []string{"/app/a", "/app/b", "/other"}

// portUser is one user at etcd's port and at another.
type portUser struct {
	name    string
	calls   context.Context
	session *sdk.ReopeningCaller
	keys    pb.KVClient
}

func (s shared) portUser(name, password string, calls context.Context) portUser {
	who := must(s.node.LogIn(s.t.Context(), sdk.Credentials{User: name, Secret: password, AnyKeyUser: true}))
	return portUser{name, calls, openSession(s.t, s.node, who...), s.KVClient}
}

// certificateUser returns the user of the connection's certificate, which has no account.
func (s shared) certificateUser(name string) portUser {
	return portUser{"x509:CN=" + name, s.t.Context(), openSession(s.t, s.node, sdk.Identity{Scheme: "x509", ID: "CN=" + name}), s.KVClient}
}

func (s shared) compareCan(anns string, users []portUser) {
	random, operator, answers := rand.New(rand.NewPCG(1, 0)), openSession(s.t, s.node, sdk.Super), map[bool]int{}
	perms := func() sdk.Perm { return sdk.Perm(1 + random.IntN(15)) }
	for round := range 12 {
		folder := comparedFolders[round%len(comparedFolders)]
		if round >= len(comparedFolders) { // the first rounds have the ACL that the frontend gives
			s.manage(access.Request{Do: access.ChangeRole, Name: "ann", Grants: grantsOn(anns, perms())})
			acl := []sdk.ACL{{Perms: perms(), Identity: etcd.Identity}, {Perms: perms(), Identity: sdk.Identity{Scheme: "sasl", ID: "ann"}}}
			for _, path := range []string{"/etcd" + folder, "/etcd" + folder + "/k"} {
				must(operator.Do(s.t.Context(), sdk.Op{Kind: sdk.OpSetACL, Path: path, ACL: acl, Version: sdk.AnyVersion}))
			}
			synctest.Wait()
		}
		for i, user := range users {
			for _, operation := range []string{"read", "write", "create", "delete"} {
				key := folder + "/k"
				if operation == "create" || operation == "delete" {
					key = fmt.Sprint(key, round, "-", i)
				}
				if operation == "delete" {
					must(operator.Do(s.t.Context(), sdk.Op{Kind: sdk.OpPut, Path: "/etcd" + key, Data: []byte("value")}))
				}
				said := s.manage(access.Request{Do: access.Can, Name: user.name, Operation: operation, Path: "/etcd" + key}).Decision
				answers[said.Allowed]++
				what := fmt.Sprintf("round %d: %s %s %s (%s)", round, user.name, operation, key, said.Because)
				inSession, atEtcd := s.try(user, operation, key)
				expect(s.t, what+" in a session", inSession, said.Allowed)
				expect(s.t, what+" at etcd's port", atEtcd, said.Allowed)
				expect(s.t, what+" is open to a stranger", said.Allowed && (user.name == "stranger" || user.name == "x509:CN=unlisted"), false)
			}
		}
	}
	expect(s.t, fmt.Sprint("the answers ", answers, " vary"), min(answers[true], answers[false]) >= 20, true)
}

// try reports whether a user may do something to a key in its session, which leaves the key as it is, and at etcd's port.
func (s shared) try(user portUser, operation, key string) (inSession, atEtcd bool) {
	ask := func(op sdk.Op) {
		op.Path = "/etcd" + key
		_, err := user.session.Do(s.t.Context(), op)
		inSession = err == nil || errors.Is(err, sdk.CodeBadVersion) || errors.Is(err, sdk.CodeNodeExists)
	}
	var err error
	switch operation {
	case "read":
		ask(sdk.Op{Kind: sdk.OpGetData})
		_, err = user.keys.Range(user.calls, &pb.RangeRequest{Key: []byte(key), RangeEnd: []byte(key + "!")})
	case "write":
		ask(sdk.Op{Kind: sdk.OpSetData, Version: 1 << 20})
		_, err = user.keys.Put(user.calls, &pb.PutRequest{Key: []byte(key)})
	case "create":
		_, err = user.keys.Put(user.calls, &pb.PutRequest{Key: []byte(key)})
		ask(sdk.Op{Kind: sdk.OpCreate, ACL: sdk.OpenACL()})
	case "delete":
		ask(sdk.Op{Kind: sdk.OpDelete, Version: 1 << 20})
		_, err = user.keys.DeleteRange(user.calls, &pb.DeleteRangeRequest{Key: []byte(key)})
	}
	if err != nil && !errors.Is(err, rpctypes.ErrGRPCUserEmpty) {
		expectError(s.t, operation+" "+key, err, rpctypes.ErrGRPCPermissionDenied)
	}
	return inSession, err == nil
}
