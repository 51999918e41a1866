package nats_test

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"path/filepath"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	client "github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"

	"github.com/grove-coordination/grove/adapters/internal/sleep"
	"github.com/grove-coordination/grove/adapters/nats/internal/natstest"
	"github.com/grove-coordination/grove/core"
	"github.com/grove-coordination/grove/core/feed"
	"github.com/grove-coordination/grove/sdk"
	"github.com/grove-coordination/grove/sdk/access"
)

// serveSaving starts an adapter that may save the consumers. It has a new store unless the settings name one.
func (o *teams) serveSaving(settings map[string]any) { o.serveSavingAs(o.node, settings) }

func (o *teams) serveSavingAs(host sdk.Host, settings map[string]any) {
	o.t.Helper()
	all := map[string]any{"store_dir": o.t.TempDir(), "listen": "127.0.0.1:0", "rest": true}
	maps.Copy(all, settings)
	o.adapter = start(o.t, host, []string{"feed", "read", "write", "as:ip", "streams", "as:frontend:nats"}, all)
	await(o.t, "adapter publishes", o.adapter.publishes)
	o.url, _ = o.adapter.Ready()
}

func openSaving(t *testing.T, settings map[string]any) *teams {
	t.Helper()
	o := openWithoutTeams(t, feed.Limits{})
	o.addTeam("ann", "red")
	o.addTeam("ben", "blue")
	o.setStream("ann")
	o.serveSaving(settings)
	return o
}

func (o *teams) letSave() { sleep.For(o.t.Context(), 10*time.Second) }

// savedStreams returns the paths of the nodes with saved consumers.
func (o *teams) savedStreams() (paths []string) {
	children := func(path string) []string {
		return o.super.do(sdk.Op{Kind: sdk.OpGetChildren, Path: path}).Result.Children
	}
	dir := "/grove/frontends/nats/" + children("/grove/frontends/nats")[0] + "/durables"
	for _, name := range children(dir) {
		paths = append(paths, dir+"/"+name)
	}
	return paths
}

// createExactly fails if the consumer exists with other settings.
func createExactly(t *testing.T, conn *client.Conn, stream string, config jetstream.ConsumerConfig) jetstream.Consumer {
	t.Helper()
	c, err := jetStream(t, conn).CreateConsumer(untilHang(t), stream, config)
	if err != nil {
		t.Fatal(config.Durable, err)
	}
	return c
}

func hasOnlyConsumers(t *testing.T, conn *client.Conn, want ...string) {
	t.Helper()
	stream, err := jetStream(t, conn).Stream(untilHang(t), "GROVE")
	if err != nil {
		t.Fatal(err)
	}
	var got []string
	for name := range stream.ConsumerNames(untilHang(t)).Name() {
		got = append(got, name)
	}
	if slices.Sort(got); !slices.Equal(got, want) {
		t.Fatalf("the stream has the consumers %q, want %q", got, want)
	}
}

func TestSavedConsumersGetGapAndSnapshotAfterEachRestore(t *testing.T) {
	for login, root := range map[string]string{"ben": "open", "ann": "red", "token": "red"} {
		natstest.Run(t, func(t *testing.T) {
			o := openSaving(t, nil)
			if login == "token" {
				login = o.tokenFor("ann", "/red")
			}
			o.write("/"+root+"/a", "1")
			conn, filter := o.connect(login), "grove.*."+root+".a"
			configs := []jetstream.ConsumerConfig{
				{Durable: "all", Metadata: map[string]string{"team": "x"}, MaxDeliver: 5, BackOff: []time.Duration{time.Minute}},
				{Durable: "last", DeliverPolicy: jetstream.DeliverLastPolicy},
				{Durable: "new", DeliverPolicy: jetstream.DeliverNewPolicy},
				{Durable: "sequence", DeliverPolicy: jetstream.DeliverByStartSequencePolicy, OptStartSeq: infoOfStream(t, conn).State.LastSeq + 1},
				{Durable: "subject", DeliverPolicy: jetstream.DeliverLastPerSubjectPolicy},
				{Durable: "time", DeliverPolicy: jetstream.DeliverByStartTimePolicy, OptStartTime: new(time.Now().UTC())},
			}
			for i := range configs {
				configs[i].FilterSubject = filter
				createExactly(t, conn, "GROVE", configs[i])
			}
			_, err := jetStream(t, conn).CreatePushConsumer(untilHang(t), "GROVE", jetstream.ConsumerConfig{
				Durable: "push", DeliverSubject: "_GROVE_PUSH.jobs", FilterSubject: filter,
			})
			if err != nil {
				t.Fatal(err)
			}
			for range 2 {
				o.letSave()
				backup := o.backUp()
				o.adapter.stop()
				o = restoreTeams(t, backup)
				o.serveSaving(nil)
				conn = o.connect(login)
				gap, node := "gap."+root+".a=", "snapshot."+root+".a=1"
				hears(t, "the push worker of "+root, subscribe(t, conn, "_GROVE_PUSH.jobs"), "grove."+gap, "grove."+node)
				o.letSave()
				if own := consumerNames(t, conn); own != "all last new push sequence subject time" {
					t.Errorf("the reader of %s owns %q", root, own)
				}
				o.write("/"+root+"/a", "1")
				for _, config := range configs {
					takes(t, createExactly(t, conn, "GROVE", config), gap, node, "changed."+root+".a=1")
				}
			}
		})
	}
}

func TestSavedConsumersReturnAsTheyLastWere(t *testing.T) {
	natstest.Run(t, func(t *testing.T) {
		bucket := map[string]any{"kv": "tree", "kv_path": "/open"}
		o := openSaving(t, bucket)
		o.write("/open/a", "1")
		o.letSave()
		conn := o.connect("")
		keys := jetstream.ConsumerConfig{Durable: "keys", DeliverPolicy: jetstream.DeliverNewPolicy, FilterSubject: "$KV.tree.a"}
		createExactly(t, conn, "KV_tree", keys)
		createExactly(t, conn, "GROVE", jetstream.ConsumerConfig{Durable: "expired", InactiveThreshold: 15 * time.Second})
		createExactly(t, conn, "GROVE", jetstream.ConsumerConfig{Name: "ephemeral", InactiveThreshold: time.Hour})
		declare(t, conn, "deleted")
		declare(t, conn, "updated", "grove.*.other")
		o.letSave()
		if err := jetStream(t, conn).DeleteConsumer(untilHang(t), "GROVE", "deleted"); err != nil {
			t.Fatal(err)
		}
		o.letSave()
		declare(t, conn, "updated", "grove.*.open.a")
		o.letSave()
		o.adapter.stop()

		o.letSave()
		o.serveSaving(bucket) // only the files of NATS are lost
		conn = o.connect("")
		o.letSave()
		hasOnlyConsumers(t, conn, "updated")
		updated := createExactly(t, conn, "GROVE", jetstream.ConsumerConfig{Durable: "updated", FilterSubjects: []string{"grove.*.open.a"}})
		takes(t, updated, "created.open.a=1", "gap.open.a=", "snapshot.open.a=1")
		if pending := createExactly(t, conn, "KV_tree", keys).CachedInfo().NumPending; pending != 1 {
			t.Errorf("the consumer of the bucket gets %d keys", pending)
		}
	})
}

// stallingMember opens no session for the adapter once a store has the consumer "new".
type stallingMember struct {
	*core.Node
	store  string
	stalls atomic.Bool
}

func (m *stallingMember) Open(ctx context.Context, login sdk.Login) (sdk.Session, error) {
	if found, _ := filepath.Glob(m.store + "/jetstream/*/streams/GROVE/obs/new"); len(found) > 0 && len(login.Identities) > 0 {
		m.stalls.Store(true)
		<-ctx.Done()
		return nil, ctx.Err()
	}
	return m.Node.Open(ctx, login)
}

func TestSavedConsumerGetsItsGapFromTheNextPublisher(t *testing.T) {
	natstest.Run(t, func(t *testing.T) {
		o := openSaving(t, nil)
		config := jetstream.ConsumerConfig{Durable: "new", DeliverPolicy: jetstream.DeliverNewPolicy, FilterSubject: "grove.*.open.a"}
		createExactly(t, o.connect(""), "GROVE", config)
		o.letSave()
		o.adapter.stop()
		o.write("/open/a", "unread")

		member := &stallingMember{Node: o.node, store: t.TempDir()}
		store := map[string]any{"store_dir": member.store}
		o.serveSavingAs(member, store)
		o.connect("")
		await(t, "the consumer is declared again", member.stalls.Load)
		o.adapter.stop()

		o.serveSaving(store)
		conn := o.connect("")
		o.letSave()
		o.write("/open/a", "later")
		takes(t, createExactly(t, conn, "GROVE", config), "gap.open.a=", "snapshot.open.a=unread", "changed.open.a=later")
	})
}

// An adapter without its identity saves nothing, like release 0.6.0.
func TestSavedConsumerStaysDeletedAfterARollback(t *testing.T) {
	for _, replaced := range []bool{false, true} {
		natstest.Run(t, func(t *testing.T) {
			store := map[string]any{"store_dir": t.TempDir()}
			o := openWithoutTeams(t, feed.Limits{})
			o.serveSaving(store)
			declare(t, o.connect(""), "deleted")
			o.letSave()
			o.adapter.stop()
			if replaced {
				store["store_dir"] = t.TempDir()
			}
			o.serve(store)
			declare(t, o.connect(""), "deleted")
			if err := jetStream(t, o.connect("")).DeleteConsumer(untilHang(t), "GROVE", "deleted"); err != nil {
				t.Fatal(err)
			}
			if o.adapter.stop(); replaced {
				sleep.For(t.Context(), time.Hour)
			}
			o.serveSaving(store)
			conn := o.connect("")
			o.letSave()
			hasOnlyConsumers(t, conn)
		})
	}
}

// walk reads every node from a path down, as a ZooKeeper client does, and returns their data.
func walk(t *testing.T, reader *sdk.Caller, path string) string {
	t.Helper()
	node, errData := reader.Do(t.Context(), sdk.Op{Kind: sdk.OpGetData, Path: path})
	list, errList := reader.Do(t.Context(), sdk.Op{Kind: sdk.OpGetChildren, Path: path})
	if err := errors.Join(errData, errList); err != nil {
		t.Fatalf("%s: %v", path, err)
	}
	text := string(node.Data)
	for _, name := range list.Children {
		text += walk(t, reader, sdk.JoinPath(path, name))
	}
	return text
}

// guest opens a session without a login.
func (o *teams) guest() *sdk.Caller {
	session, err := o.node.Open(o.t.Context(), sdk.Login{Timeout: time.Hour})
	if err != nil {
		o.t.Fatal(err)
	}
	o.t.Cleanup(func() { _ = session.Close() })
	return sdk.NewCaller(session)
}

func TestSavedConsumersDoNotStopAWalkOfTheTree(t *testing.T) {
	natstest.Run(t, func(t *testing.T) {
		o := openWithoutTeams(t, feed.Limits{})
		o.serveSaving(map[string]any{"users": []string{"worker:" + password}})
		declare(t, o.connect("worker"), "payroll", "grove.*.salaries")
		o.letSave()
		if saved := o.savedStreams(); len(saved) != 1 {
			t.Fatalf("the superuser finds the records %q, want one", saved)
		}
		if text := walk(t, o.guest(), "/"); strings.Contains(text, "payroll") || strings.Contains(text, "salaries") {
			t.Errorf("a guest reads the settings: %s", text)
		}
	})
}

// On an open server, any client can create the nodes of the adapter before the adapter first needs them.
func TestRecordOfAClientDeclaresNoConsumer(t *testing.T) {
	natstest.Run(t, func(t *testing.T) {
		other := openWithoutTeams(t, feed.Limits{})
		other.serveSaving(nil)
		declare(t, other.connect(""), "forged")
		other.letSave()
		other.adapter.stop()
		path := other.savedStreams()[0]
		record := other.super.do(sdk.Op{Kind: sdk.OpGetData, Path: path}).Result.Data

		o := openWithoutTeams(t, feed.Limits{})
		guest, parent := o.guest(), ""
		for name := range strings.SplitSeq(path[1:], "/") {
			parent += "/" + name
			if _, err := guest.Do(t.Context(), sdk.Op{Kind: sdk.OpCreate, Path: parent, Data: record, ACL: sdk.OpenACL()}); err != nil {
				t.Fatal(err)
			}
		}
		o.serveSaving(map[string]any{"stream": "OTHER"}) // it closes all nodes when it saves a consumer
		createExactly(t, o.connect(""), "OTHER", jetstream.ConsumerConfig{Durable: "other"})
		o.letSave()
		o.adapter.stop()

		o.serveSaving(nil)
		conn := o.connect("")
		declare(t, conn, "real")
		o.letSave()
		hasOnlyConsumers(t, conn, "real")
		if saved := o.super.do(sdk.Op{Kind: sdk.OpGetData, Path: path}).Result.Data; !strings.Contains(string(saved), "real") {
			t.Errorf("the adapter has saved %s", saved)
		}
	})
}

func TestSavedConsumersArePrivateAndBounded(t *testing.T) {
	natstest.Run(t, func(t *testing.T) {
		o := openSaving(t, nil)
		ann := o.connect("ann")
		for i := range 4 {
			createExactly(t, ann, "GROVE", jetstream.ConsumerConfig{
				Durable: fmt.Sprint("large", i), Metadata: map[string]string{"text": strings.Repeat("x", 90_000)},
			})
		}
		declare(t, ann, "small")
		o.letSave()
		guest := o.guest()
		walk(t, guest, sdk.FrontendsRoot)
		_, err := guest.Do(t.Context(), sdk.Op{Kind: sdk.OpGetData, Path: o.savedStreams()[0]})
		if closing := guest.Close(t.Context()); closing != nil || !errors.Is(err, sdk.CodeNoAuth) {
			t.Errorf("a guest reads the settings: %v, %v", err, closing)
		}

		before := o.write("/red/a", "")
		declare(t, ann, "small")
		sleep.For(t.Context(), 6*time.Minute)
		if writes := o.write("/red/a", "") - before - 1; writes != 0 {
			t.Errorf("unchanged consumers cause %d writes", writes)
		}

		o.adapter.stop()
		o.serveSaving(nil)
		o.letSave()
		hasOnlyConsumers(t, o.connect("ann"), "large0", "large1", "small")
		o.do(access.Request{Do: access.RemoveAccount, Name: "ann"})
		await(t, "the record is deleted with its stream", func() bool { return len(o.savedStreams()) == 0 })
	})
}
