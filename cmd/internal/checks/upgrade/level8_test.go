//go:build upgrade

package upgrade

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"

	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"
	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/mvccpb"
	"google.golang.org/grpc"

	"github.com/grove-coordination/grove/sdk"
	"github.com/grove-coordination/grove/sdk/access"
	"github.com/grove-coordination/grove/sdk/client"
	"github.com/grove-coordination/grove/sdk/history"
)

// An encrypted server with the data of levels 4 to 8 changes its program back and forth. Each program reads that data from
// the other's log, snapshots and backups. It also continues the stream of an account, knows the user of a session, and
// declares the consumer that the other has saved in a backup. The record of that consumer stops no walk of the tree.
func TestLevel8Folder(t *testing.T) {
	t.Parallel()
	release, today := programs(t)
	s := newEncryptedServer(t, "n1", release)
	s.settings = append(s.settings, spaceStreams)
	s.start(release)
	data := writeLevel8(s)
	data.saved = subscribe(s, 1, nats.UserInfo("team", passwordOf("team")))
	admin := s.dial(super)
	eventually(t, "the release saves the consumer", func() bool { return hasSavedConsumers(t, admin) })
	change := func(v *version) {
		checkEnded := absentSession(s, data.author())
		data.saved.write(s)
		s.restart(v)
		data.goOn(s)
		checkEnded()
		data.saved.read(s)
	}
	change(today)
	s.settings = append(s.settings, "--snapshot.entries=20", "--snapshot.interval=1s")
	change(release)
	for _, v := range []*version{today, release} {
		s.awaitSnapshots()
		data.restore(s, v)
		change(v)
	}

	s.restart(today)
	if !hasSavedConsumers(t, s.dial(super)) || hasSavedConsumers(t, s.dial()) || hasSavedConsumers(t, s.dial(loginOf("lab"))) {
		t.Error("the superuser, and no other client, must find the saved consumers")
	}
}

// Three members with that data change their program one by one, and one goes back. After each change the clients continue
// at that member. All members must have the same digest, which also covers what no client sees, such as the ages of tokens.
func TestLevel8Cluster(t *testing.T) {
	t.Parallel()
	release, today := programs(t)
	nodes := startEncrypted(t, release, spaceStreams, "--snapshot.entries=50", "--snapshot.interval=1s", "--log.level=debug")
	data := writeLevel8(nodes[0])
	change := func(s *server, v *version) {
		s.restart(v)
		data.goOn(s)
		compareDigests(t, nodes)
	}
	leader := leaderOf(t, nodes)
	for _, s := range nodes {
		if s != leader {
			change(s, today)
		}
	}
	change(leader, today)
	change(leader, release) // it has handed over, and follows this version
	compareTrees(t, leaderOf(t, nodes), nodes)
}

// hasSavedConsumers reads all nodes of the frontends that a client can find, and reports whether any has saved consumers.
func hasSavedConsumers(t *testing.T, k *client.Client) bool {
	isRecord := func(path string) bool { return strings.Contains(path, "/durables/") }
	return slices.ContainsFunc(slices.Collect(maps.Keys(subtree(t, k, sdk.FrontendsRoot))), isRecord)
}

// level8 remembers what clients have stored with the features of levels 4 to 8.
type level8 struct {
	level7
	own, given string      // tokens of the last round's rotating account: from its old password, and from the superuser
	large      int64       // the revision of the last round's first value of largeKey; 0 after a restore
	saved      *subscriber // nil without NATS
}

// level8Rules has a rule that reads its parameters in its own format, and rules whose expressions need level 8.
var level8Rules = []sampleRule{
	{"limited", `"format": "toml", "params": "/lab/limit", "cel": "new.n <= params.n"`, "n = 5", "n = 6"},
	{"uuid", `"cel": "!format.uuid().validate(newText).hasValue()"`, "6f1c2a9e-0b3d-4c5e-8f70-123456789abc", "no UUID"},
	{"optional", `"format": "json", "cel": "1 in new.?list.orValue([])"`, `{"list": [1]}`, "{}"},
}

// largeKey has values that the earlier revisions and the change log each store only once.
const largeKey = "/large"

func largeValue(round, put int) []byte {
	return bytes.Repeat(fmt.Appendf(nil, "%4d%4d", round, put), 5000)
}

// writeLevel8 stores the first round at a server that runs the release.
func writeLevel8(s *server) *level8 {
	d := &level8{level7: *writeLevel7(s)}
	admin := s.dial(super)
	defer admin.Close()
	must(s.t, do(s.t, admin, put("/lab/limit", "n = 5", 0)))
	d.store(s, admin)
	return d
}

func (d *level8) rotating() string { return fmt.Sprint("rotating", d.rounds) }

func (d *level8) deletedQueue() string { return fmt.Sprint("/lab/queue", d.rounds) }

// goOn checks that a server knows all that the clients have stored, and stores more.
func (d *level8) goOn(s *server) {
	admin, last := s.dial(super), *d
	defer admin.Close()
	d.level7.goOn(s)
	last.dropOldPassword(s, admin)
	last.checkDeletedQueue(s, admin)
	last.checkLargeValues(s)
	removeRules(s, admin, level8Rules)
	d.store(s, admin)
}

// store installs the rules, replaces a password that has a token, deletes a queue, and puts two large values.
func (d *level8) store(s *server, admin *client.Client) {
	t := s.t
	installRules(s, admin, level8Rules)
	d.replacePassword(s, admin)

	job := d.deletedQueue() + "/job"
	for _, path := range []string{d.deletedQueue(), job} {
		must(t, do(t, admin, sdk.Op{Kind: sdk.OpCreate, Path: path, ACL: sdk.OpenACL()}, sdk.CodeNodeExists))
	}
	for _, path := range []string{job, d.deletedQueue()} {
		must(t, do(t, admin, sdk.Op{Kind: sdk.OpDelete, Path: path, Version: sdk.AnyVersion}, sdk.CodeNoNode))
	}

	s.askAs("root", "puts large values", func(ctx context.Context, conn *grpc.ClientConn) error {
		kv := pb.NewKVClient(conn)
		reply, err := kv.Put(ctx, &pb.PutRequest{Key: []byte(largeKey), Value: largeValue(d.rounds, 0)})
		d.large = reply.GetHeader().GetRevision()
		return errors.Join(err, errorOf(kv.Put(ctx, &pb.PutRequest{Key: []byte(largeKey), Value: largeValue(d.rounds, 1)})))
	})
	d.below.shop.listed = listAccess(t, admin)
}

// replacePassword adds an account with two tokens, and gives it a new password. The old password stays valid.
func (d *level8) replacePassword(s *server, admin *client.Client) {
	t, name := s.t, d.rotating()
	addAccount(t, admin, name)
	addToken := func(k *client.Client) string {
		token, hash := access.NewToken()
		manage(t, k, access.Request{Do: access.AddToken, Name: name, TokenHash: hash, TTL: access.MaxTTL}, sdk.CodeNodeExists)
		return token
	}
	user := s.dial(loginOf(name))
	d.own = addToken(user)
	d.given = addToken(admin)
	_ = user.Close() // an election can hide the answer
	password, err := access.HashPassword(name, "the second password", true)
	must(t, err)
	manage(t, admin, access.Request{Do: access.ChangeAccount, Name: name, Password: password, KeepOld: access.MaxTTL})
}

// dropOldPassword checks that only the token from the old password ends with that password, and removes the account.
func (d *level8) dropOldPassword(s *server, admin *client.Client) {
	t := s.t
	_ = s.dial(account(d.own)).Close() // an election can hide the answer
	manage(t, admin, access.Request{Do: access.ChangeAccount, Name: d.rotating(), DropOld: true})
	err := errorOf(client.Dial(t.Context(), client.Config{Servers: []string{s.ZooKeeper}, Auth: []client.Credential{account(d.own)}}))
	if !errors.Is(err, sdk.ErrWrongLogin) {
		t.Errorf("%s: a token of the old password gets %v", s.version.name, err)
	}
	_ = s.dial(account(d.given)).Close()
	manage(t, admin, access.Request{Do: access.RemoveAccount, Name: d.rotating()}, sdk.CodeNoNode)
}

// checkDeletedQueue checks that the history has the counter of the deleted node's children.
func (d *level8) checkDeletedQueue(s *server, admin *client.Client) {
	if got := deletedAttributes(s.t, admin, d.deletedQueue()); got.Sequence != 1 {
		s.t.Errorf("%s has %+v for the deleted node, want the counter 1", s.version.name, got)
	}
}

// deletedAttributes returns the attributes in the last change of a node's history.
func deletedAttributes(t *testing.T, admin *client.Client, path string) sdk.Attributes {
	var changes []history.Change
	must(t, answered(t, func() (err error) {
		changes, err = history.Changes(t.Context(), admin, path)
		return err
	}))
	if len(changes) == 0 {
		t.Fatalf("%s has no history", path)
	}
	return changes[len(changes)-1].Attributes
}

// checkLargeValues checks that a watcher gets the value that a later put has replaced.
func (d *level8) checkLargeValues(s *server) {
	if d.large == 0 {
		return
	}
	s.askAs("root", "replays large values", func(ctx context.Context, conn *grpc.ClientConn) error {
		events, err := replayKey(ctx, conn, largeKey, d.large, 2)
		for i, event := range events {
			if !bytes.Equal(event.Kv.Value, largeValue(d.rounds, i)) {
				s.t.Errorf("%s replays %.20q, want %.20q", s.version.name, event.Kv.Value, largeValue(d.rounds, i))
			}
		}
		return err
	})
}

// replayKey returns a number of events of a key, from a revision on.
func replayKey(ctx context.Context, conn *grpc.ClientConn, key string, from int64, count int) (events []*mvccpb.Event, err error) {
	watch, err := pb.NewWatchClient(conn).Watch(ctx)
	if err != nil {
		return nil, err
	}
	create := &pb.WatchCreateRequest{Key: []byte(key), StartRevision: from}
	err = watch.Send(&pb.WatchRequest{RequestUnion: &pb.WatchRequest_CreateRequest{CreateRequest: create}})
	for err == nil && len(events) < count {
		var reply *pb.WatchResponse
		if reply, err = watch.Recv(); reply.GetCanceled() {
			err = fmt.Errorf("the watch was canceled at the compaction %d: %s", reply.CompactRevision, reply.CancelReason)
		}
		events = append(events, reply.GetEvents()...)
	}
	return events[:min(count, len(events))], err
}

// restore lets the clients continue at a copy of a server, which another program has restored. The copy must
// also declare the saved consumer.
func (d *level8) restore(s *server, v *version) {
	restored, copied := s.restoreEncrypted(v, spaceStreams), *d
	copied.afterRestore(restored)
	copied.large = 0
	copied.goOn(restored)
	restored.stop()
	restored.start(v, spaceStreams)
	restored.askNATS("has the saved consumer", func(ctx context.Context, _ *nats.Conn, stream jetstream.Stream) error {
		return errorOf(stream.Consumer(ctx, d.saved.config.Durable))
	}, d.saved.login...)
	restored.stop()
}
