package nats_test

import (
	"context"
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/nats-io/nats-server/v2/server"
	client "github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"

	"github.com/grove-coordination/grove/adapters/nats/internal/natstest"
	"github.com/grove-coordination/grove/core"
	"github.com/grove-coordination/grove/core/feed"
	"github.com/grove-coordination/grove/sdk"
	"github.com/grove-coordination/grove/sdk/shared/sleep"
)

// declareAsLibrary declares the consumer "worker" for a node below the root, as the libraries of release 0.10.0 do. With a
// mark, their first call of OnGap has not succeeded.
func declareAsLibrary(t *testing.T, conn *client.Conn, node string, limit int, mark string) jetstream.Consumer {
	t.Helper()
	return createExactly(t, conn, "GROVE", jetstream.ConsumerConfig{
		Durable: "worker", AckWait: 5 * time.Second, MaxDeliver: -1, MaxAckPending: limit, Metadata: map[string]string{"grove-nats.gap": mark},
		FilterSubjects: []string{"grove.*.%long.*", "grove.*." + node, "grove.*." + node + ".>", "grove.gap", "grove.skipped"},
	})
}

// pullAsLibrary returns the messages that arrive within a second.
func pullAsLibrary(c jetstream.Consumer, count int) (all []jetstream.Msg) {
	batch, err := c.Fetch(count, jetstream.FetchMaxWait(time.Second))
	if err != nil {
		time.Sleep(time.Second)
		return nil
	}
	for msg := range batch.Messages() {
		all = append(all, msg)
	}
	return all
}

// catchUpAsLibrary acknowledges all that a consumer has.
func catchUpAsLibrary(t *testing.T, c jetstream.Consumer) {
	t.Helper()
	for more := pullAsLibrary(c, 1); len(more) > 0; more = pullAsLibrary(c, 1) {
		if err := more[0].DoubleAck(untilHang(t)); err != nil {
			t.Fatal(err)
		}
	}
}

// hasMoved checks that a client has the subscription "worker", and no consumer.
func hasMoved(t *testing.T, conn *client.Conn) {
	t.Helper()
	if got := listedConsumers(t, conn); len(got) != 1 || got[0].Name != "worker" || got[0].ID == 0 {
		t.Fatalf("the client has %+v, want only the subscription", got)
	}
}

func (o *teams) writeAll(path, values string) {
	for value := range strings.FieldsSeq(values) {
		o.write(path, value)
	}
	time.Sleep(time.Second) // for the publisher
}

// overflowLog makes the change log drop all that it has, which must be at most 16 KiB.
func (o *teams) overflowLog() {
	for range 40 {
		o.write("/blue/noise", strings.Repeat("x", 1000))
		time.Sleep(100 * time.Millisecond)
	}
}

// openShortLog returns teams with a change log of 16 KiB. Ann has a stream.
func openShortLog(t *testing.T) *teams {
	t.Helper()
	o := openWithoutTeams(t, feed.Limits{Bytes: 16 << 10})
	o.addTeam("ann", "red")
	o.addTeam("ben", "blue")
	o.setStream("ann")
	return o
}

// serveExternal starts a publisher for an external server, where it may publish only to some subjects.
func (o *teams) serveExternal(settings map[string]any, subjects ...string) *client.Conn {
	external := startServer(o.t, func(options *server.Options) {
		options.Users = []*server.User{{Username: "reader", Password: password}, {
			Username: "grove", Password: "secret", Permissions: &server.Permissions{Publish: &server.SubjectPermission{Allow: subjects}},
		}}
	})
	settings["url"] = strings.Replace(external.ClientURL(), "//", "//grove:secret@", 1)
	o.serveSaving(settings)
	o.url = external.ClientURL()
	return o.connect("reader")
}

func TestMovedProgramKeepsItsOffsetAndItsUnreadChanges(t *testing.T) {
	for _, place := range []string{"account", "token", "shared", "guest", "external", "external with a token"} {
		for _, where := range []string{"nothing", "the change log", "only the stream"} {
			natstest.Subtest(t, place+", unread in "+where, func(t *testing.T) {
				o, settings, node := openShortLog(t), map[string]any{"body": "json"}, "open"
				var conn *client.Conn
				if place == "external with a token" {
					file := filepath.Join(t.TempDir(), "token")
					if err := os.WriteFile(file, []byte(o.tokenFor("ann", "/red")), 0o600); err != nil {
						t.Fatal(err)
					}
					settings["token"] = file
				}
				if strings.HasPrefix(place, "external") {
					conn = o.serveExternal(settings, "grove.>", "$JS.API.>", "$JS.ACK.>", "_INBOX.>")
				} else {
					o.serveSaving(nil)
					conn = o.connect(map[string]string{"account": "ann", "token": o.tokenFor("ann", "/red"), "shared": "ben"}[place])
				}
				if place == "account" || strings.HasSuffix(place, "token") {
					node = "red"
				}
				old := declareAsLibrary(t, conn, node, 1, "")
				o.writeAll("/"+node, "1 2")
				catchUpAsLibrary(t, old)
				unread := "3 4 5"
				if where == "nothing" {
					unread = ""
				}
				o.writeAll("/"+node, unread)
				if where == "only the stream" {
					o.overflowLog()
				}

				worker := callerOf(t, conn, "worker", "/"+node)
				worker.gets(unread)
				if where != "only the stream" {
					hasMoved(t, conn)
				}
				o.writeAll("/"+node, "6")
				worker.gets("6")
				hasMoved(t, conn)
				o.writeAll("/"+node, "7")
				worker.gets("7")
				if strings.HasPrefix(place, "external") {
					return
				}
				for _, path := range o.savedStreams() {
					if saved := o.super.do(sdk.Op{Kind: sdk.OpGetData, Path: path}).Result.Data; strings.Contains(string(saved), "worker") {
						t.Errorf("the tree still has %s", saved)
					}
				}
			})
		}
	}
}

// The shared stream omits the data of a private node, also for an account that may read it.
func TestBacklogOfTheSharedStreamSaysWhatIsWithheld(t *testing.T) {
	natstest.Run(t, func(t *testing.T) {
		o := openShortLog(t)
		o.serveSaving(nil)
		conn := o.connect("ben")
		catchUpAsLibrary(t, declareAsLibrary(t, conn, "open", 1, ""))
		o.writeAll("/open", "1")
		o.super.do(sdk.Op{Kind: sdk.OpCreate, Path: "/open/a", Data: []byte("secret"), ACL: []sdk.ACL{
			{Perms: sdk.PermAll, Identity: sdk.Identity{Scheme: sdk.SchemeSASL, ID: "ben"}},
		}})
		o.overflowLog()
		callerOf(t, conn, "worker", "/open").gets("1 withheld")
	})
}

// The NATS files are lost, so the saved consumer returns only after the server has begun to answer.
func TestSubscriptionWaitsForASavedConsumer(t *testing.T) {
	natstest.Run(t, func(t *testing.T) {
		o := openSaving(t, nil)
		declareAsLibrary(t, o.connect(""), "open", 1, "")
		o.letSave()
		o.adapter.stop()
		o.serveSaving(nil)
		conn := o.connect("")
		worker := callerOf(t, conn, "worker", "/open")
		worker.gets("gap")
		hasMoved(t, conn)
	})
}

func TestJetStreamStopsAfterTheLastTakeoverAndNoSubscriptionStartsIt(t *testing.T) {
	natstest.Run(t, func(t *testing.T) {
		store := t.TempDir()
		o := openSaving(t, map[string]any{"store_dir": store})
		conn := o.connect("ann")
		catchUpAsLibrary(t, declareAsLibrary(t, conn, "red", 1, ""))
		o.writeAll("/red", "1")
		callerOf(t, conn, "worker", "/red").gets("1")
		if !hasJetStream(store) {
			t.Fatal("the test does not find the stream")
		}
		time.Sleep(10 * time.Minute)
		o.writeAll("/red", "2")
		callerOf(t, o.connect("ann"), "worker", "/red").gets("2")
		for _, login := range []string{"ann", "ben", ""} {
			conn := o.connect(login)
			callerOf(t, conn, "new", "/open").gets("gap")
			listedConsumers(t, conn)
			if hasJetStream(store) {
				t.Fatalf("JetStream runs after a subscription of %q", login)
			}
		}
	})
}

func TestKeptConsumerIsTakenOverOnlyByItsAccount(t *testing.T) {
	natstest.Run(t, func(t *testing.T) {
		o := leaveSharedStream(t, map[string]any{}, func(o *teams) {
			old := declareAsLibrary(t, o.connect("ann"), "open", 1, "")
			o.writeAll("/open", "1")
			catchUpAsLibrary(t, old)
			o.writeAll("/open", "2")
		})
		callerOf(t, o.connect("ben"), "worker", "/open").gets("gap 1 2")
		callerOf(t, o.connect(""), "worker", "/open").gets("gap 1 2")
		ann := o.connect("ann")
		callerOf(t, ann, "worker", "/open").gets("2")
		hasMoved(t, ann)
	})
}

func TestClientWithoutAnAccountLeavesAProgramsOwnConsumerAlone(t *testing.T) {
	natstest.Run(t, func(t *testing.T) {
		o := openSaving(t, nil)
		own := createExactly(t, o.connect(""), "GROVE", jetstream.ConsumerConfig{Durable: "worker", FilterSubject: "grove.*.open"})
		o.writeAll("/open", "1")
		callerOf(t, o.connect(""), "worker", "/other").gets("gap")
		time.Sleep(time.Minute)
		takes(t, own, "created.open=1")
	})
}

func TestNameOfAnotherAccountOnTheSharedStreamIsNotTakenOver(t *testing.T) {
	natstest.Run(t, func(t *testing.T) {
		o := openSaving(t, nil)
		old := declareAsLibrary(t, o.connect(""), "open", 1, "")
		o.writeAll("/open", "1")
		worker := callerOf(t, o.connect("ben"), "worker", "/open")
		worker.gets("gap 1")
		callerOf(t, worker.conn, "worker", "/open").gets("")
		time.Sleep(time.Minute)
		takes(t, old, "created.open=1")
	})
}

func TestMovedProgramGetsTheGapThatItsConsumerOwes(t *testing.T) {
	for _, cause := range []string{"metadata", "paths", "stream"} {
		for _, short := range []bool{false, true} {
			natstest.Subtest(t, fmt.Sprint(cause, " ", short), func(t *testing.T) {
				o, store := openShortLog(t), map[string]any{"store_dir": t.TempDir()}
				o.serveSaving(store)
				mark := map[string]string{"metadata": "a1"}[cause]
				old := declareAsLibrary(t, o.connect("ann"), "red", 1, mark)
				o.writeAll("/red", "1")
				catchUpAsLibrary(t, old)
				if cause == "stream" {
					o.adapter.stop()
					o.writeAll("/red", "lost")
					o.overflowLog()
					o.serveSaving(store)
					o.letSave()
				}
				o.writeAll("/red", "2 3")
				if short {
					o.overflowLog()
				}
				conn, paths := o.connect("ann"), []string{"/red"}
				if cause == "paths" {
					paths = append(paths, "/open")
				}
				callerOf(t, conn, "worker", paths...).holds("gap") // this process crashes
				worker := callerOf(t, conn, "worker", paths...)
				worker.gets("gap 2 3")
				o.writeAll("/red", "4")
				worker.gets("4")
				hasMoved(t, conn)
			})
		}
	}
}

func TestChangeThatTheOldProcessHasNotAcknowledgedComesFirst(t *testing.T) {
	for _, pool := range []bool{false, true} {
		natstest.Run(t, func(t *testing.T) {
			o := openSaving(t, nil)
			conn := o.connect("ann")
			old := declareAsLibrary(t, conn, "red", 3, "")
			catchUpAsLibrary(t, old)
			o.writeAll("/red", "1 2 3")
			held, want := pullAsLibrary(old, 3), "2 3"
			handled := held[:1]
			if pool {
				handled, want = held[1:], "1"
			}
			for _, msg := range handled {
				_ = msg.Ack()
			}
			worker := callerOf(t, conn, "worker", "/red")
			worker.pool = pool
			worker.gets(want)
			hasMoved(t, conn)
		})
	}
}

func TestBacklogInTheStreamSurvivesRepeatsFailuresAndAStall(t *testing.T) {
	natstest.Run(t, func(t *testing.T) {
		o := openShortLog(t)
		o.serveSaving(nil)
		conn := o.connect("ann")
		catchUpAsLibrary(t, declareAsLibrary(t, conn, "red", 2, ""))
		o.writeAll("/red", "1 2 3 4 5 6 7 8 9 10 11")
		o.overflowLog()
		first, second := callerOf(t, conn, "worker", "/red"), callerOf(t, conn, "worker", "/red")
		first.max, second.max = 2, 2

		first.holds("1 2")
		first.send() // its reply is lost
		page := first.holds("3 4")
		for range 10 {
			if first.send("working", page.Changes[1].ID).Outdated {
				t.Fatal("a process that works is outdated")
			}
			if words := second.next().words(); len(words) > 0 {
				t.Fatalf("the second process overtakes the first, with %q", words)
			}
		}
		first.send("unfinished", page.Changes[1].ID)
		first.ack = ""
		if page := first.holds("4 5"); page.Changes[0].Deliveries != 3 { // with the lost reply
			t.Errorf("the failed change has %d deliveries", page.Changes[0].Deliveries)
		}

		second.holds("4 5") // the first process stalls
		second.holds("6 7")
		second.send("max", 0)
		if !first.holds("gap").Outdated {
			t.Error("the stalled process is not told")
		}
		first.holds("8 9")

		second.ack = "" // it stalls again, and the consumer is gone meanwhile
		second.gets("8 9 10 11")
		o.writeAll("/red", "12")
		second.gets("12")
		hasMoved(t, conn)
		first.gets("gap")
	})
}

func TestOldAndNewWorkersShareAPool(t *testing.T) {
	natstest.Run(t, func(t *testing.T) {
		o := openSaving(t, map[string]any{"rest": false}) // otherwise the end of JetStream disconnects the workers
		conn := o.connect("ann")
		old := declareAsLibrary(t, conn, "red", 10000, "")
		catchUpAsLibrary(t, old)
		var mu sync.Mutex
		handled := map[string][]string{}
		handle := func(by, data string) {
			time.Sleep(300 * time.Millisecond)
			mu.Lock()
			defer mu.Unlock()
			handled[by] = append(handled[by], data)
		}
		var oldRuns, newRun atomic.Bool
		var running sync.WaitGroup
		oldRuns.Store(true)
		newRun.Store(true)
		running.Go(func() {
			for oldRuns.Load() {
				for _, msg := range pullAsLibrary(old, 1) {
					handle("old", string(msg.Data()))
					_ = msg.Ack()
				}
			}
		})
		for range 3 {
			running.Go(func() {
				worker := callerOf(t, conn, "worker", "/red")
				for worker.pool = true; newRun.Load(); {
					for _, word := range worker.next().words() {
						handle("new", word)
					}
				}
			})
		}
		var want []string
		write := func(duration time.Duration) { // more than the new workers can handle
			for end := time.Now().Add(duration); time.Now().Before(end); time.Sleep(80 * time.Millisecond) {
				want = append(want, fmt.Sprint(len(want)))
				o.write("/red", want[len(want)-1])
			}
		}
		write(70 * time.Second)
		mu.Lock()
		if got := listedConsumers(t, conn); len(got) != 1 || got[0].ID != 0 || len(handled["old"]) < 100 || len(handled["new"]) < 100 {
			t.Errorf("the old worker has handled %d changes and the new ones %d, with %+v", len(handled["old"]), len(handled["new"]), got)
		}
		mu.Unlock()
		oldRuns.Store(false)
		write(35 * time.Second)
		hasMoved(t, conn)
		time.Sleep(time.Minute)
		newRun.Store(false)
		running.Wait()
		if got := slices.Sorted(slices.Values(append(handled["old"], handled["new"]...))); !slices.Equal(got, slices.Sorted(slices.Values(want))) {
			t.Errorf("the pool has handled %d changes, want each of %d once", len(got), len(want))
		}
	})
}

func TestOldProcessThatPausesAfterAFailoverKeepsItsConsumer(t *testing.T) {
	natstest.Run(t, func(t *testing.T) {
		o := openSaving(t, nil)
		conn := o.connect("ann")
		old := declareAsLibrary(t, conn, "red", 1, "")
		catchUpAsLibrary(t, old)
		go func() {
			for range 8 {
				pullAsLibrary(old, 1)
			}
		}()
		worker := callerOf(t, conn, "worker", "/red")
		for range 2 {
			worker.gets("")
		}
		if got := listedConsumers(t, conn); len(got) != 1 || got[0].ID != 0 {
			t.Fatalf("12 s after the last pull, the client has %+v", got)
		}
		for range 2 {
			worker.gets("")
		}
		hasMoved(t, conn)
	})
}

// crashingMember stops answering as soon as it has created a subscription.
type crashingMember struct{ *core.Node }

func (m crashingMember) NextChanges(ctx context.Context, by sdk.Subscriber, r sdk.SubscriptionRequest) (sdk.SubscriptionPage, error) {
	_, _ = m.Node.NextChanges(ctx, by, r)
	return sdk.SubscriptionPage{}, sdk.ErrNotServing
}

func TestTakeoverIsFinishedAfterACrash(t *testing.T) {
	natstest.Run(t, func(t *testing.T) {
		o, store := openShortLog(t), map[string]any{"store_dir": t.TempDir()}
		o.serveSavingAs(crashingMember{o.node}, store)
		conn := o.connect("ann")
		catchUpAsLibrary(t, declareAsLibrary(t, conn, "red", 1, ""))
		o.writeAll("/red", "1 2")
		if reply := callerOf(t, conn, "worker", "/red").next(); reply.Error == nil || consumerNames(t, conn) != "worker worker" {
			t.Fatalf("got %+v, and %q", reply, consumerNames(t, conn))
		}
		o.adapter.stop()
		o.serveSaving(store)
		conn = o.connect("ann")
		callerOf(t, conn, "worker", "/red").gets("1 2")
		o.letSave()
		o.letSave()
		hasMoved(t, conn)
	})
}

func TestConsumerThatAnOldProcessCreatesAgainStaysWhileItRuns(t *testing.T) {
	natstest.Run(t, func(t *testing.T) {
		o := openSaving(t, nil)
		conn := o.connect("ann")
		catchUpAsLibrary(t, declareAsLibrary(t, conn, "red", 1, ""))
		callerOf(t, conn, "worker", "/red").gets("")
		hasMoved(t, conn)
		old := declareAsLibrary(t, conn, "red", 1, "")
		for range 120 {
			catchUpAsLibrary(t, old)
		}
		if got := consumerNames(t, conn); got != "worker worker" {
			t.Fatalf("got %q", got)
		}
		sleep.For(t.Context(), 30*time.Second)
		hasMoved(t, conn)
	})
}

func TestNoSubscriptionBeginsWhileJetStreamCannotShowItsConsumer(t *testing.T) {
	natstest.Run(t, func(t *testing.T) {
		o := openShortLog(t)
		conn := o.serveExternal(map[string]any{}, "grove.>", "$JS.API.STREAM.>", "$JS.API.INFO", "$JS.API.CONSUMER.LIST.>", "_INBOX.>")
		catchUpAsLibrary(t, declareAsLibrary(t, conn, "open", 1, ""))
		reply := callerOf(t, conn, "worker", "/open").next()
		if got := listedConsumers(t, conn); reply.Error == nil || len(got) != 1 || got[0].ID != 0 {
			t.Errorf("got %+v, and %+v", reply, got)
		}
	})
}

// The manual of release 0.10.0 does not let the publisher acknowledge.
func TestPublisherWithoutAcknowledgementsTakesOverWhatTheLogHas(t *testing.T) {
	for _, short := range []bool{false, true} {
		natstest.Run(t, func(t *testing.T) {
			o := openShortLog(t)
			conn := o.serveExternal(map[string]any{}, "grove.>", "$JS.API.>", "_INBOX.>")
			old := declareAsLibrary(t, conn, "open", 10000, "a1")
			catchUpAsLibrary(t, old)
			o.writeAll("/open", "1 2")
			pullAsLibrary(old, 1)
			worker := callerOf(t, conn, "worker", "/open")
			worker.pool = true
			if !short {
				worker.gets("gap 1 2")
				hasMoved(t, conn)
				return
			}
			o.overflowLog()
			worker.holds("gap")
			await(t, "an error names the permission", func() bool {
				text, _ := json.Marshal(worker.next().Error)
				return strings.Contains(string(text), "$JS.ACK.")
			})
		})
	}
}
