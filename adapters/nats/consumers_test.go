package nats_test

import (
	"context"
	"encoding/json"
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

	"github.com/grove-coordination/grove/adapters/nats/internal/consumers"
	"github.com/grove-coordination/grove/adapters/nats/internal/embedded"
	"github.com/grove-coordination/grove/adapters/nats/internal/natstest"
	"github.com/grove-coordination/grove/core"
	"github.com/grove-coordination/grove/core/feed"
	"github.com/grove-coordination/grove/sdk"
	"github.com/grove-coordination/grove/sdk/access"
	"github.com/grove-coordination/grove/sdk/shared/sleep"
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

func listedConsumers(t *testing.T, conn *client.Conn) []consumers.Lag {
	t.Helper()
	var list consumers.Listing
	msg, err := conn.Request("grove-service.consumer.list", nil, patience)
	if err != nil || json.Unmarshal(msg.Data, &list) != nil || list.Consumers == nil || list.Note != "" {
		t.Fatal(list, err)
	}
	return list.Consumers
}

// consumerNames returns the sorted names of a client's consumers.
func consumerNames(t *testing.T, conn *client.Conn) string {
	t.Helper()
	var names []string
	for _, c := range listedConsumers(t, conn) {
		names = append(names, c.Name)
	}
	slices.Sort(names)
	return strings.Join(names, " ")
}

func TestOwnersListAndRemoveOnlyTheirConsumers(t *testing.T) {
	natstest.Run(t, func(t *testing.T) {
		o := openWithoutTeams(t, feed.Limits{})
		o.addTeam("ann", "red")
		o.addTeam("ben", "blue")
		o.do(access.Request{Do: access.AddAccount, Name: "root", Roles: []string{"admin"}})
		grant := []string{"feed", "read", "write", "streams", "as:frontend:nats"}
		o.adapter = start(t, o.node, grant, map[string]any{"store_dir": t.TempDir(), "listen": "127.0.0.1:0"})
		await(t, "adapter publishes", o.adapter.publishes)
		o.url, _ = o.adapter.Ready()
		rootToken, _ := o.addToken("root", nil)
		ann, ben, root, guest := o.connect("ann"), o.connect("ben"), o.connect(rootToken), o.connect("")
		token, limitedRoot := o.connect(o.tokenFor("ann", "/red")), o.connect(o.tokenFor("root", "/"))
		declare(t, ann, "a")
		declare(t, ben, "b")
		declare(t, token, "t")
		await(t, "the owners are noted", func() bool { return consumerNames(t, ben) == "b" && consumerNames(t, ann) == "a t" })
		o.setStream("ann") // her consumer on the shared stream stays behind
		await(t, "ann is disconnected", func() bool { return !ann.IsConnected() })
		ann = o.connect("ann")
		for conn, want := range map[*client.Conn]string{ann: "a t", token: "t", root: "a b t", limitedRoot: "", guest: "a b"} {
			if got := consumerNames(t, conn); got != want {
				t.Fatalf("got %q, want %q", got, want)
			}
		}
		ofToken := listedConsumers(t, token)[0].Stream
		for i, step := range []struct {
			by     *client.Conn
			stream int64
			name   string
			code   sdk.Code
			left   string
		}{
			{ben, 0, "a", sdk.CodeNoNode, "a b t"},
			{ben, ofToken, "t", sdk.CodeNoNode, "a b t"},
			{token, 0, "a", sdk.CodeNoNode, "a b t"},
			{limitedRoot, 0, "a", sdk.CodeNoNode, "a b t"},
			{guest, 0, "a", sdk.CodeNoAuth, "a b t"},
			{ann, 0, "", sdk.CodeBadArguments, "a b t"},
			{ann, ofToken, "t", sdk.OK, "a b"},
			{ann, ofToken, "t", sdk.CodeNoNode, "a b"},
			{ann, 0, "a", sdk.OK, "b"},
			{root, 0, "b", sdk.OK, ""},
		} {
			reply, code := ask(t, step.by, "grove-service.consumer.remove", fmt.Sprintf(`{"stream":%d,"name":%q}`, step.stream, step.name))
			left := consumerNames(t, root)
			if code != strings.TrimPrefix(fmt.Sprintf("%d", step.code), "0") || left != step.left {
				t.Fatalf("step %d: got %v, and %q are left", i, reply, left)
			}
		}
	})
}

func TestMetricsCountLaggingConsumersByOwner(t *testing.T) {
	natstest.Run(t, func(t *testing.T) {
		o := openTeams(t, nil)
		check := func(after time.Duration, want ...string) {
			t.Helper()
			<-time.After(after)
			var got []string
			for _, m := range o.adapter.Metrics() {
				if m.Name == "nats_consumers_unwell" && m.Value > 0 {
					got = append(got, fmt.Sprint(m.Labels["account"], " ", m.Labels["state"], " ", m.Value))
				}
			}
			if !slices.Equal(got, want) {
				t.Fatalf("got %q, want %q", got, want)
			}
		}
		ann := o.connect(o.tokenFor("ann", "/red"))
		worker := declare(t, ann, "worker", "grove.*.red.>")
		declare(t, ann, "quiet", "grove.*.red.other")
		declare(t, o.connect(""), "public", "grove.*.open")
		o.write("/red/a", "1")
		o.write("/open", "2")
		check(time.Minute)
		check(100*time.Second, "(shared) lagging 1", "ann lagging 1")
		if got := listedConsumers(t, ann)[0]; got.Name != "worker" || got.State != "lagging" || got.Owner != "ann" {
			t.Errorf("the list begins with %+v", got)
		}
		takes(t, worker, "created.red.a=1")
		check(31*time.Second, "(shared) lagging 1")
	})
}

func TestLookingAtConsumersWakesNothing(t *testing.T) {
	natstest.Run(t, func(t *testing.T) {
		o := openTeams(t, map[string]any{"rest": true})
		<-time.After(time.Second)
		observer := o.connect("ann", client.Name(embedded.ObserverName))
		check := func(want string) {
			t.Helper()
			names := consumerNames(t, observer)
			<-time.After(time.Minute)
			if names != want || !slices.ContainsFunc(o.adapter.Metrics(), func(m sdk.Metric) bool { return m.Name == "nats_resting" && m.Value == 1 }) {
				t.Errorf("got the consumers %q, and %v", names, o.adapter.Metrics())
			}
		}
		check("")
		declare(t, o.connect(o.tokenFor("ann", "/red")), "worker") // now only the shared stream rests
		check("worker")
	})
}

func namesPushPrefix(t *testing.T, call string, err error) {
	t.Helper()
	if err == nil || !strings.Contains(err.Error(), "connect with the inbox prefix _GROVE_PUSH") {
		t.Errorf("%s: got %v, want an error that names the prefix", call, err)
	}
}

func TestWatchWithTheDefaultInboxGetsAnErrorWhoseAdviceWorks(t *testing.T) {
	for name, open := range map[string]func(*testing.T, map[string]any) *teams{"shared": openTeams, "own stream": openTeamsWithStreams} {
		natstest.Subtest(t, name, func(t *testing.T) {
			o := open(t, map[string]any{"kv": "tree", "domain": "hub"})
			o.write("/open", "shown")
			watch := func(api, inbox string) (jetstream.KeyWatcher, error) {
				js, err := jetstream.NewWithAPIPrefix(o.connect("ann", client.CustomInboxPrefix(inbox)), api)
				if err != nil {
					t.Fatal(err)
				}
				var bucket jetstream.KeyValue
				await(t, "the bucket has the node", func() bool {
					bucket, err = js.KeyValue(untilHang(t), "tree")
					if err == nil {
						_, err = bucket.Get(untilHang(t), "open")
					}
					return err == nil
				})
				return bucket.Watch(untilHang(t), "open")
			}
			subscribe(t, o.connect(""), ">") // a wildcard does not start a push consumer
			for _, api := range []string{"$JS.API", "$JS.hub.API"} {
				for _, inbox := range []string{"_INBOX", "mine"} {
					_, err := watch(api, inbox)
					namesPushPrefix(t, api+" with "+inbox, err)
				}
				watcher, err := watch(api, "_GROVE_PUSH")
				if err != nil {
					t.Fatal(err)
				}
				if entry := <-watcher.Updates(); entry == nil || string(entry.Value()) != "shown" {
					t.Errorf("%s: the watcher gets %v", api, entry)
				}
			}
		})
	}
}

func TestPushConsumerOfTheSharedStreamIsRefusedUnlessAClientCanReceiveIt(t *testing.T) {
	natstest.Run(t, func(t *testing.T) {
		o := openTeams(t, nil)
		ann := o.connect("ann")
		create := func(durable, subject string) error {
			config := jetstream.ConsumerConfig{Durable: durable, DeliverSubject: subject, FilterSubject: "grove.created.open"}
			_, err := jetStream(t, ann).CreatePushConsumer(untilHang(t), "GROVE", config)
			return err
		}
		namesPushPrefix(t, "the first request, before its subscription", create("", ann.NewInbox()))
		subscribe(t, ann, "mine")
		namesPushPrefix(t, "a durable consumer", create("own", "mine"))

		guest := o.connect("")
		early := subscribe(t, guest, "_INBOX.early")
		if err := errors.Join(create("", "_INBOX.early"), create("late", "_INBOX.late")); err != nil {
			t.Fatalf("consumers for a client without an account: %v", err)
		}
		late := subscribe(t, guest, "_INBOX.late")
		o.write("/open", "shown")
		hears(t, "the early subscriber", early, "grove.created.open=shown")
		hears(t, "the late subscriber", late, "grove.created.open=shown")
	})
}

func TestQueueGroupOfTwoLoginsIsNamedWhileItExists(t *testing.T) {
	natstest.Run(t, func(t *testing.T) {
		o := openTeams(t, nil)
		join := func(login, name, subject string) *client.Conn {
			conn := o.connect(login, client.Name(name))
			_, err := conn.QueueSubscribeSync(subject, "workers")
			if err = errors.Join(err, conn.FlushTimeout(patience)); err != nil {
				t.Fatal(err)
			}
			return conn
		}
		token, _ := o.addToken("ann", nil)
		for _, login := range []string{"ann", "ann", "ben", ""} {
			join(login, "right", "grove.created.>")
		}
		join(token, "right", "no.change")
		time.Sleep(5 * time.Second)
		if warning := splitGroups(o.adapter.Metrics()); warning != "" {
			t.Fatalf("groups that get each change once: %s", warning)
		}
		second := join(token, "packer", "grove.created.>")
		await(t, "a warning", func() bool { return splitGroups(o.adapter.Metrics()) != "" })
		for _, want := range []string{"group:workers", "account:ann", `"packer"`} {
			if warning := splitGroups(o.adapter.Metrics()); !strings.Contains(warning, want) {
				t.Errorf("%q lacks %s", warning, want)
			}
		}
		second.Close()
		await(t, "the warning ends", func() bool { return splitGroups(o.adapter.Metrics()) == "" })
	})
}

// memberOfThree is a single server that reports two other members.
type memberOfThree struct{ *core.Node }

func (m memberOfThree) Status(ctx context.Context) (sdk.Status, error) {
	status, err := m.Node.Status(ctx)
	status.Members = []sdk.Member{{ID: "n1"}, {ID: "n2"}, {ID: "n3"}}
	return status, err
}

func TestQueueGroupOfOneLoginIsNamedInACluster(t *testing.T) {
	natstest.Run(t, func(t *testing.T) {
		o := openWithoutTeams(t, feed.Limits{})
		o.addTeam("ann", "red")
		o.adapter, o.url = embeddedAdapter(t, memberOfThree{o.node}, map[string]any{"jetstream": false})
		worker := o.connect("ann", client.Name("packer"))
		if _, err := worker.QueueSubscribeSync("grove.created.>", "workers"); err != nil {
			t.Fatal(err)
		}
		await(t, "a warning", func() bool { return strings.Contains(splitGroups(o.adapter.Metrics()), `"packer"`) })
		if warning := o.adapter.Warning(); warning != "" {
			t.Errorf("a team's queue group makes the member unwell: %s", warning)
		}
		worker.Close()
		await(t, "the warning ends", func() bool { return splitGroups(o.adapter.Metrics()) == "" })
	})
}

// splitGroups returns the labels that name a client of a queue group, or "".
func splitGroups(metrics []sdk.Metric) string {
	for _, m := range metrics {
		if m.Name == "nats_split_queue_groups" {
			return fmt.Sprint(m.Labels)
		}
	}
	return ""
}
