package nats_test

import (
	"encoding/json"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	client "github.com/nats-io/nats.go"

	"github.com/grove-coordination/grove/adapters/nats/internal/natstest"
	"github.com/grove-coordination/grove/core/feed"
	"github.com/grove-coordination/grove/sdk"
	"github.com/grove-coordination/grove/sdk/access"
)

// nextCaller is one process of a subscription, which sends the requests itself.
type nextCaller struct {
	t     *testing.T
	conn  *client.Conn
	name  string
	paths []string
	pool  bool
	max   int
	ack   string
}

func callerOf(t *testing.T, conn *client.Conn, name string, paths ...string) *nextCaller {
	return &nextCaller{t: t, conn: conn, name: name, paths: paths, max: 1}
}

// callerReply is the reply to a request for the next changes.
type callerReply struct {
	Ack      string
	Outdated bool
	Changes  []struct {
		Kind, Path, Data, ID string
		Deliveries           int
		Withheld             bool
	}
	Error *struct {
		Code sdk.Code
		Text string
	}
}

// words returns "gap" or the data for each change.
func (r callerReply) words() (words []string) {
	for _, c := range r.Changes {
		switch {
		case c.Kind == "gap":
			words = append(words, "gap")
		case c.Withheld:
			words = append(words, "withheld")
		default:
			words = append(words, c.Data)
		}
	}
	return words
}

// send sends one request with some further fields, and keeps the acknowledgement that it had.
func (c *nextCaller) send(more ...any) (reply callerReply) {
	c.t.Helper()
	request := map[string]any{"name": c.name, "paths": c.paths, "pool": c.pool, "max": c.max, "ack": c.ack}
	for pair := range slices.Chunk(more, 2) {
		request[fmt.Sprint(pair[0])] = pair[1]
	}
	body, _ := json.Marshal(request)
	msg, err := c.conn.Request("grove-service.next", body, 4*time.Second)
	if err != nil || json.Unmarshal(msg.Data, &reply) != nil {
		c.t.Fatalf("%s: %v", body, err)
	}
	return reply
}

// next acknowledges the last page, and returns the next.
func (c *nextCaller) next() callerReply {
	c.t.Helper()
	reply := c.send()
	if reply.Error == nil {
		c.ack = reply.Ack
	} else if reply.Error.Code == sdk.CodeConnectionLoss {
		time.Sleep(time.Second)
	} else {
		c.t.Fatalf("%s: %+v", c.name, reply.Error)
	}
	return reply
}

// holds returns the next page that is not empty, and does not acknowledge it.
func (c *nextCaller) holds(want string) callerReply {
	c.t.Helper()
	reply := c.next()
	for end := time.Now().Add(patience); len(reply.Changes) == 0 && time.Now().Before(end); {
		reply = c.next()
	}
	if got := strings.Join(reply.words(), " "); got != want {
		c.t.Fatalf("%s gets %q (%+v), want %q", c.name, got, reply.Error, want)
	}
	return reply
}

// gets checks all that arrives until nothing has come for ten seconds.
func (c *nextCaller) gets(want string) {
	c.t.Helper()
	var got []string
	for last := time.Now(); time.Since(last) < 10*time.Second; {
		if words := c.next().words(); len(words) > 0 {
			got = append(got, words...)
			last = time.Now()
		}
	}
	if strings.Join(got, " ") != want {
		c.t.Fatalf("%s gets %q, want %q", c.name, got, want)
	}
}

func TestOperatorFindsAndSkipsAChangeThatAlwaysFails(t *testing.T) {
	for name, owner := range map[string]string{"embedded": "ann", "without JetStream": "ann", "external": ""} {
		natstest.Subtest(t, name, func(t *testing.T) {
			settings := map[string]any{"jetstream": name != "without JetStream"}
			if name == "external" {
				settings["url"] = startServer(t, nil).ClientURL()
			}
			o := openTeams(t, settings)
			conn := o.connect(owner)
			worker := callerOf(t, conn, "worker", "/open")
			worker.gets("gap")
			first := o.write("/open", "1")
			o.write("/open/bad", "2")
			time.Sleep(time.Second)
			later := time.Now()
			o.write("/open", "3")
			worker.holds("1")
			for range 12 {
				worker.send("unfinished", worker.holds("2").Changes[0].ID)
				worker.ack = ""
			}

			time.Sleep(3 * time.Minute)
			got := listedConsumers(t, conn)
			if len(got) != 1 || got[0].ID == 0 || got[0].Owner != owner || got[0].Deliveries != 12 || got[0].OldestPath != "/open/bad" ||
				got[0].State != "lagging" || got[0].Pending+uint64(got[0].AckPending) != 2 {
				t.Fatalf("the list has %+v", got)
			}
			metrics := map[string]float64{}
			for _, m := range o.adapter.Metrics() {
				if m.Labels["account"] == owner || m.Labels["account"] == "(anonymous)" {
					metrics[strings.TrimPrefix(m.Name, "nats_consumers")+m.Labels["state"]] = m.Value
				}
			}
			if metrics[""] != 1 || metrics["_in_jetstream"] != 0 || metrics["_max_deliveries"] != 12 || metrics["_unwelllagging"] != 1 {
				t.Errorf("the metrics are %v", metrics)
			}

			seek := func(to string, want any) {
				t.Helper()
				reply, code := ask(t, conn, "grove-service.consumer.seek", fmt.Sprintf(`{"id":%d%s}`, got[0].ID, to))
				if text := fmt.Sprint(code, reply); !strings.Contains(text, fmt.Sprint(want)) {
					t.Fatalf("seek %s: got %s, want %v", to, text, want)
				}
			}
			seek(`,"skip":true`, "/open/bad")
			worker.gets("gap 3")
			seek(`,"skip":true`, "no change to skip")
			seek(fmt.Sprintf(`,"zxid":%d`, first), "zxid")
			worker.gets("gap 1 2 3")
			seek(fmt.Sprintf(`,"time":%d`, later.UnixMilli()), "zxid")
			worker.gets("gap 3")
			for _, bad := range []string{"", `,"skip":true,"zxid":1`, `,"zxid":-1`, `,"time":-1`} {
				seek(bad, "either skip")
			}
		})
	}
}

func TestOwnersManageOnlyTheirSubscriptions(t *testing.T) {
	natstest.Run(t, func(t *testing.T) {
		o := openWithoutTeams(t, feed.Limits{})
		o.addTeam("ann", "red")
		o.addTeam("ben", "blue")
		o.do(access.Request{Do: access.AddAccount, Name: "root", Roles: []string{"admin"}})
		o.serveSaving(nil)
		rootToken, _ := o.addToken("root", nil)
		ann, ben, root, guest := o.connect("ann"), o.connect("ben"), o.connect(rootToken), o.connect("")
		token := o.connect(o.tokenFor("ann", "/red"))
		ids := map[string]int64{}
		for name, conn := range map[string]*client.Conn{"a": ann, "b": ben, "t": token, "g": guest} {
			callerOf(t, conn, name, "/red").holds("gap")
		}
		for _, c := range listedConsumers(t, root) {
			ids[c.Name] = c.ID
		}
		for conn, want := range map[*client.Conn]string{ann: "a t", ben: "b", token: "t", root: "a b g t", guest: "g"} {
			if got := consumerNames(t, conn); got != want {
				t.Fatalf("got %q, want %q", got, want)
			}
		}
		for i, step := range []struct {
			by               *client.Conn
			verb, name, code string
			left             string
		}{
			{ben, "remove", "a", "-101", "a b g t"},
			{ben, "seek", "a", "-101", "a b g t"},
			{guest, "remove", "a", "-101", "a b g t"},
			{token, "remove", "a", "-101", "a b g t"},
			{ann, "remove", "g", "-101", "a b g t"},
			{ann, "remove", "t", "", "a b g"},
			{guest, "remove", "g", "", "a b"},
			{root, "remove", "b", "", "a"},
		} {
			reply, code := ask(t, step.by, "grove-service.consumer."+step.verb, fmt.Sprintf(`{"id":%d,"zxid":1}`, ids[step.name]))
			if left := consumerNames(t, root); code != step.code || left != step.left {
				t.Fatalf("step %d: got %v, and %q are left", i, reply, left)
			}
		}
	})
}
