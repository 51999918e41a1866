package nats_test

import (
	"encoding/json"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	client "github.com/nats-io/nats.go"

	"github.com/grove-coordination/grove/adapters/nats/internal/natstest"
	"github.com/grove-coordination/grove/sdk"
	"github.com/grove-coordination/grove/sdk/access"
)

// These are the stories of the request next. Package core has those of the subscriptions themselves.

// nextReply is the reply to that request.
type nextReply struct {
	Ack     string
	WaitMS  int `json:"wait_ms"`
	Changes []struct {
		Kind, ID, Path, Data, Zxid string
		Binary                     []byte `json:"data_base64"`
		Withheld                   bool
		Deliveries                 int
	}
	Error struct {
		Code sdk.Code
		Text string
	}
}

// plainSubscriber is a subscriber without a library.
type plainSubscriber struct {
	t       *testing.T
	conn    *client.Conn
	request map[string]any
}

func newPlainSubscriber(t *testing.T, conn *client.Conn, paths ...string) *plainSubscriber {
	return &plainSubscriber{t, conn, map[string]any{"name": "plain", "paths": paths, "max": 100}}
}

// send sends the next request with some further fields.
func (s *plainSubscriber) send(more map[string]any) (reply nextReply) {
	s.t.Helper()
	request := maps.Clone(s.request)
	maps.Copy(request, more)
	body, _ := json.Marshal(request)
	msg, err := s.conn.Request("grove-service.next", body, time.Minute)
	if err == nil {
		err = json.Unmarshal(msg.Data, &reply)
	}
	if err != nil {
		s.t.Fatal(err)
	}
	if reply.Error.Code == sdk.OK {
		s.request["ack"] = reply.Ack
	}
	return reply
}

func (s *plainSubscriber) gets(want string) nextReply {
	s.t.Helper()
	reply := s.send(nil)
	var got []string
	for _, c := range reply.Changes {
		word := strings.TrimSpace(fmt.Sprintf("%s %s %s%x", c.Kind, c.Path, c.Data, c.Binary))
		if c.Withheld {
			word += " withheld"
		}
		if c.Deliveries > 1 {
			word += fmt.Sprint(" #", c.Deliveries)
		}
		got = append(got, word)
	}
	if strings.Join(got, ", ") != want || reply.Error.Code != sdk.OK {
		s.t.Fatalf("the subscriber gets %.300q %+v, want %q", got, reply.Error, want)
	}
	return reply
}

func TestSubscriberWithoutAnAccountGetsWhatIsPublished(t *testing.T) {
	settings := map[string]any{"paths": []string{"/open/**", "/red/**"}, "kinds": []string{"created", "changed"}}
	atEachServer(t, settings, func(t *testing.T, o *teams) {
		s := newPlainSubscriber(t, o.connect(""), "/")
		s.gets("gap")
		o.write("/open", "\xff\x00")
		o.write("/open/a+b c", "<1>")
		o.write("/red/a", "of the team")
		o.write("/unpublished", "1")
		o.super.do(sdk.Op{Kind: sdk.OpCreate, Path: "/open/key", Data: []byte("secret"), ACL: forStranger})
		o.super.do(sdk.Op{Kind: sdk.OpDelete, Path: "/open/a+b c"})
		reply := s.gets("created /open ff00, created /open/a+b c <1>, created /open/key withheld")

		s.send(map[string]any{"unfinished": reply.Changes[1].ID})
		s.gets("created /open/a+b c <1> #2, created /open/key withheld")
		s.gets("")
	})
}

func TestChangeThatFitsNoMessageBecomesAGap(t *testing.T) {
	natstest.Run(t, func(t *testing.T) {
		c := openCarrier(t)
		c.renew([]access.Grant{{Path: "/red", Perms: access.Perms(sdk.PermRead)}})
		c.start(c.file, true)
		s := newPlainSubscriber(t, connect(t, c.url), "/red/a", "/blue")
		if reply := s.gets("gap"); reply.WaitMS != 1000 {
			t.Errorf("an external server recommends a wait of %d ms", reply.WaitMS)
		}
		c.write("/blue/a", "beyond the token")
		c.write("/red/a", strings.Repeat("\xff", 900<<10)) // in base64 it exceeds the 1 MiB of an external server
		c.write("/red/a", strings.Repeat("\x01", 600<<10)) // it fits only in base64
		s.gets("gap")
		if got := s.send(nil).Changes; len(got) != 1 || len(got[0].Binary) != 600<<10 {
			t.Errorf("the subscriber gets %d changes", len(got))
		}

		c.do(access.Request{Do: access.RevokeToken, Name: c.tokenID})
		if reply := s.send(nil); reply.Error.Code != sdk.CodeConnectionLoss {
			t.Errorf("without the publisher's token, the subscriber gets %+v", reply)
		}
	})
}

func TestRequestOfAnEndedProcessHoldsNoChangeBack(t *testing.T) {
	for _, login := range []string{"ann", ""} {
		natstest.Subtest(t, "login="+login, func(t *testing.T) {
			o := openTeams(t, map[string]any{})
			s, ended := newPlainSubscriber(t, o.connect(login), "/open"), o.connect(login)
			s.gets("gap")
			s.gets("")
			err := ended.PublishRequest("grove-service.next", "reply", []byte(`{"name":"plain","paths":["/open"],"wait_ms":30000}`))
			if err != nil {
				t.Fatal(err)
			}
			natstest.Settle()
			ended.Close()
			o.write("/open", "1")
			natstest.Settle()
			s.gets("created /open 1")
		})
	}
}

func TestBadRequestForChangesNamesItsCause(t *testing.T) {
	natstest.Run(t, func(t *testing.T) {
		s := newPlainSubscriber(t, openTeams(t, map[string]any{}).connect("ann"), "/red")
		for cause, fields := range map[string]map[string]any{
			`unknown field "path"`: {"path": "/red"},
			"wait_ms: 30001":       {"wait_ms": 30001},
			"together with ack":    {"working": "1-0"},
			"not the id of":        {"unfinished": "first", "ack": "1.1.1.1.1"},
			"paths: ":              {"paths": []string{"/red/"}},
		} {
			if failure := s.send(fields).Error; failure.Code != sdk.CodeBadArguments || !strings.Contains(failure.Text, cause) {
				t.Errorf("%v: %+v", fields, failure)
			}
		}
	})
}

func TestPermissionsOfNATSCoverTheRequestForChanges(t *testing.T) {
	natstest.Run(t, func(t *testing.T) {
		users := filepath.Join(t.TempDir(), "users.conf")
		err := os.WriteFile(users, fmt.Appendf(nil, `authorization { users: [
			{user: allowed, password: %[1]q, permissions: {publish: ["grove-service.next"]}}
			{user: denied, password: %[1]q, permissions: {publish: {deny: ["grove-service.next"]}}}
		] }`, password), 0o600)
		if err != nil {
			t.Fatal(err)
		}
		o := openTeams(t, map[string]any{"users_file": users})
		newPlainSubscriber(t, o.connect("", client.UserInfo("allowed", password)), "/open").gets("gap")
		denied := o.connect("", client.UserInfo("denied", password))
		if msg, err := denied.Request("grove-service.next", []byte(`{"name":"other","paths":["/"]}`), time.Minute); err == nil {
			t.Errorf("the user without the permission gets %s", msg.Data)
		}
	})
}
