//go:build slow && linux

package year

import (
	"context"
	"crypto/sha256"
	"encoding/json"
	"errors"
	"fmt"
	"hash/crc32"

	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"
	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials/insecure"
	"google.golang.org/grpc/metadata"

	"github.com/grove-coordination/grove/core/admit"
	"github.com/grove-coordination/grove/sdk"
	"github.com/grove-coordination/grove/sdk/access"
	"github.com/grove-coordination/grove/sdk/recipes"
	"github.com/grove-coordination/grove/wasm/wasmtest"
)

// kind is a kind of thing that comes and goes.
type kind struct {
	name string
	n    int
	use  func(m *member, ctx context.Context, name string) error // creates a thing, uses it, and removes it

	keeps cost // for each removed thing, up to a limit that the test does not reach
}

var kinds = []kind{
	{name: "sessions", n: 200, use: (*member).useSession},
	{name: "locks", n: 200, use: (*member).useLock},
	{name: "leases", n: 200, use: (*member).useLease},
	{name: "watches", n: 200, use: (*member).useWatch},
	{name: "keys", n: 100, use: (*member).useKey},
	{name: "tokens", n: 200, use: (*member).useToken},
	{name: "accounts", n: 100, use: (*member).useAccount},
	// The cluster remembers the paths of the last access.MaxSpaces removed spaces.
	{name: "spaces", n: 50, use: (*member).useSpace, keeps: cost{heap: 256, snapshot: 64, startWork: 32}},
	{name: "rules", n: 50, use: (*member).useRule},
	// The cache of compiled code keeps the last 256 modules.
	{name: "modules", n: 20, use: (*member).useModule, keeps: cost{files: 4}},
	// Grove reuses the NATS account of a login only after a delay, and this test is faster.
	{name: "logins", n: 60, use: (*member).useNATSLogin, keeps: cost{natsHeap: 20 << 10}},
	{name: "consumers", n: 50, use: (*member).useConsumer},
	// Nats-server cannot release an account. So Grove restarts it after about 10,000 of them.
	{name: "streams", n: 16, use: (*member).useStream, keeps: cost{natsHeap: 64 << 10}},
}

// useSession ends a session that has an ephemeral node and watches.
func (m *member) useSession(ctx context.Context, name string) error {
	session, err := m.dial(ctx)
	if err != nil {
		return err
	}
	_, created := session.Create(ctx, "/"+name, nil, sdk.ModeEphemeral, sdk.OpenACL())
	_, _, _, once := session.ExistsW(ctx, "/missing/"+name)
	_, lasting := session.Watch(ctx, "/missing/"+name, sdk.WatchRecursive)
	return errors.Join(created, once, lasting, session.Close())
}

func (m *member) useLock(ctx context.Context, name string) error {
	lock := recipes.Lock{Client: m.session, Path: "/locks/" + name}
	return lock.Do(ctx, func(context.Context, int64) error { return nil })
}

// useLease revokes a lease that holds a lock and leads an election.
func (m *member) useLease(ctx context.Context, name string) error {
	var granted struct{ Lease string }
	answer, err := m.send(ctx, "POST", m.api("lease"), `{"ttl": 600000}`)
	if err != nil {
		return err
	}
	err = json.Unmarshal([]byte(answer), &granted)
	_, locked := m.send(ctx, "POST", m.api("lock"), fmt.Sprintf(`{"path": "/locks/%s", "lease": %q}`, name, granted.Lease))
	_, elected := m.send(ctx, "POST", m.api("election"), fmt.Sprintf(`{"path": "/elections/%s", "lease": %q}`, name, granted.Lease))
	_, revoked := m.send(ctx, "DELETE", m.api("lease?lease="+granted.Lease), "")
	return errors.Join(err, locked, elected, revoked)
}

// useWatch ends a watch over HTTP, and fires a watch of a session that stays.
func (m *member) useWatch(ctx context.Context, name string) error {
	events, err := m.open(ctx, "GET", m.api("watch?pattern=/"+name), "")
	if err != nil {
		return err
	}
	_, _, _, watched := m.session.ExistsW(ctx, "/"+name)
	return errors.Join(watched, m.createAndDelete(ctx, "/"+name, nil), events.Close())
}

func (m *member) create(ctx context.Context, path string, data []byte) error {
	_, err := m.session.CreateParents(ctx, path, data, sdk.ModePersistent, sdk.OpenACL())
	return err
}

func (m *member) createAndDelete(ctx context.Context, path string, data []byte) error {
	return errors.Join(m.create(ctx, path, data), m.session.Delete(ctx, path, sdk.AnyVersion))
}

// useKey revokes the lease of a watched key at etcd's port, and compacts the earlier revisions.
func (m *member) useKey(ctx context.Context, name string) error {
	conn, err := grpc.NewClient(m.Etcd, grpc.WithTransportCredentials(insecure.NewCredentials()), grpc.WithNoProxy())
	if err != nil {
		return err
	}
	defer conn.Close()
	ctx, key := metadata.AppendToOutgoingContext(ctx, "token", m.token), []byte("/"+name+"/key")
	watch, err := pb.NewWatchClient(conn).Watch(ctx, grpc.WaitForReady(true))
	if err != nil {
		return err
	}
	_ = watch.Send(&pb.WatchRequest{RequestUnion: &pb.WatchRequest_CreateRequest{CreateRequest: &pb.WatchCreateRequest{Key: key}}})
	_, watched := watch.Recv() // it has the reason of a failed Send
	lease, granted := pb.NewLeaseClient(conn).LeaseGrant(ctx, &pb.LeaseGrantRequest{TTL: 600})
	put, stored := pb.NewKVClient(conn).Put(ctx, &pb.PutRequest{Key: key, Lease: lease.GetID()})
	_, revoked := pb.NewLeaseClient(conn).LeaseRevoke(ctx, &pb.LeaseRevokeRequest{ID: lease.GetID()})
	_, _ = pb.NewKVClient(conn).Compact(ctx, &pb.CompactionRequest{Revision: put.GetHeader().GetRevision()}) // another call may be further
	return errors.Join(watched, granted, stored, revoked)
}

func (m *member) useToken(ctx context.Context, _ string) error {
	token, id, err := m.addToken(ctx, "admin")
	_, used := (&member{token: token}).send(ctx, "GET", m.api("node?path=/"), "")
	return errors.Join(err, used, m.manage(ctx, access.Request{Do: access.RevokeToken, Name: id}))
}

// useAccount removes an account that has a role, and a token that it has used.
func (m *member) useAccount(ctx context.Context, name string) error {
	added := m.manage(ctx, access.Request{Do: access.AddRole, Name: name}, access.Request{Do: access.AddAccount, Name: name, Roles: []string{name}})
	token, _, err := m.addToken(ctx, name)
	_, used := (&member{token: token}).send(ctx, "GET", m.api("whoami"), "")
	removed := m.manage(ctx, access.Request{Do: access.RemoveAccount, Name: name}, access.Request{Do: access.RemoveRole, Name: name})
	return errors.Join(added, err, used, removed)
}

func (m *member) useSpace(ctx context.Context, name string) error {
	return errors.Join(
		m.manage(ctx, access.Request{Do: access.AddSpace, Name: name, Path: "/" + name}),
		m.createAndDelete(ctx, "/"+name+"/node", nil),
		m.manage(ctx, access.Request{Do: access.RemoveSpace, Name: name, Force: true})) // deletes the empty root too
}

// useRule removes a rule that has refused a write.
func (m *member) useRule(ctx context.Context, name string) error {
	rule := admit.RulesRoot + "/" + name
	err := m.create(ctx, rule, fmt.Appendf(nil, `{"paths": ["/%s"], "cel": "new == '%[1]s'"}`, name))
	if err == nil && m.create(ctx, "/"+name, []byte(`"wrong"`)) == nil {
		err = errors.New("the rule accepts the write")
	}
	return errors.Join(err, m.session.Delete(ctx, rule, sdk.AnyVersion))
}

// useModule removes a module that has judged a write, and its rule.
func (m *member) useModule(ctx context.Context, name string) error {
	const drop = 0x1a
	code := wasmtest.Guest(wasmtest.Code(wasmtest.I64(int64(crc32.ChecksumIEEE([]byte(name)))), drop, wasmtest.I64(0))).Encode()
	hash := fmt.Sprintf("%x", sha256.Sum256(code))
	rule, module := admit.RulesRoot+"/"+name, admit.ModuleRoot+"/"+hash
	return errors.Join(
		m.create(ctx, module, fmt.Appendf(nil, `{"size": %d, "chunks": 1}`, len(code))),
		m.create(ctx, module+"/0000", code),
		m.create(ctx, rule, fmt.Appendf(nil, `{"paths": ["/%s"], "module": %q}`, name, hash)),
		m.createAndDelete(ctx, "/"+name, nil),
		m.session.Delete(ctx, rule, sdk.AnyVersion),
		m.session.Delete(ctx, module+"/0000", sdk.AnyVersion),
		m.session.Delete(ctx, module, sdk.AnyVersion))
}

// useNATSLogin revokes a token whose client has subscribed.
func (m *member) useNATSLogin(ctx context.Context, name string) error {
	token, id, err := m.addToken(ctx, "admin")
	if err != nil {
		return err
	}
	conn, err := nats.Connect(m.NATS, nats.Token(token), nats.Timeout(hang))
	if err != nil {
		return err
	}
	_, err = conn.SubscribeSync("grove.*." + name)
	err = errors.Join(err, conn.FlushTimeout(hang))
	conn.Close()
	return errors.Join(err, m.manage(ctx, access.Request{Do: access.RevokeToken, Name: id}))
}

func (m *member) useConsumer(ctx context.Context, name string) error {
	return m.withJetStream(ctx, m.token, func(ctx context.Context, js jetstream.JetStream) error {
		_, err := js.CreateOrUpdateConsumer(ctx, "GROVE", jetstream.ConsumerConfig{Durable: name, FilterSubject: "grove.*." + name})
		if err != nil {
			return err
		}
		return js.DeleteConsumer(ctx, "GROVE", name)
	})
}

func (m *member) useStream(ctx context.Context, name string) error {
	return errors.Join(m.addTeam(ctx, name), m.manage(ctx, access.Request{Do: access.RemoveAccount, Name: name}))
}
