//go:build upgrade

package upgrade

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/server/v3/etcdserver/api/v3lock/v3lockpb"
	"google.golang.org/grpc"

	"github.com/grove-coordination/grove/sdk"
	"github.com/grove-coordination/grove/sdk/access"
	"github.com/grove-coordination/grove/sdk/client"
	"github.com/grove-coordination/grove/sdk/history"
)

// level6 remembers what clients have stored with the features of levels 4 to 6. The servers add the records Reserve and
// Admit by themselves, because the cluster has spaces and its sessions have users.
type level6 struct {
	level5
	streams []string // of the guest
}

// sampleRule is a rule for the node /lab/NAME, with a value for each verdict.
type sampleRule struct{ name, keys, accepted, refused string }

// level6Rules has a rule for each format, schema and edition that needs level 6.
var level6Rules = []sampleRule{
	{"toml", `"format": "toml", "cel": "new.pool.size < 5"`, "pool.size = 4", "pool.size = 5"},
	{"properties", `"format": "properties", "cel": "new['pool.size'] == '4'"`, "pool.size=4", "pool.size=5"},
	{"documents", `"format": "yaml-documents", "cel": "new.all(d, d.size < 5)"`, "size: 1\n---\nsize: 4", "size: 1\n---\nsize: 5"},
	{"protobuf", `"format": "protobuf", "cel": "new.n < 5", "message_type": "M", "descriptors": "` + descriptors + `"`, "\x08\x04", "\x08\x05"},
	{"lookahead", `"schema": {"pattern": "^(?!test)"}`, `"live"`, `"test"`},
	{"edition", `"edition": 2, "cel": "!has(new.debug)"`, `{"size": 4}`, "a line of text"},
}

// descriptors is a FileDescriptorSet in Base64, for: message M { optional int32 n = 1; }
const descriptors = "ChkKB20ucHJvdG8iDgoBTRIJCgFuGAEgASgF"

// deletedACL is the ACL of the node that each round deletes. The readers of the history cannot supply its permissions.
var deletedACL = []sdk.ACL{{Perms: sdk.PermRead | sdk.PermWrite, Identity: sdk.Identity{Scheme: "ip", ID: linkedAddress}}}

// writeLevel6 stores the first round at a server that runs the release.
func writeLevel6(s *server) *level6 {
	d := &level6{level5: *writeLevel5(s)}
	admin := s.dial(super)
	defer admin.Close()
	manage(s.t, admin, access.Request{Do: access.AddSpace, Name: "lab", Path: "/lab"}, sdk.CodeNodeExists)
	addAccount(s.t, admin, "lab", "lab.owner")
	s.command(s.version, "history", "on", "/lab")
	d.store(s, admin)
	return d
}

func (d *level6) guest() string { return fmt.Sprint("guest", d.rounds) }

func (d *level6) deletedNode() string { return fmt.Sprint("/lab/deleted", d.rounds) }

// goOn checks that a server knows all that the clients have stored, and stores more.
func (d *level6) goOn(s *server) {
	admin, last := s.dial(super), *d
	defer admin.Close()
	repeatLock(s)
	d.level5.goOn(s)
	last.removeGuest(s, admin)
	last.restoreDeletedNode(s, admin)
	removeRules(s, admin, level6Rules)
	d.store(s, admin)
}

// store installs the rules, deletes a node in a space with a history, adds a guest, and claims the key of the lock.
func (d *level6) store(s *server, admin *client.Client) {
	t := s.t
	installRules(s, admin, level6Rules)
	must(t, do(t, admin, sdk.Op{Kind: sdk.OpCreate, Path: d.deletedNode(), Data: []byte(secretWord), ACL: deletedACL}, sdk.CodeNodeExists))
	must(t, do(t, admin, sdk.Op{Kind: sdk.OpDelete, Path: d.deletedNode(), Version: sdk.AnyVersion}, sdk.CodeNoNode))
	d.addGuest(s, admin)
	repeatLock(s)
	d.below.shop.listed = listAccess(t, admin)
}

func installRules(s *server, admin *client.Client, rules []sampleRule) {
	t := s.t
	for _, rule := range rules {
		text := fmt.Appendf(nil, `{"paths": ["/lab/%s"], %s}`, rule.name, rule.keys)
		must(t, do(t, admin, sdk.Op{Kind: sdk.OpCreate, Path: "/grove/validators/" + rule.name, Data: text, ACL: sdk.OpenACL()}, sdk.CodeNodeExists))
	}
}

// removeRules checks the verdicts of the rules, and removes the rules so that the running program stores them again.
func removeRules(s *server, admin *client.Client, rules []sampleRule) {
	t := s.t
	for _, rule := range rules {
		must(t, do(t, admin, put("/lab/"+rule.name, rule.accepted, 0)))
		err := do(t, admin, put("/lab/"+rule.name, rule.refused, 0))
		if !strings.Contains(fmt.Sprint(err), "refused by "+rule.name) {
			t.Errorf("%s: the rule %s gives %v for %q, want a refusal", s.version.name, rule.name, err, rule.refused)
		}
		must(t, do(t, admin, sdk.Op{Kind: sdk.OpDelete, Path: "/grove/validators/" + rule.name, Version: sdk.AnyVersion}, sdk.CodeNoNode))
	}
}

// restoreDeletedNode checks that the history restores the deleted node with its ACL.
func (d *level6) restoreDeletedNode(s *server, admin *client.Client) {
	t := s.t
	var restored sdk.Result
	must(t, answered(t, func() error { return errorOf(history.Restore(t.Context(), admin, d.deletedNode(), 0)) }))
	must(t, answered(t, func() (err error) {
		restored, err = admin.Do(t.Context(), sdk.Op{Kind: sdk.OpGetACL, Path: d.deletedNode()})
		return err
	}))
	if !slices.Equal(restored.ACL, deletedACL) {
		t.Errorf("%s restores the ACL %v, want %v", s.version.name, restored.ACL, deletedACL)
	}
}

// addGuest has the owner of the space give a role to a new account. That account gets a stream on demand, creates a token
// with a second stream, and extends the second stream.
func (d *level6) addGuest(s *server, admin *client.Client) {
	t := s.t
	addAccount(t, admin, d.guest())
	owner, guest := s.dial(loginOf("lab")), s.dial(loginOf(d.guest()))
	defer owner.Close()
	defer guest.Close()
	manage(t, owner, access.Request{Do: access.ChangeAccount, Name: d.guest(), Roles: []string{"lab.owner"}})
	manage(t, guest, access.Request{Do: access.AddStream})

	token, hash := access.NewToken()
	limit := &access.Limit{Grants: []access.Grant{{Path: "/lab/toml", Perms: access.Perms(sdk.PermRead)}}}
	manage(t, guest, access.Request{Do: access.AddToken, TokenHash: hash, Limit: limit}, sdk.CodeNodeExists)
	worker := s.dial(account(token))
	defer worker.Close()
	stream := accessReply(t, worker, access.SetStream).Streams[0]
	manage(t, guest, access.Request{Do: access.ExtendStream, Name: fmt.Sprint(stream.ID), Paths: []string{"/lab/edition"}})
	d.streams = describeStreams(t, guest)
}

// removeGuest checks the role and the streams of the guest, and removes its account.
func (d *level6) removeGuest(s *server, admin *client.Client) {
	t, guest := s.t, s.dial(loginOf(d.guest()))
	if roles := accessReply(t, guest, access.Self).Caller.GuestRoles; !slices.Equal(roles, []string{"lab.owner"}) {
		t.Errorf("%s has the guest roles %v, want lab.owner", s.version.name, roles)
	}
	if streams := describeStreams(t, guest); len(streams) != 2 || !slices.Equal(streams, d.streams) {
		t.Errorf("%s has the streams %q, want two: %q", s.version.name, streams, d.streams)
	}
	_ = guest.Close() // an election can hide the answer
	manage(t, admin, access.Request{Do: access.RemoveAccount, Name: d.guest()}, sdk.CodeNoNode)
}

// accessReply returns the reply to an action that takes no arguments.
func accessReply(t *testing.T, k *client.Client, action access.Action) (reply access.Reply) {
	t.Helper()
	must(t, answered(t, func() (err error) {
		reply, err = access.Do(t.Context(), k, access.Request{Do: action})
		return err
	}))
	return reply
}

// ownStreams returns the streams of a client's account. The list of an owner also has the streams of service accounts.
func ownStreams(t *testing.T, k *client.Client) []access.Stream {
	name := accessReply(t, k, access.Self).Caller.Accounts[0]
	return slices.DeleteFunc(accessReply(t, k, access.ListStreams).Streams, func(s access.Stream) bool { return s.Account != name })
}

func describeStreams(t *testing.T, k *client.Client) (streams []string) {
	for _, stream := range ownStreams(t, k) {
		streams = append(streams, fmt.Sprint(stream.ID, stream.Paths, stream.OfTokens, stream.Created))
	}
	return streams
}

// repeatLock repeats the request of the lock's holder. The server must store its claim without a write to the key.
func repeatLock(s *server) {
	s.askAs("team", "repeats the Lock", func(ctx context.Context, conn *grpc.ClientConn) error {
		kv, keys := pb.NewKVClient(conn), &pb.RangeRequest{Key: []byte("/team/lock/"), RangeEnd: []byte("/team/lock0")}
		before, errBefore := kv.Range(ctx, keys)
		_, errLock := v3lockpb.NewLockClient(conn).Lock(ctx, &v3lockpb.LockRequest{Name: []byte("/team/lock"), Lease: teamLease})
		after, errAfter := kv.Range(ctx, keys)
		err := errors.Join(errBefore, errLock, errAfter)
		if err == nil && !slices.Equal(stateOf(before).keys, stateOf(after).keys) {
			s.t.Errorf("%s: a repeated Lock changes %v to %v", s.version.name, before.Kvs, after.Kvs)
		}
		return err
	})
}
