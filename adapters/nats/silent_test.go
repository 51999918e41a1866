package nats_test

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	client "github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"

	"github.com/grove-coordination/grove/adapters/nats/internal/natstest"
	"github.com/grove-coordination/grove/core"
	"github.com/grove-coordination/grove/core/feed"
	"github.com/grove-coordination/grove/sdk"
)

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
