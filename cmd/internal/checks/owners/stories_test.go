//go:build slow && linux

package owners

import (
	"cmp"
	"context"
	"crypto/rand"
	"encoding/json"
	"errors"
	"fmt"
	"strings"

	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"
	"go.etcd.io/etcd/api/v3/authpb"
	pb "go.etcd.io/etcd/api/v3/etcdserverpb"

	"github.com/grove-coordination/grove/sdk"
	"github.com/grove-coordination/grove/sdk/access"
	"github.com/grove-coordination/grove/sdk/shared/usage"
)

// stories are in the order in which one team can take them all.
var stories = []story{
	{resource: usage.Denials, prepare: (*team).installRule, take: (*team).breakRule, tries: 1500, end: yields, after: (*team).findDenial},
	{resource: usage.Roles, take: (*team).addRole, tries: 110},
	{resource: usage.Subscriptions, take: (*team).addSubscription, tries: 4200},
	{resource: usage.NATSConsumers, take: (*team).addConsumer, tries: 300, atOnce: 1, end: closed},
	{resource: usage.NATSStreams, take: (*team).addStream, tries: 20, atOnce: 1},
	{resource: usage.NATSFollows, take: (*team).follow, tries: 100, end: yields, after: (*team).followOnce},
	{resource: usage.Snapshots, prepare: (*team).addKeysAndTokens, take: (*team).beginSnapshot, tries: 5, atOnce: 1},
	{resource: usage.NATSLogins, prepare: tokens(100), take: (*team).logInToNATS, tries: 100, end: closed},
	{resource: usage.TokenBytes, take: (*team).addLargeToken, tries: 300, alone: true},
	{resource: usage.Tokens, prepare: tokens(950), take: (*team).addToken, tries: 100},
	{
		resource: usage.Accounts, owner: "etcd/*", named: "the keys at /etcd",
		take: (*team).addEtcdUser, tries: 51_000, atOnce: 64, after: (*team).addColleague, alone: true,
	},
	{resource: usage.LeaseBytes, also: usage.Leases, take: (*team).addLargeLease, tries: 5000},

	{resource: usage.HTTPWatches, take: (*team).watchOverHTTP, tries: 1000},
	{resource: usage.HTTPLockWaits, memory: 512 << 20, prepare: (*team).addLeases, take: (*team).waitForLock, tries: 4000},
	{
		resource: usage.HTTPLogins, memory: 512 << 20,
		prepare: (*team).addLeasesAndTokens, take: (*team).waitWithOwnToken, tries: 950, end: yields, alone: true,
	},
	{resource: usage.HTTPRequests, flags: []string{"--session.max_write_rate=200"}, take: nodesOf(1), tries: 1000, atOnce: 500, end: passes},
	{resource: usage.EtcdLogins, prepare: tokens(200), take: (*team).watchWithOwnToken, tries: 200, alone: true},

	{resource: usage.Nodes, prepare: quota(1000, 0), take: nodesOf(1), tries: 1100, alone: true},
	{resource: usage.NodeBytes, prepare: quota(0, 8<<20), take: nodesOf(64 << 10), tries: 200, alone: true},
	{resource: usage.HistoryBytes, prepare: (*team).keepHistory, take: (*team).rewrite, tries: 400, end: yields, after: (*team).findHistory, alone: true},
	{
		resource: usage.RevisionBytes, flags: []string{"--etcd.root=/etcd/greedy/files", "--etcd.max_history=64MiB"},
		prepare: (*team).countRevisions, take: (*team).rewrite, tries: 400, end: yields,
	},
	{resource: usage.StoredBytes, take: nodesOf(128 << 10), tries: 1000},

	{resource: usage.EtcdStreamBytes, flags: []string{"--memory.clients=32MiB"}, take: (*team).watchKey, tries: 20_000},
	{resource: usage.Sessions, flags: []string{"--session.max_per_user=200"}, take: (*team).addSession, tries: 300, end: closed},
	{resource: usage.ConnectedSessions, take: (*team).addSession, tries: 12_000, atOnce: 32, end: closed},
	{resource: usage.MemoryBytes, prepare: (*team).addLargeKeys, take: (*team).moveMuch, tries: 256, atOnce: 256, end: passes},
	{resource: usage.WatchBytes, take: (*team).watchLongPaths, tries: 8, atOnce: 1, end: passes, alone: true},
}

func quota(nodes, bytes int64) func(*team) {
	return func(c *team) {
		must(c.t, c.admin.manage(c.t.Context(), access.Request{Do: access.ChangeSpace, Name: c.name, MaxNodes: &nodes, MaxBytes: &bytes}))
	}
}

// tokens lets the administrator make tokens for a team, which could make only 10 a second itself.
func tokens(count int) func(*team) {
	return func(c *team) {
		for len(c.tokens) < count {
			c.tokens = append(c.tokens, c.admin.tokenFor(c.name))
		}
	}
}

func nodesOf(size int) func(*team, context.Context, int) error {
	return func(c *team, ctx context.Context, i int) error { return c.put(ctx, fmt.Sprint("node", i), size) }
}

func (c *team) keepHistory() {
	quota(0, 8<<20)(c)
	c.run("history", "on", c.path("files"))
	must(c.t, errors.Join(c.put(c.t.Context(), "files/first", 5), c.put(c.t.Context(), "files/first", 1)))
}

// rewrite writes random data, because the server compresses earlier revisions.
func (c *team) rewrite(ctx context.Context, i int) error {
	data := make([]byte, 256<<10)
	_, _ = rand.Read(data) // never fails
	_, err := c.send(ctx, "PUT", c.api("data?create=true&path="+c.path(fmt.Sprint("files/", i%16))), string(data))
	return err
}

func (c *team) findHistory() { c.expect("version?version=0&path="+c.path("files/first"), "77777") }

func (c *team) expect(route, text string) {
	if page := c.page(c.api(route)); !strings.Contains(page, text) {
		c.t.Errorf("%s lacks %s: %.300s", route, text, page)
	}
}

// countRevisions writes a key, with which the revisions of etcd's root begin.
func (c *team) countRevisions() {
	_, err := pb.NewKVClient(c.admin.etcd[0]).Put(c.admin.forEtcd(c.t.Context()), &pb.PutRequest{Key: []byte("/first")})
	must(c.t, err)
}

func (c *team) installRule() {
	c.run("validator", "install", "small", "--path", c.path("count"), "--format", "json", "--cel", "new < 5")
	must(c.t, c.breakRule(c.t.Context(), 0))
}

func (c *team) breakRule(ctx context.Context, _ int) error {
	err := c.put(ctx, "count", 1)
	if err != nil && strings.Contains(err.Error(), "must satisfy") {
		return nil
	}
	return cmp.Or(err, errors.New("the rule accepts the write"))
}

func (c *team) findDenial() { c.expect("denials", c.path("count")) }

func (c *team) addRole(ctx context.Context, i int) error {
	return c.manage(ctx, access.Request{Do: access.AddRole, Name: fmt.Sprint(c.name+".role", i)})
}

func (c *team) addToken(ctx context.Context, i int) error {
	_, hash := access.NewToken()
	return c.manage(ctx, access.Request{Do: access.AddToken, TokenHash: hash, Comment: fmt.Sprint("service", i)})
}

// addLargeToken needs the administrator, for the same reason as tokens.
func (c *team) addLargeToken(ctx context.Context, i int) error {
	_, hash := access.NewToken()
	limit := &access.Limit{Grants: []access.Grant{{Path: c.path(fmt.Sprintf("%016000d", i)), Perms: access.Perms(sdk.PermRead)}}}
	return c.admin.manage(ctx, access.Request{Do: access.AddToken, Name: c.name, TokenHash: hash, Limit: limit})
}

// addEtcdUser needs the administrator, for the same reason as tokens.
func (c *team) addEtcdUser(ctx context.Context, i int) error {
	user := &pb.AuthUserAddRequest{Name: fmt.Sprint("user", i), Options: &authpb.UserAddOptions{NoPassword: true}}
	_, err := pb.NewAuthClient(c.admin.etcd[0]).UserAdd(c.admin.forEtcd(ctx), user)
	return err
}

func (c *team) addColleague() { c.addTeam("colleague").work() }

func (c *team) addLargeLease(ctx context.Context, i int) error {
	lease := fmt.Sprintf(`{"ttl": 600000, "acl": [{"scheme": "sasl", "id": "%03000d", "perms": "w"}]}`, i)
	_, err := c.send(ctx, "POST", c.api("lease"), lease)
	return err
}

func (c *team) addSession(ctx context.Context, _ int) error {
	_, err := c.dial(ctx)
	return err
}

// watchLongPaths sets watches with 8 MiB of paths in a new session.
func (c *team) watchLongPaths(ctx context.Context, i int) error {
	session, err := c.dial(ctx)
	for n := 0; n < 256 && err == nil; n++ {
		_, _, _, err = session.ExistsW(ctx, c.path(fmt.Sprintf("%d-%032000d", i, n)))
	}
	return err
}

func (c *team) addLargeKeys() {
	for i := range 8 {
		must(c.t, c.put(c.t.Context(), fmt.Sprint("large/", i), 768<<10))
	}
}

// moveMuch reads all large keys as they are or as they were, or reads or writes one of them.
func (c *team) moveMuch(ctx context.Context, i int) error {
	keys, name := pb.NewKVClient(c.etcd[i/4%len(c.etcd)]), fmt.Sprint("large/", i/4%8)
	all := &pb.RangeRequest{Key: c.key("large/"), RangeEnd: c.key("large0")}
	switch i % 4 {
	case 1:
		return c.put(ctx, name, 768<<10)
	case 2:
		_, err := c.send(ctx, "GET", c.api("node?path="+c.path(name)), "")
		return err
	case 3:
		put, err := keys.Put(c.forEtcd(ctx), &pb.PutRequest{Key: c.key(name), Value: make([]byte, 768<<10)})
		if err != nil {
			return err
		}
		all.Revision = put.Header.Revision - 1
	}
	_, err := keys.Range(c.forEtcd(ctx), all)
	return err
}

func (c *team) watchOverHTTP(ctx context.Context, _ int) error {
	ctx, opened := c.lasting(ctx)
	defer opened()
	_, err := c.open(ctx, "GET", c.api("watch?pattern="+c.path("watched")), "")
	return err
}

func (c *team) addLeases() {
	for i := range c.leases {
		var granted struct{ Lease string }
		answer, err := c.send(c.t.Context(), "POST", c.api("lease"), `{"ttl": 600000}`)
		must(c.t, errors.Join(err, json.Unmarshal([]byte(answer), &granted)))
		c.leases[i] = granted.Lease
	}
}

func (c *team) addLeasesAndTokens() {
	c.addLeases()
	tokens(950)(c)
}

// waitForLock takes a new lock with one lease, and returns when the other lease waits for it.
func (c *team) waitForLock(ctx context.Context, i int) error {
	path := c.path(fmt.Sprint("locks/", i))
	lock := func(ctx context.Context, lease string) error {
		_, err := c.send(ctx, "POST", c.api("lock"), fmt.Sprintf(`{"path": %q, "lease": %q, "wait": 600000}`, path, lease))
		return err
	}
	err := lock(ctx, c.leases[0])
	if err != nil {
		return err
	}
	_, _, queued, err := c.session.ChildrenW(ctx, path)
	if err != nil {
		return err
	}
	ctx, fail := context.WithCancelCause(ctx)
	go func() { fail(lock(c.t.Context(), c.leases[1])) }()
	_, err = c.session.AwaitWatch(ctx, queued)
	return cmp.Or(context.Cause(ctx), err)
}

func (c *team) waitWithOwnToken(ctx context.Context, i int) error {
	return c.withToken(i).waitForLock(ctx, i)
}

func (c *team) watchWithOwnToken(ctx context.Context, i int) error {
	return c.withToken(i).watchKey(ctx, i)
}

// watchKey opens a stream with one watcher at etcd's port.
func (c *team) watchKey(ctx context.Context, i int) error {
	ctx, opened := c.lasting(ctx)
	defer opened()
	stream, err := pb.NewWatchClient(c.etcd[i%len(c.etcd)]).Watch(c.forEtcd(ctx))
	if err != nil {
		return err
	}
	create := &pb.WatchRequest_CreateRequest{CreateRequest: &pb.WatchCreateRequest{Key: c.key("watched")}}
	_ = stream.Send(&pb.WatchRequest{RequestUnion: create}) // Recv has the reason of a failure
	answer, err := stream.Recv()
	if answer.GetCanceled() {
		return errors.New(answer.CancelReason)
	}
	return err
}

func (c *team) logInToNATS(_ context.Context, i int) error {
	_, err := c.connectToNATS(c.withToken(i).token)
	return err
}

func (c *team) addKeysAndTokens() {
	c.addLargeKeys()
	tokens(5)(c)
}

// beginSnapshot reads only the first page of a snapshot.
func (c *team) beginSnapshot(ctx context.Context, i int) error {
	conn, err := c.connectToNATS(c.withToken(i).token)
	if err != nil {
		return err
	}
	page, err := conn.RequestWithContext(ctx, "grove-service.snapshot", []byte(`{"path": "/"}`))
	if err == nil && !strings.Contains(string(page.Data), `"next"`) {
		return fmt.Errorf("%v %.300s", page.Header, page.Data)
	}
	return err
}

// follow sends a request that waits for a change.
func (c *team) follow(context.Context, int) error {
	conn, err := c.nats()
	if err != nil {
		return err
	}
	return conn.PublishRequest("grove-service.follow", conn.NewInbox(), []byte(`{"subject": "grove.*.nothing", "wait_ms": 30000}`))
}

func (c *team) followOnce() {
	conn, err := c.nats()
	must(c.t, err)
	answer, err := conn.Request("grove-service.follow", []byte(`{"wait_ms": 30000}`), hang)
	must(c.t, err)
	if !strings.Contains(string(answer.Data), c.name) {
		c.t.Errorf("the team gets none of its changes: %s", answer.Data)
	}
}

func (c *team) addSubscription(ctx context.Context, i int) error {
	conn, err := c.nats()
	if err != nil {
		return err
	}
	request := fmt.Appendf(nil, `{"name": "worker%d", "paths": [%q], "max": 0}`, i, c.path("jobs"))
	answer, err := conn.RequestWithContext(ctx, "grove-service.next", request)
	if err == nil && answer.Header.Get("Nats-Service-Error") != "" {
		return errors.New(answer.Header.Get("Nats-Service-Error"))
	}
	return err
}

func (c *team) addConsumer(ctx context.Context, i int) error {
	conn, err := c.nats()
	if err != nil {
		return err
	}
	return declareConsumer(ctx, conn, fmt.Sprint("worker", i))
}

// addStream declares a consumer with a token for a new path, which gets a stream of its own. All have the large keys too.
func (c *team) addStream(ctx context.Context, i int) error {
	token, hash := access.NewToken()
	read := access.Perms(sdk.PermRead)
	limit := &access.Limit{Grants: []access.Grant{{Path: c.path(fmt.Sprint("part", i)), Perms: read}, {Path: c.path("large"), Perms: read}}}
	err := c.manage(ctx, access.Request{Do: access.AddToken, TokenHash: hash, Limit: limit})
	if err != nil {
		return err
	}
	conn, err := c.connectToNATS(token)
	if err != nil {
		return err
	}
	return declareConsumer(ctx, conn, "worker")
}

func declareConsumer(ctx context.Context, conn *nats.Conn, name string) error {
	streams, err := jetstream.New(conn)
	if err == nil {
		_, err = streams.CreateConsumer(ctx, "GROVE", jetstream.ConsumerConfig{Durable: name})
	}
	return err
}
