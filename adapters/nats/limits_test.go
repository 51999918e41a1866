package nats_test

import (
	"fmt"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	client "github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"

	"github.com/grove-coordination/grove/adapters/nats/internal/natstest"
	"github.com/grove-coordination/grove/adapters/nats/internal/testhook"
	"github.com/grove-coordination/grove/core"
	"github.com/grove-coordination/grove/core/feed"
	"github.com/grove-coordination/grove/sdk"
	"github.com/grove-coordination/grove/sdk/budget"
	"github.com/grove-coordination/grove/sdk/shared/simtest"
)

// A stream may take smaller messages than the NATS server. Larger data is cut, also when an operator changes the limit while
// the adapter publishes, and nothing after it is missing.
func TestStreamWithALargestMessage(t *testing.T) {
	natstest.Run(t, func(t *testing.T) {
		node, ns := openNode(t, feed.Limits{}), startServer(t, nil)
		js := jetStream(t, connect(t, ns.ClientURL()))
		limit := func(bytes int32) {
			t.Helper()
			config := jetstream.StreamConfig{Name: "GROVE", Subjects: []string{"grove.>"}, MaxMsgSize: bytes}
			if _, err := js.CreateOrUpdateStream(t.Context(), config); err != nil {
				t.Fatal(err)
			}
		}
		limit(2000)
		w := openWriter(t, node)
		large := strings.Repeat("x", 6000)
		start(t, node, grants, map[string]any{"url": ns.ClientURL()})
		wants := []struct {
			limit    int32
			data     string
			min, max int // bytes that are published
		}{
			{2000, large, 1000, 2000}, {2000, "small", 5, 5}, {4000, large, 3000, 4000}, {1000, large, 100, 1000}, {1000, "small", 5, 5}, {-1, large, 6000, 6000},
		}
		for i, want := range wants {
			limit(want.limit)
			w.create("/n"+string(rune('0'+i)), want.data)
			list := stream(t, ns.ClientURL(), uint64(i+1))
			last := list[len(list)-1]
			size, cut := len(last.Data()), last.Headers().Get("Grove-Truncated") == "true"
			if len(list) != i+1 || size < want.min || size > want.max || cut != (size < len(want.data)) {
				t.Errorf("with a limit of %d: %d messages, the last has %d bytes, cut %v; want %+v", want.limit, len(list), size, cut, want)
			}
		}
	})
}

// A bucket may have a largest value. Larger data has no key, and the other keys stay up to date.
func TestBucketWithALargestValue(t *testing.T) {
	natstest.Run(t, func(t *testing.T) {
		node, ns := openNode(t, feed.Limits{}), startServer(t, nil)
		js := jetStream(t, connect(t, ns.ClientURL()))
		limit := func(bytes int32) {
			t.Helper()
			if _, err := js.CreateOrUpdateKeyValue(t.Context(), jetstream.KeyValueConfig{Bucket: "tree", MaxValueSize: bytes}); err != nil {
				t.Fatal(err)
			}
		}
		limit(1000)
		w := openWriter(t, node)
		w.create("/app", "")
		w.create("/app/a", "a")
		start(t, node, grants, map[string]any{"url": ns.ClientURL(), "kv": "tree", "kv_path": "/app"})
		shows(t, ns.ClientURL(), map[string]string{"a": "a"})
		large := strings.Repeat("x", 2000)
		w.do(sdk.Op{Kind: sdk.OpSetData, Path: "/app/a", Data: []byte(large)})
		w.create("/app/b", "b")
		shows(t, ns.ClientURL(), map[string]string{"b": "b"})
		limit(3000)
		w.create("/app/c", large)
		shows(t, ns.ClientURL(), map[string]string{"b": "b", "c": large})
		limit(500)
		w.create("/app/d", large)
		w.create("/app/e", "e")
		shows(t, ns.ClientURL(), map[string]string{"b": "b", "c": large, "e": "e"})
	})
}

// A stream that cannot even take a mark for a change that is left out is refused with the reason.
func TestStreamForTinyMessages(t *testing.T) {
	natstest.Run(t, func(t *testing.T) {
		node, ns := openNode(t, feed.Limits{}), startServer(t, nil)
		js := jetStream(t, connect(t, ns.ClientURL()))
		config := jetstream.StreamConfig{Name: "GROVE", Subjects: []string{"grove.>"}, MaxMsgSize: 100}
		if _, err := js.CreateStream(t.Context(), config); err != nil {
			t.Fatal(err)
		}
		a := start(t, node, grants, map[string]any{"url": ns.ClientURL()})
		if err := <-a.done; err == nil || !strings.Contains(err.Error(), "raise max_msg_size") {
			t.Errorf("%v", err)
		}
	})
}

func TestSubjectsOfAStreamFitItsMemory(t *testing.T) {
	for login, c := range map[string]struct {
		root   string
		memory int // for about 40 subjects
	}{"": {"open", 16_000}, "ann": {"red", 64_000}} {
		natstest.Run(t, func(t *testing.T) {
			o := openTeams(t, map[string]any{"memory": c.memory})
			o.setStream("ann")
			conn := o.connect(login)
			away, idle := declare(t, conn, "away", "grove.*."+c.root+".same"), declare(t, conn, "idle", "grove.*."+c.root+".rare")
			current := declare(t, conn, "current", "grove.*."+c.root+".locks.*")
			for range 60 {
				o.write("/"+c.root+"/same", "")
			}
			for i := range 80 {
				o.write(fmt.Sprint("/", c.root, "/locks/", i), "")
				takes(t, current, fmt.Sprint("created.", c.root, ".locks.", i, "="))
				if state := infoOfStream(t, conn).State; state.NumSubjects > 45 || i < 20 && state.Msgs < 60 {
					t.Fatalf("after %d locks the stream has %d subjects in %d messages", i, state.NumSubjects, state.Msgs)
				}
			}
			takes(t, away, "gap."+c.root+".same=")
			o.write("/"+c.root+"/rare", "")
			takes(t, idle, "created."+c.root+".rare=")
		})
	}
}

func TestExistingAndFilledStreamsFitTheMemory(t *testing.T) {
	natstest.Run(t, func(t *testing.T) {
		dir := t.TempDir()
		o := openTeams(t, map[string]any{"store_dir": dir, "memory": 48_000})
		declare(t, o.connect(""), "away", "grove.*.n0")
		for i := range 100 {
			o.write(fmt.Sprint("/n", i), "")
		}
		takes(t, declare(t, o.connect(""), "current", "grove.*.n99"), "created.n99=")
		o.adapter.stop()
		o.serve(map[string]any{"store_dir": dir, "memory": 16_000})
		conn := o.connect("")
		await(t, "the stream shrinks", func() bool { return infoOfStream(t, conn).State.NumSubjects <= 50 })
		takes(t, declare(t, conn, "away", "grove.*.n0"), "gap.n0=")

		o.adapter.stop()
		o.serve(map[string]any{"rest": true, "memory": 16_000})
		conn = o.connect("")
		surveyed := infoOfStream(t, conn).State
		takes(t, declare(t, conn, "current", "grove.*.n99"), "created.n99=")
		if filled := infoOfStream(t, conn).State; filled.NumSubjects < 35 || filled.NumSubjects > 41 || filled.FirstSeq != surveyed.FirstSeq {
			t.Errorf("the stream was announced as %+v, and is %+v", surveyed, filled)
		}
		if peak := o.addSubjects(conn, "/more", 30); peak > 45 {
			t.Errorf("the filled stream has grown to %d subjects", peak)
		}
	})
}

func TestExternalStreamRemembersNoIDs(t *testing.T) {
	natstest.Run(t, func(t *testing.T) {
		o := openWithoutTeams(t, feed.Limits{})
		url := startServer(t, nil).ClientURL()
		await(t, "the adapter publishes", start(t, o.node, []string{"feed", "read"}, map[string]any{"url": url}).publishes)
		if window := infoOfStream(t, connect(t, url)).Config.Duplicates; window > time.Second {
			t.Errorf("the stream remembers ids for %v", window)
		}
	})
}

// Four streams fill one after the other, so the idle ones must make space.
func TestStreamsOfAccountsShareTheMemoryForSubjects(t *testing.T) {
	natstest.Run(t, func(t *testing.T) {
		o := openTeams(t, map[string]any{"memory": 64_000}) // about 40 subjects for one, and 80 for all
		var conns []*client.Conn
		for i := range 4 {
			conns = append(conns, o.connect(o.tokenFor("ann", fmt.Sprint("/red/", i))))
			declare(t, conns[i], "away", fmt.Sprint("grove.*.red.", i, ".0"))
		}
		for i := range conns {
			for lock := range 35 {
				o.write(fmt.Sprint("/red/", i, "/", lock), "")
			}
			time.Sleep(time.Second)
			if got := infoOfStream(t, conns[0]).State.NumSubjects; i < 2 && got < 35 {
				t.Fatalf("a stream has only %d subjects, although the others leave enough", got)
			}
		}
		for i, conn := range conns {
			if got := infoOfStream(t, conn).State.NumSubjects; got < 15 || got > 24 {
				t.Errorf("stream %d has %d subjects, want about 20", i, got)
			}
		}
		takes(t, declare(t, conns[0], "away", "grove.*.red.0.0"), "gap.red.0.0=")
	})
}

func TestConsumerIsNearTheLimitOfSubjects(t *testing.T) {
	for login, memory := range map[string]int{"": 40_000, "ann": 160_000} { // about 100 subjects
		natstest.Run(t, func(t *testing.T) {
			o := openTeams(t, map[string]any{"memory": memory})
			o.setStream("ann", "/open")
			conn := o.connect(login)
			declare(t, conn, "slow")
			for step, want := range []string{"", "near_limit"} {
				for i := range 45 {
					o.write(fmt.Sprint("/open/", step, "-", i), "")
				}
				time.Sleep(61 * time.Second)
				if got := listedConsumers(t, conn)[0].State; got != want {
					t.Errorf("login %q, step %d: got the state %q, want %q", login, step, got, want)
				}
			}
		})
	}
}

// addSubjects creates nodes whose paths begin with a prefix, and returns the most subjects that the stream had meanwhile.
func (o *teams) addSubjects(conn *client.Conn, prefix string, count int) (peak uint64) {
	o.t.Helper()
	for i := range count {
		o.write(fmt.Sprint(prefix, i), "")
		time.Sleep(50 * time.Millisecond)
		peak = max(peak, infoOfStream(o.t, conn).State.NumSubjects)
	}
	return peak
}

// Without a memory limit, the adapter stores subjects as release 0.5.0 does.
func TestUpgradeKeepsMessagesAboveTheLimitOfSubjects(t *testing.T) {
	for login, memory := range map[string]int{"": 16_000, "ann": 64_000} { // about 40 subjects
		natstest.Run(t, func(t *testing.T) {
			dir := t.TempDir()
			o := openTeams(t, map[string]any{"store_dir": dir})
			o.setStream("ann", "/open")
			conn := o.connect(login)
			declare(t, conn, "away", "grove.*.open.*")
			restart := func(memory int) {
				o.adapter.stop()
				o.serve(map[string]any{"store_dir": dir, "memory": memory})
				conn = o.connect(login)
				time.Sleep(5 * time.Second)
			}
			wantUnread := func(when string, want uint64) {
				t.Helper()
				if got := declare(t, conn, "away", "grove.*.open.*").CachedInfo().NumPending; got != want {
					t.Fatalf("login %q, %s: %d unread messages, want %d", login, when, got, want)
				}
			}
			o.addSubjects(conn, "/open/a", 60)
			restart(memory)
			wantUnread("after the upgrade", 60)
			o.addSubjects(conn, "/open/b", 15)
			restart(memory)
			wantUnread("after writes and a restart", 75)
			restart(0)
			o.addSubjects(conn, "/open/c", 45)
			restart(memory)
			wantUnread("after a downgrade and another upgrade", 120)

			upgraded := infoOfStream(t, conn).State.NumSubjects
			for round := range 4 { // a restart gives no more room
				peak := o.addSubjects(conn, fmt.Sprint("/open/d", round, "-"), 15)
				if now := infoOfStream(t, conn).State.NumSubjects; peak > upgraded+26 || now < upgraded+10 {
					t.Fatalf("login %q, round %d: %d subjects after a peak of %d, want about %d", login, round, now, peak, upgraded+20)
				}
				restart(memory)
			}
			o.addSubjects(conn, "/open/e", 200)
			if peak := o.addSubjects(conn, "/open/f", 20); peak > 45 {
				t.Errorf("login %q: the stream still has %d subjects, want about 40", login, peak)
			}
		})
	}
}

// Other replies take all memory for 7 s. Ann's large reply is refused after 5 s, and her next one waits for the rest.
func TestLargeRepliesWaitForMemory(t *testing.T) {
	defer func() { testhook.Replies = nil }()
	natstest.Run(t, func(t *testing.T) {
		memory := budget.New(4 << 20)
		testhook.Replies = memory
		o, large := openTeams(t, map[string]any{"requests": true}), strings.Repeat("x", 150<<10)
		o.write("/red/a", large)
		o.write("/blue/a", large[:50<<10])
		ann, ben := o.connect("ann"), o.connect("ben")
		for subject, body := range map[string]string{
			"grove-service.follow": `{"after":0}`, "grove-service.get": `{"path":"/red/a"}`, snapshotSubject: `{"path":"/red"}`,
		} {
			others := memory.Open("", nil)
			err := others.Hold().Reserve(t.Context(), sdk.ForWork, 5<<20)
			if err != nil {
				t.Fatal(err)
			}
			time.AfterFunc(7*time.Second, others.Close)
			reply, code := ask(t, ben, subject, strings.ReplaceAll(body, "red", "blue"))
			if code != "" {
				t.Errorf("%s: ben needs little, and gets %v", subject, reply)
			}
			first := "a reply to the user ann needs"
			if subject == snapshotSubject { // its first page ends before the large node
				first = "next:" + snapshotSubject
			}
			for _, want := range []string{first, large} {
				reply, _ := ask(t, ann, subject, body)
				if text := fmt.Sprint(reply); !strings.Contains(text, want) {
					t.Errorf("%s: %.200q lacks %.40q", subject, text, want)
				}
			}
			synctest.Wait()
			if held := memory.Used(sdk.ForWork); held != 0 {
				t.Fatalf("%s: %d bytes are still reserved", subject, held)
			}
		}
	})
}

// A request to write, for which the server has no memory, fails with the reason.
func TestShortageIsExplained(t *testing.T) {
	natstest.Run(t, func(t *testing.T) {
		peer := simtest.Listen(t)
		none := func(int64) core.MemoryBudget { return core.MemoryBudget{Limit: 1, Capacity: 1, Steady: 1} }
		node, err := core.Open(core.Config{ID: "n1", Dir: t.TempDir(), PeerListener: peer, Memory: none})
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { _ = node.Close() })
		await(t, "node serves", func() bool {
			status, err := node.Status(t.Context())
			return err == nil && status.Serving
		})
		ns := startServer(t, nil)
		settings := map[string]any{"url": ns.ClientURL(), "service": "tree", "requests": true, "elect": false}
		defer start(t, node, []string{"feed", "read:/**", "write:/**"}, settings).stop()
		conn := connect(t, ns.ClientURL())
		for subject, body := range map[string]string{
			"tree.set": `{"path":"/a","data":"x","create":true}`, "tree.multi": `{"ops":[{"op":"create","path":"/a"}]}`,
		} {
			if reply, code := ask(t, conn, subject, body); code != "-1" || !strings.Contains(fmt.Sprint(reply), "system error: little memory: ") {
				t.Errorf("%s: code %s, reply %v", subject, code, reply)
			}
		}
	})
}
