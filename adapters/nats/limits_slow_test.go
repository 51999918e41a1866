//go:build slow

package nats_test

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	client "github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"

	"github.com/grove-coordination/grove/adapters/nats/internal/natstest"
	"github.com/grove-coordination/grove/core"
	"github.com/grove-coordination/grove/core/replica/disk/disktest"
	"github.com/grove-coordination/grove/sdk/access"
	"github.com/grove-coordination/grove/sdk/shared/simtest"
	"github.com/grove-coordination/grove/sdk/shared/usage"
)

// Jobs have left the streams of their tokens behind. Only one without a token and without unread work gives way.
func TestLeftoverStreamGivesWayToAService(t *testing.T) {
	natstest.Run(t, func(t *testing.T) {
		o := openTeams(t, nil)
		o.write("/red/0", "unread")
		for i := range access.MaxAccountStreams {
			token, id := o.addToken("ann", &access.Limit{Grants: readsOf(fmt.Sprint("/red/", i))})
			declare(t, o.connect(token), "job", "grove.created.>")
			if i == 0 || i == 2 {
				o.do(access.Request{Do: access.RevokeToken, Name: id})
			}
		}
		if uses := core.Uses(o.node); !slices.Contains(uses, usage.Use{Resource: usage.NATSStreams, User: "ann", Amount: 16, Limit: 16}) {
			t.Errorf("the uses are %v", uses)
		}
		takes(t, declare(t, o.connect(o.tokenFor("ann", "/red")), "service"), "created.red=")
		streams := o.do(access.Request{Do: access.ListStreams}).Streams
		if len(streams) != 16 || slices.ContainsFunc(streams, func(s access.Stream) bool { return s.Paths[0] == "/red/2" }) {
			t.Errorf("the streams are %v", streams)
		}
	})
}

func TestUnusedLoginGivesWay(t *testing.T) {
	natstest.Run(t, func(t *testing.T) {
		o := openTeams(t, nil)
		var last *client.Conn
		for range 64 {
			last = o.connect(o.tokenFor("ann", "/red"))
		}
		uses := usage.FromMetrics(o.adapter.Metrics())
		if !slices.Contains(uses, usage.Use{Resource: usage.NATSLogins, User: "ann", Amount: 64, Limit: 64}) {
			t.Errorf("the uses are %v", uses)
		}
		o.connect(o.tokenFor("ben", "/blue"))
		next := o.tokenFor("ann", "/red")
		last.Close()
		o.connect(next)
	})
}

func TestOneAccountCannotTakeAllSharedConsumers(t *testing.T) {
	natstest.Run(t, func(t *testing.T) {
		o := openTeams(t, nil)
		create := func(js jetstream.JetStream, i int) error {
			_, err := js.CreateOrUpdateConsumer(untilHang(t), "GROVE", jetstream.ConsumerConfig{Durable: fmt.Sprint("job", i), MemoryStorage: true})
			return err
		}
		ann := jetStream(t, o.connect("ann"))
		for i := range 1000 {
			if err := create(ann, i); err != nil {
				t.Fatal(i, err)
			}
		}
		token, _ := o.addToken("ann", nil)
		for _, login := range []jetstream.JetStream{ann, jetStream(t, o.connect(token))} {
			if err := create(login, 1000); err == nil || !strings.Contains(err.Error(), "the user ann has 100") {
				t.Errorf("one more: %v", err)
			}
		}
		if err := create(ann, 7); err != nil {
			t.Errorf("one that exists: %v", err)
		}
		declare(t, o.connect("ben"), "worker")
	})
}

// The members' memory allows two streams. After an hour, ann's empty one gives way to ben, but not the one that she has set.
func TestUnusedStreamGivesWayToAnotherTeam(t *testing.T) {
	natstest.Run(t, func(t *testing.T) {
		o := teamsOf(t, openConfigured(t, core.Config{
			ID: "n1", Dir: t.TempDir(), PeerListener: simtest.Listen(t), MaxTimeout: time.Hour, Disk: disktest.New(), SegmentSize: 1 << 20,
			Memory: func(int64) core.MemoryBudget {
				return core.MemoryBudget{Limit: 16 << 20, Capacity: 4 << 20, Steady: 4 << 20}
			},
		}))
		o.addTeam("ann", "red")
		o.addTeam("ben", "blue")
		o.serve(nil)
		set := o.setStream("ann", "/")
		open := func(account, path string) error {
			conn := o.connect(o.tokenFor(account, path))
			defer conn.Close()
			_, err := jetStream(t, conn).Stream(untilHang(t), "GROVE")
			return err
		}
		if first, second := open("ann", "/red"), open("ben", "/blue"); first != nil || second == nil {
			t.Fatalf("ann gets %v, and ben %v", first, second)
		}
		time.Sleep(62 * time.Minute)
		err := open("ben", "/blue")
		streams := o.do(access.Request{Do: access.ListStreams}).Streams
		if err != nil || !slices.ContainsFunc(streams, func(s access.Stream) bool { return s.ID == set.ID }) {
			t.Errorf("ben gets %v, and the streams are %v", err, streams)
		}
	})
}

// The end of a space closes its private keys, although the roles of its owner allow as much as before.
func TestOwnerHearsOfTheRemovalOfItsSpace(t *testing.T) {
	natstest.Run(t, func(t *testing.T) {
		o := openTeams(t, nil)
		conn := o.connect("ann")
		sub, err := conn.SubscribeSync("grove.>")
		if err != nil || conn.Flush() != nil {
			t.Fatal(err, conn.LastError())
		}
		o.write("/red/a", "1")
		hears(t, "ann", sub, "grove.created.red.a=1")
		o.do(access.Request{Do: access.RemoveSpace, Name: "red", Force: true})
		if msg := heard(t, sub); msg.Subject != "grove.gap" {
			t.Errorf("ann hears %s", msg.Subject)
		}
	})
}

// pipeline sends requests for consumers before it reads a reply. It counts the successes and the quota's refusals.
func pipeline(t *testing.T, conn *client.Conn, user string, requests int, settings string) (created, refused int) {
	t.Helper()
	replies := subscribe(t, conn, conn.NewInbox())
	for i := range requests {
		body := fmt.Appendf(nil, `{"stream_name":"GROVE","config":{"durable_name":"%s%d","mem_storage":true,%s}}`, user, i, settings)
		err := conn.PublishRequest(fmt.Sprint("$JS.API.CONSUMER.CREATE.GROVE.", user, i), replies.Subject, body)
		if err != nil {
			t.Fatal(err)
		}
	}
	for range requests {
		reply := string(heard(t, replies).Data)
		if strings.Contains(reply, "the user "+user+" has") {
			refused++
		} else if !strings.Contains(reply, `"error"`) {
			created++
		}
	}
	return created, refused
}

func TestPipelinedRequestsGetNoMoreSharedConsumers(t *testing.T) {
	natstest.Run(t, func(t *testing.T) {
		o := openTeams(t, nil)
		for _, step := range []struct {
			user  string
			limit int
		}{{"ann", 1000}, {"ben", 50}} {
			created, refused := pipeline(t, o.connect(step.user), step.user, step.limit+100, `"ack_policy":"explicit"`)
			if created != step.limit || refused != 100 {
				t.Errorf("%s gets %d consumers and %d refusals", step.user, created, refused)
			}
		}
	})
}

func TestFailedRequestsUseUpNoSharedConsumers(t *testing.T) {
	natstest.Run(t, func(t *testing.T) {
		ann := openTeams(t, nil).connect("ann")
		created, refused := pipeline(t, ann, "ann", 1200, `"max_waiting":-1,"filter_subject":"a..b"`)
		if created != 0 || refused != 0 {
			t.Errorf("%d are created, and %d refused", created, refused)
		}
		declare(t, ann, "worker")
	})
}

// One account cannot take the places of all, and gets its own back when its clients leave.
func TestLoginsOfOneAccountAreLimited(t *testing.T) {
	natstest.Run(t, func(t *testing.T) {
		o := openTeams(t, nil)
		var last *client.Conn
		for range 64 {
			token, _ := o.addToken("ann", nil)
			last = o.connect(token)
		}
		login := func() error {
			conn, err := natstest.Connect(o.url, client.UserInfo("ann", password), client.Timeout(patience))
			conn.Close()
			return err
		}
		if err := login(); err == nil || errors.Is(err, client.ErrAuthorization) {
			t.Errorf("one login too many: %v", err)
		}
		o.connect("ben")
		last.Close()
		await(t, "ann has a place again", func() bool { return login() == nil })
	})
}
