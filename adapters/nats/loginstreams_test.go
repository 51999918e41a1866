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
	"github.com/grove-coordination/grove/core/replica/disk/disktest"
	"github.com/grove-coordination/grove/sdk/access"
	"github.com/grove-coordination/grove/sdk/simtest"
)

// openTeamsWithStreams is openTeams with nats.account_streams as 'grove init' sets it, and with a provider.
func openTeamsWithStreams(t *testing.T, settings map[string]any) *teams {
	t.Helper()
	return openTeamsWithSetting(t, "auto", settings)
}

func openTeamsWithSetting(t *testing.T, accountStreams string, settings map[string]any) *teams {
	t.Helper()
	o := teamsOf(t, openConfigured(t, core.Config{
		ID: "n1", Dir: t.TempDir(), PeerListener: simtest.Listen(t), MaxTimeout: time.Hour, Disk: disktest.New(), SegmentSize: 1 << 20,
		AccountStreams: accountStreams,
		VerifyToken: func(_ context.Context, token string) (core.ProviderUser, error) {
			user := core.ProviderUser{Name: "idp:pat", Expires: time.Now().Add(time.Hour)}
			for space := range strings.SplitSeq(strings.Split(token, ".")[1], "-") {
				user.Roles = append(user.Roles, access.OwnerRole(space))
			}
			return user, nil
		},
	}))
	o.addTeam("ann", "red")
	o.addTeam("ben", "blue")
	o.serve(settings)
	return o
}

// connectByProvider logs in with a new token of the provider, whose user owns some spaces.
func (o *teams) connectByProvider(number int, spaces ...string) *client.Conn {
	return o.connect("", client.Token(fmt.Sprintf("eyJ%d.%s.signature", number, strings.Join(spaces, "-"))))
}

func TestEveryLoginGetsItsSpacesAndItsOwnConsumers(t *testing.T) {
	natstest.Run(t, func(t *testing.T) {
		o := openTeamsWithStreams(t, nil)
		o.do(access.Request{Do: access.AddAccount, Name: "root", Roles: []string{access.AdminRole}})
		bensToken, _ := o.addToken("ben", nil)
		rootsToken, _ := o.addToken("root", nil)
		ann, ben, root, pat := o.connect("ann"), o.connect(bensToken), o.connect(rootsToken), o.connectByProvider(1, "blue")
		pushed := subscribe(t, ann, "_INBOX.pushed")
		declare(t, o.connect(""), "stray", "grove.*.red.>")
		if got := findings(t, root); got["stray"] == "" {
			t.Errorf("an administrator learns nothing about the shared stream: %v", got)
		}
		if list := o.do(access.Request{Do: access.ListStreams}).Streams; len(list) > 0 {
			t.Fatalf("logins that have not used JetStream have the streams %v", list)
		}
		const filter = "grove.created.*.a"
		push := jetstream.ConsumerConfig{Durable: "push", DeliverSubject: "_INBOX.pushed", FilterSubject: filter}
		if _, err := jetStream(t, ann).CreatePushConsumer(untilHang(t), "GROVE", push); err != nil {
			t.Fatal(err)
		}
		anns, bens := declare(t, ann, "worker", filter), declare(t, ben, "worker", filter)
		roots, pats := declare(t, root, "worker", filter), declare(t, pat, "worker", filter)
		o.write("/red/a", "r")
		o.write("/blue/a", "b")
		o.write("/open/a", "o")
		takes(t, anns, "created.red.a=r", "created.open.a=o")
		hears(t, "the push consumer", pushed, "grove.created.red.a=r", "grove.created.open.a=o")
		takes(t, bens, "created.blue.a=b", "created.open.a=o")
		takes(t, pats, "created.blue.a=b", "created.open.a=o")
		takes(t, roots, "created.red.a=r", "created.blue.a=b", "created.open.a=o")

		later := declare(t, ann, "later", "grove.snapshot", "grove.*.green.>")
		o.do(access.Request{Do: access.AddSpace, Name: "green", Path: "/green"})
		o.do(access.Request{Do: access.ChangeAccount, Name: "ann", Roles: []string{"green.owner"}})
		takes(t, later, "gap.green.%gap=", "snapshot=")
		o.write("/green/a", "g")
		takes(t, later, "created.green.a=g")
	})
}

func TestWorkerKeepsItsPlaceWhenItsTokenMayReadMore(t *testing.T) {
	for _, byProvider := range []bool{false, true} {
		t.Run(fmt.Sprint("provider=", byProvider), func(t *testing.T) {
			natstest.Run(t, func(t *testing.T) {
				o := openTeamsWithStreams(t, nil)
				o.do(access.Request{Do: access.ChangeAccount, Name: "ann", Roles: []string{"blue.owner"}})
				filters := []string{"grove.created.*.*", "grove.snapshot.*.*", "grove.gap"}
				token := o.tokenFor("ann", "/red")
				connectNarrow := func() *client.Conn { return o.connect(token) }
				wide := o.connect(o.tokenFor("ann", "/red", "/blue"))
				if byProvider {
					connectNarrow = func() *client.Conn { return o.connectByProvider(1, "red") }
					wide = o.connectByProvider(2, "red", "blue")
				}
				o.write("/blue/old", "b1")
				o.write("/red/done", "r1")
				o.write("/red/unread", "r2")
				narrow := connectNarrow()
				takes(t, declare(t, narrow, "worker", filters...), "created.red.done=r1")
				if !byProvider {
					id := o.do(access.Request{Do: access.ListStreams}).Streams[0].ID
					o.do(access.Request{Do: access.ExtendStream, Name: fmt.Sprint(id), Paths: []string{"/blue"}})
				}
				worker := declare(t, wide, "worker", filters...)
				await(t, "the narrower token is disconnected", narrow.IsClosed)
				keepsValues(t, wide, "r1", "r2")
				takes(t, worker, "created.red.unread=r2", "gap=", "snapshot.blue.old=b1")
				o.write("/blue/new", "b2")
				takes(t, worker, "created.blue.new=b2")
				_, err := jetStream(t, connectNarrow()).Stream(untilHang(t), "GROVE")
				if err == nil || !strings.Contains(err.Error(), "use a new token") {
					t.Errorf("the narrower token gets %v", err)
				}
			})
		})
	}
}

func TestLoginWithItsOwnStreamReachesTheBucket(t *testing.T) {
	natstest.Run(t, func(t *testing.T) {
		o := openTeamsWithStreams(t, map[string]any{"kv": "tree"})
		const keys = 6
		large := strings.Repeat("x", 600_000) // so a watcher must answer NATS' flow control
		for i := range keys {
			o.write(fmt.Sprint("/large/", i), large)
		}
		ann := o.connect("ann", client.CustomInboxPrefix("_GROVE_PUSH"))
		var bucket jetstream.KeyValue
		await(t, "the bucket has the last node", func() bool {
			var err error
			bucket, err = jetStream(t, ann).KeyValue(untilHang(t), "tree")
			if err == nil {
				_, err = bucket.Get(untilHang(t), fmt.Sprint("large.", keys-1))
			}
			return err == nil
		})
		for streams := range 2 { // before and after the login has its stream
			watcher, err := bucket.Watch(untilHang(t), "large.*")
			if err != nil {
				t.Fatal(err)
			}
			for range keys {
				if entry := <-watcher.Updates(); entry == nil || string(entry.Value()) != large {
					t.Fatalf("with %d streams, a watcher lacks a value", streams)
				}
			}
			if list := o.do(access.Request{Do: access.ListStreams}).Streams; len(list) != streams || watcher.Stop() != nil {
				t.Errorf("got %v, want %d streams and a watcher that stops", list, streams)
			}
			takes(t, declare(t, ann, fmt.Sprint("worker", streams), "grove.*.red"), "created.red=")
		}
		_, err := ann.Request("$JS.HELD.bucket.STREAM.INFO.GROVE", nil, time.Second)
		if err == nil {
			t.Error("the way to the bucket leads to the shared stream")
		}
		_, err = jetStream(t, o.connect(o.tokenFor("ann", "/red"))).KeyValue(untilHang(t), "tree")
		if !errors.Is(err, jetstream.ErrBucketNotFound) {
			t.Errorf("a token for a subtree asks for the bucket: %v", err)
		}
	})
}

func TestOwnStreamOpensNoBucketWithPrivateData(t *testing.T) {
	natstest.Run(t, func(t *testing.T) {
		o := openTeamsWithStreams(t, map[string]any{"kv": "tree", "data": "all", "users": []string{"reader:secret"}})
		o.do(access.Request{Do: access.ChangeAccount, Name: "ben", Roles: []string{access.AdminRole}})
		admin := jetStream(t, o.connect("ben"))
		await(t, "an administrator reaches the bucket", func() bool {
			_, err := admin.KeyValue(untilHang(t), "tree")
			return err == nil
		})
		_, err := jetStream(t, o.connect("ann")).KeyValue(untilHang(t), "tree")
		if !errors.Is(err, jetstream.ErrBucketNotFound) {
			t.Errorf("another account asks for the bucket: %v", err)
		}
	})
}
