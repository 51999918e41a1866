package nats_test

import (
	"errors"
	"strings"
	"testing"
	"time"

	client "github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"

	"github.com/grove-coordination/grove/adapters/nats/internal/natstest"
	"github.com/grove-coordination/grove/core"
	"github.com/grove-coordination/grove/core/replica/disk/disktest"
	"github.com/grove-coordination/grove/sdk/shared/simtest"
)

// leaveSharedStream lets before use the shared stream, and then restarts the server with a stream for each account.
func leaveSharedStream(t *testing.T, settings map[string]any, before func(*teams)) *teams {
	config := core.Config{
		ID: "n1", Dir: t.TempDir(), PeerListener: simtest.Listen(t), MaxTimeout: time.Hour, Disk: disktest.New(), SegmentSize: 1 << 20,
	}
	settings["store_dir"] = t.TempDir()
	o := teamsOf(t, openConfigured(t, config))
	o.addTeam("ann", "red")
	o.addTeam("ben", "blue")
	o.serveSaving(settings)
	before(o)
	o.letSave()
	o.adapter.stop()
	if err := o.node.Close(); err != nil {
		t.Fatal(err)
	}
	config.PeerListener, config.AccountStreams = simtest.Listen(t), "confirmed"
	o = teamsOf(t, openConfigured(t, config))
	o.serveSaving(settings)
	return o
}

func bind(t *testing.T, conn *client.Conn, name string) jetstream.Consumer {
	t.Helper()
	c, err := jetStream(t, conn).Consumer(untilHang(t), "GROVE", name)
	if err != nil {
		t.Fatal(name, err)
	}
	return c
}

func TestAccountKeepsItsConsumersOfTheSharedStreamToItself(t *testing.T) {
	for _, settings := range []map[string]any{{}, {"kv": "tree", "domain": "hub"}} {
		natstest.Run(t, func(t *testing.T) {
			const filter = "grove.*.open"
			o := leaveSharedStream(t, settings, func(o *teams) {
				ann := o.connect("ann")
				o.write("/open", "1")
				takes(t, declare(t, ann, "worker", filter), "created.open=1")
				declare(t, o.connect(""), "given", filter) // by an operator, for ann
				takes(t, bind(t, ann, "given"), "created.open=1")
				declare(t, o.connect(""), "other", filter)
				o.write("/open", "2")
			})
			ann, ben := o.connect("ann"), o.connect("ben")
			takes(t, bind(t, ann, "given"), "changed.open=2")
			for _, name := range []string{"worker", "given", "other"} {
				if err := jetStream(t, ben).DeleteConsumer(untilHang(t), "GROVE", name); !errors.Is(err, jetstream.ErrConsumerNotFound) {
					t.Errorf("ben deletes %s: %v", name, err)
				}
				if _, err := ben.Request("$JS.HELD.bucket.CONSUMER.DELETE.GROVE."+name, nil, time.Second); err == nil {
					t.Errorf("ben reaches %s through the inner subject", name)
				}
			}
			if _, err := jetStream(t, ann).Consumer(untilHang(t), "GROVE", "other"); !errors.Is(err, jetstream.ErrConsumerNotFound) {
				t.Errorf("ann reaches a consumer that she has never used: %v", err)
			}
			takes(t, declare(t, ben, "worker", filter), "created.open=1", "changed.open=2")
			takes(t, declare(t, ann, "worker", filter), "changed.open=2")
			if info := bind(t, ann, "worker").CachedInfo(); info.NumAckPending != 0 {
				t.Errorf("%d acknowledgements are missing", info.NumAckPending)
			}
			takes(t, declare(t, ann, "new", "grove.*.red"), "created.red=")

			// Without the old consumer, its name is free for the account's own stream.
			if err := jetStream(t, ann).DeleteConsumer(untilHang(t), "GROVE", "worker"); err != nil {
				t.Fatal(err)
			}
			ann.Close()
			o.letSave()
			takes(t, declare(t, o.connect("ann"), "worker", "grove.*.red"), "created.red=")
		})
	}
}

func TestKeptPushConsumerContinuesWithoutARequest(t *testing.T) {
	natstest.Run(t, func(t *testing.T) {
		o := leaveSharedStream(t, map[string]any{}, func(o *teams) {
			o.write("/open", "1")
			_, err := jetStream(t, o.connect("ann")).CreatePushConsumer(untilHang(t), "GROVE", jetstream.ConsumerConfig{
				Durable: "push", DeliverSubject: "_GROVE_PUSH.jobs", FilterSubject: "grove.*.open", DeliverPolicy: jetstream.DeliverNewPolicy,
			})
			if err != nil {
				t.Fatal(err)
			}
			o.write("/open", "2")
		})
		overheard := subscribe(t, o.connect("ben"), "_GROVE_PUSH.>")
		hears(t, "the worker", subscribe(t, o.connect("ann"), "_GROVE_PUSH.jobs"), "grove.changed.open=2")
		if msg, err := overheard.NextMsg(time.Second); err == nil {
			t.Errorf("ben hears %s", msg.Subject)
		}
	})
}

func TestConsumerOfTheSharedStreamGetsItsGapAfterARestoreWithAccountStreams(t *testing.T) {
	natstest.Run(t, func(t *testing.T) {
		o := openSaving(t, nil)
		o.write("/open", "1")
		takes(t, declare(t, o.connect("ben"), "worker", "grove.*.open"), "created.open=1")
		o.letSave()
		backup := o.backUp()
		o.adapter.stop()
		o = restoreTeamsWithSetting(t, backup, "confirmed")
		o.serveSaving(nil)
		worker := declare(t, o.connect("ben"), "worker", "grove.*.open")
		takes(t, worker, "gap.open=", "snapshot.open=1")
		o.letSave()
		if names := consumerNames(t, o.connect("ben")); names != "worker" {
			t.Errorf("ben owns %q", names)
		}
		o.write("/open", "2")
		if msg, err := worker.Next(); err != nil || !strings.HasSuffix(msg.Subject(), ".open") {
			t.Errorf("the worker continues with %v, %v", msg, err)
		}
	})
}
