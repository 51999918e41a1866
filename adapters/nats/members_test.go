//go:build slow

package nats

import (
	"context"
	"errors"
	"fmt"
	"net"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"

	"github.com/grove-coordination/grove/adapters/nats/internal/embedded"
	"github.com/grove-coordination/grove/adapters/nats/internal/publisher"
	"github.com/grove-coordination/grove/adapters/nats/internal/treeclient"
	"github.com/grove-coordination/grove/core"
	"github.com/grove-coordination/grove/core/replica/disk/disktest"
	"github.com/grove-coordination/grove/sdk"
	"github.com/grove-coordination/grove/sdk/access"
)

// story is what happens to a cluster. Each step is a verb and the digits of the servers that it concerns; see fleet.play.
type story struct {
	name  string
	steps string
	short bool // runs without GROVE_LONG
}

func stories() []story {
	list := []story{
		{"a member comes late", "add 123, ok, stop 123, start 12, team, ok, start 3, ok", true},
		{"power cut", "add 123, ok, sync 12, write, ok, sync 3, kill 123, revert 123, start 12, write, start 3, ok", true},
		{"one grows to three, which shrink to one", "add 1, ok, add 23, ok, remove 23, kill 23, ok, stop 1, start 1, ok", true},
		{"two of three are restored", "add 123, ok, saved, kill 123, lose 123, start 12, replaced, ok, start 3, ok", true},
		{"a member dies after two replacements", "add 123, ok, saved, kill 3, remove 3, add 4, ok, kill 2, remove 2, kill 1, add 5, replaced, ok, start 1, ok", true},
		{"a team's stream alone lacks its quorum",
			"add 123, team, ok, saved, stop 3, shrink 2, kill 1, leaderless 2, start 3, replaced 2, ok, start 1, ok", true},

		{"the shared stream alone lacks its quorum",
			"add 123, ok, saved, stop 3, shrink 0, kill 1, leaderless 0, start 3, replaced 0, ok, start 1, ok", false},
		{"a stream waits for a member that is briefly away",
			"add 123, ok, stop 3, shrink 1, kill 1, leaderless 1, start 3, elected, start 1, ok", false},
		{"a stream waits for a member that another member reaches",
			"add 123, ok, stop 3, shrink 1, stop 1, leaderless 1, part 12, start 13, outlast, part, ok", false},
		{"a consumer loses its quorum before it has all replicas", "add 123, ok, pairs, kill 3, widen, moved, ok, start 3, ok", false},
		{"three of five are restored, and a late member has kept its folder",
			"add 12345, ok, saved, kill 12345, lose 1234, start 123, replaced, ok, start 45, ok", false},
		{"the only member with data dies after two replacements",
			"add 123, ok, saved, kill 123, remove 23, add 45, replaced, ok, start 1, ok, kill 4, remove 4, add 6, ok", false},
		{"the first member dies while one grows to three", "add 1, ok, saved, announce 23, kill 1, start 23, replaced, ok, start 1, ok", false},
		{"three of five miss each other at the first start", "part 345, add 12345, woken 345, part, ok, kill 12, ok", false},
		{"a consumer with two replicas costs no stream", "add 123, ok, pairs, kill 3, moved, ok, start 3, ok", false},
		{"power cut, all start at once", "add 123, ok, sync 12, ok, sync 3, kill 123, revert 123, start 123, ok", false},
		{"three shrink to one", "add 123, ok, remove 23, kill 23, ok, stop 1, start 1, ok", false},
		{"a team comes right after a kill", "add 123, ok, kill 3, team, ok, start 3, ok", false},
		{"power cut of five", "add 12345, ok, sync 123, ok, sync 45, kill 12345, revert 12345, start 123, write, start 45, ok", false},
		{"a copy loses its messages", "add 123, ok, stop 3, damage 3, start 3, ok", false},
		{"a killed copy loses its messages", "add 123, ok, stop 3, start 3, ok, sync 3, kill 3, revert 3, damage 3, start 3, ok", false},
		{"a copy loses its messages while all are down", "add 123, ok, stop 123, damage 1, start 123, ok", false},
		{"a raft log is damaged", "add 123, ok, stop 3, flip 3, start 3, ok", false},
		{"the raft log of the last server is damaged", "add 123, ok, saved, remove 23, kill 23, ok, stop 1, flip 1, start 1, replaced, ok", false},
		{"one grows to five", "add 1, ok, add 23, ok, add 4, ok, add 5, ok", false},
		{"five shrink one by one", "add 12345, ok, remove 1, kill 1, ok, remove 2, stop 2, ok, remove 3, kill 3, ok, remove 4, kill 4, ok", false},
		{"five shrink to two", "add 12345, ok, remove 123, kill 123, ok", false},
		{"five shrink to one", "add 12345, ok, remove 1234, kill 1234, ok", false},
		{"removed servers keep running", "add 12345, ok, remove 123, ok, remove 4, ok", false},
		{"shrink, restart and grow", "add 123, ok, remove 12, stop 123, start 3, ok, stop 3, start 3, ok, add 45, ok", false},
		{"a member is removed while all are down", "add 123, ok, kill 123, start 12, remove 3, ok", false},
		{"all are replaced", "add 123, ok, kill 1, remove 1, add 4, ok, kill 2, remove 2, add 5, ok, kill 3, remove 3, add 6, ok", false},
		{"two are replaced at once", "add 123, ok, remove 12, kill 12, add 45, ok", false},
		{"each member moves", "add 123, ok, stop 1, start 1, ok, stop 2, start 2, ok, stop 3, start 3, ok", false},
		{"each member loses its folder", "add 123, ok, kill 1, lose 1, start 1, ok, kill 2, lose 2, start 2, ok, kill 3, lose 3, start 3, ok", false},
	}
	for _, order := range []string{"123", "132", "213", "231", "312", "321"} {
		for _, end := range []string{"stop", "kill"} {
			steps := fmt.Sprintf("add 123, ok, %s 1, ok, %[1]s 23, start %s, ok, start %s, ok", end, order[:2], order[2:])
			list = append(list, story{name: end + " all and start " + order, steps: steps})
		}
	}
	return list
}

// play does one step of a story.
func (f *fleet) play(step string) {
	verb, digits, _ := strings.Cut(step, " ")
	each := func(do func(id string)) {
		for _, digit := range digits {
			do("n" + string(digit))
		}
	}
	store := func(id string) string { return filepath.Join(f.dir, id) }
	switch verb {
	case "ok":
		f.verify()
	case "write":
		f.write()
	case "add":
		each(func(id string) { f.setMember(id, true) })
		each(f.start)
	case "remove":
		each(func(id string) { f.setMember(id, false) })
	case "start":
		each(f.start)
	case "stop":
		each(f.stop)
	case "kill":
		each(f.cut)
		each(f.stop)
	case "lose":
		each(func(id string) { f.must(os.RemoveAll(store(id))) })
	case "damage":
		f.eachReader(func() { each(func(id string) { f.must(os.RemoveAll(filepath.Dir(f.messageFiles(id)[0]))) }) })
	case "team":
		f.addTeam()
	case "flip": // in the raft group that lists the streams, and without a spare copy
		each(func(id string) {
			root := filepath.Join(store(id), "cluster/jetstream")
			f.must(os.RemoveAll(filepath.Join(root, ".snap-staging")))
			damageFile(f.t, filepath.Join(root, "$SYS/_js_/_meta_/meta.inf"), 20, 1)
		})
	case "announce": // adds members that do not run yet, and waits until the standalone server has claimed its stream
		each(func(id string) { f.setMember(id, true) })
		f.awaitChildren("streams", 1)
	case "part": // these servers cannot reach each other; without digits, all can
		f.mu.Lock()
		f.parted = digits
		f.mu.Unlock()
	case "woken":
		each(func(id string) {
			until(f.t, id+" turns JetStream on", func() bool {
				_, err := os.Stat(filepath.Join(store(id), "cluster"))
				return err == nil
			})
		})
	case "pairs":
		f.addPairs()
	case "outlast": // longer than a majority waits for absent members
		<-time.After(30 * time.Second)
	case "saved":
		f.awaitChildren("durables", len(f.readers))
	case "replaced":
		f.inStreams(digits, f.consumeSnapshot)
	case "shrink":
		f.inStreams(digits, f.shrink)
	case "leaderless": // a leader would still add a replica that comes
		f.inStreams(digits, func() { until(f.t, "the stream has no leader", func() bool { return f.streamGroup().Leader == "" }) })
	case "elected":
		f.await(func(ctx context.Context, js jetstream.JetStream) error {
			_, err := js.CreateConsumer(ctx, "GROVE", jetstream.ConsumerConfig{Durable: "probe"})
			return err
		})
	case "widen": // the last consumer of "pairs" asks for the replicas of its stream
		f.changePair(f.pairConfig(0))
	case "moved":
		f.awaitPair()
	case "sync": // notes what a power cut will leave
		each(func(id string) {
			until(f.t, "a copy of the folder", func() bool { // fails if the server renames a file meanwhile
				return os.RemoveAll(store(id)+".synced") == nil && os.CopyFS(store(id)+".synced", os.DirFS(store(id))) == nil
			})
		})
	case "revert":
		each(func(id string) {
			f.must(errors.Join(os.RemoveAll(store(id)), os.Rename(store(id)+".synced", store(id))))
		})
	default:
		f.t.Fatalf("unknown step %q", step)
	}
}

// awaitChildren waits until a node through which the members coordinate has so many children.
func (f *fleet) awaitChildren(node string, want int) {
	login := sdk.Login{Timeout: time.Hour, Identities: []sdk.Identity{sdk.Super}}
	opened, err := f.tree.Open(f.t.Context(), login)
	f.must(err)
	session := treeclient.Session{Caller: sdk.NewCaller(opened)}
	defer session.Close(f.t.Context())
	children := func(path string) []string {
		reply, _ := session.Caller.Do(f.t.Context(), sdk.Op{Kind: sdk.OpGetChildren, Path: path}) // the node may not exist yet
		return reply.Children
	}
	until(f.t, "the tree has the "+node, func() bool {
		return slices.ContainsFunc(children("/grove/frontends/nats"), func(name string) bool {
			return len(children("/grove/frontends/nats/"+name+"/"+node)) == want
		})
	})
}

// hasRedeclared reports whether Grove has declared the consumers of a replaced stream, and has asked for their gap. Another
// member's update of the replicas can bring the flag back. Grove then asks for the gap again, and leaves the flag, which has
// no effect after the consumers are saved.
func (f *fleet) hasRedeclared(stream jetstream.StreamConfig) bool {
	if stream.Metadata["grove.redeclaring"] == "" {
		return true
	}
	opened, err := f.tree.Open(f.t.Context(), sdk.Login{Timeout: time.Hour, Identities: []sdk.Identity{sdk.Super}})
	f.must(err)
	session := treeclient.Session{Caller: sdk.NewCaller(opened)}
	defer session.Close(f.t.Context())
	for paths := []string{"/grove/frontends/nats"}; len(paths) > 0; paths = paths[1:] {
		node, _ := session.Caller.Do(f.t.Context(), sdk.Op{Kind: sdk.OpGetData, Path: paths[0]}) // the node may have gone
		if strings.HasPrefix(string(node.Data), fmt.Sprintf(`{"first_seq":%d,`, stream.FirstSeq)) {
			return stream.FirstSeq > 1 && stream.Metadata["grove.gap.ids"] != ""
		}
		list, _ := session.Caller.Do(f.t.Context(), sdk.Op{Kind: sdk.OpGetChildren, Path: paths[0]})
		for _, name := range list.Children {
			paths = append(paths, sdk.JoinPath(paths[0], name))
		}
	}
	return false
}

// consumeSnapshot checks that the consumer of a replaced stream returns by itself, and gets a gap and every node.
// If Grove has to repeat the declaration, it adds a second gap. So the consumer reads until the stream is owed no gap.
func (f *fleet) consumeSnapshot() {
	var subjects []string // from the last gap on
	var sequence uint64   // of the last message
	f.late = len(f.adapters) < len(f.members)
	f.await(func(ctx context.Context, js jetstream.JetStream) error {
		consumer, err := js.Consumer(ctx, "GROVE", "mine")
		if err != nil {
			return err
		}
		for {
			if slices.Contains(subjects, "grove.snapshot") {
				stream, err := js.Stream(ctx, "GROVE")
				if err != nil {
					return err
				}
				info := stream.CachedInfo()
				if f.hasRedeclared(info.Config) && !publisher.OwesSnapshot(info) && info.State.LastSeq == sequence {
					f.others = int(info.State.Msgs) - f.written
					return nil
				}
			}
			msg, err := consumer.Next(jetstream.FetchMaxWait(time.Second))
			if err != nil {
				return err
			}
			meta, err := msg.Metadata()
			f.must(err)
			if msg.Subject() == "grove.gap" {
				subjects = nil
			}
			subjects, sequence = append(subjects, msg.Subject()), meta.Sequence.Stream
			err = msg.DoubleAck(ctx)
			if err != nil {
				return err
			}
		}
	})
	gap := slices.Index(subjects, "grove.gap")
	for i := range f.written {
		if gap < 0 || !slices.Contains(subjects[gap:], fmt.Sprintf("grove.snapshot.c%03d", i)) {
			f.t.Fatalf("the consumer in %s got %v, want a gap and then node %d", f.account, subjects, i)
		}
	}
}

// Through every change of members and every order of restarts, each member ends up with a complete copy of the shared stream
// and those of the teams, and a durable consumer misses no change.
func TestStreamSurvivesChangesOfMembers(t *testing.T) {
	t.Parallel()
	long := os.Getenv("GROVE_LONG") != ""
	var running sync.WaitGroup
	defer running.Wait()
	slots := make(chan struct{}, 16) // the stories mostly wait for elections, so more of them run at once than there are cores
	for _, s := range stories() {
		if !s.short && !long || testing.Short() && s.name != "power cut" {
			continue
		}
		running.Go(func() {
			slots <- struct{}{}
			defer func() { <-slots }()
			t.Run(s.name, func(t *testing.T) {
				f := openFleet(t, long) // as grove serve does; without form the NATS cluster is there some seconds sooner
				f.addTeam()
				start := time.Now()
				for step := range strings.SplitSeq(s.steps, ", ") {
					t.Logf("%3.0f s: %s", time.Since(start).Seconds(), step)
					f.play(step)
				}
			})
		})
	}
}

// fleet runs the adapters of a cluster whose members change. They share one real tree, and the test decides who the members
// are. Only the test's goroutine calls its methods, except link.
type fleet struct {
	t            *testing.T
	tree         *core.Node
	dir          string
	form         bool // the setting form
	adapters     map[string]*adapter
	pair         string         // the consumer with two replicas, of which n3 has one
	written      int            // changes
	readers      []*fleetReader // that of the shared stream comes first
	*fleetReader                // as which the methods connect

	prepare func(id string, f *Frontend, host sdk.Host) sdk.Host // may change an adapter and its host; may be nil

	mu      sync.Mutex // guards the fields below
	members []string
	parted  string            // the digits of the servers that cannot reach each other
	relays  map[string]*Relay // of the servers that run
}

// fleetReader has a durable consumer in one stream.
type fleetReader struct {
	token   string // "" for the shared stream
	account string // of NATS
	late    bool   // its stream was created while a member was away
	taken   int    // changes that the consumer has acknowledged
	others  int    // messages of its stream beyond the written changes
}

// addTeam adds an account whose own stream has all changes.
func (f *fleet) addTeam() {
	until(f.t, "newest level", func() bool { return f.tree.Level() == core.FeatureLevel })
	name := fmt.Sprint("team", len(f.readers))
	token, hash := access.NewToken()
	var reply access.Reply
	for _, r := range []access.Request{{Do: access.AddAccount}, {Do: access.AddToken, TokenHash: hash}, {Do: access.SetStream, Paths: []string{"/"}}} {
		var err error
		r.Name = name
		reply, err = f.tree.Access(f.t.Context(), sdk.Operator{Identities: []sdk.Identity{sdk.Super}}, r)
		f.must(err)
	}
	f.readers = append(f.readers, &fleetReader{token: token, late: len(f.adapters) < len(f.members), account: embedded.StreamAccountName(reply.Streams[0].ID)})
}

// eachReader calls do once for each stream.
func (f *fleet) eachReader(do func()) {
	for _, f.fleetReader = range f.readers {
		do()
	}
	f.fleetReader = f.readers[0]
}

func openFleet(t *testing.T, form bool) *fleet {
	f := &fleet{t: t, dir: t.TempDir(), form: form, adapters: map[string]*adapter{}, relays: map[string]*Relay{}}
	f.fleetReader = &fleetReader{account: "$G"}
	f.readers = []*fleetReader{f.fleetReader}
	peer, err := net.Listen("tcp", "127.0.0.1:0")
	f.must(err)
	f.tree, err = core.Open(core.Config{
		ID: "tree", Dir: filepath.Join(f.dir, "tree"), PeerListener: peer, Logger: quiet, Disk: disktest.New(), SegmentSize: 1 << 20,
		MaxTimeout: time.Hour,
	})
	f.must(err)
	t.Cleanup(func() {
		for id := range f.adapters {
			f.kill(id)
		}
		_ = f.tree.Close()
	})
	until(t, "the tree serves", func() bool {
		status, err := f.tree.Status(t.Context())
		return err == nil && status.Serving
	})
	return f
}

func (f *fleet) must(err error) {
	f.t.Helper()
	if err != nil {
		f.t.Fatal(err)
	}
}

// fleetHost is the tree as one server of the fleet sees it.
type fleetHost struct {
	sdk.Host
	fleet *fleet
	id    string
}

func (h fleetHost) Status(ctx context.Context) (sdk.Status, error) {
	status, err := h.Host.Status(ctx)
	h.fleet.mu.Lock()
	defer h.fleet.mu.Unlock()
	status.NodeID, status.Members = h.id, nil
	status.Serving = status.Serving && slices.Contains(h.fleet.members, h.id)
	for _, id := range h.fleet.members {
		status.Members = append(status.Members, sdk.Member{ID: id})
	}
	return status, err
}

func (f *fleet) link(from, member string) (net.Conn, error) {
	f.mu.Lock()
	defer f.mu.Unlock()
	relay := f.relays[member]
	if relay == nil || !slices.Contains(f.members, member) {
		return nil, fmt.Errorf("%s is not a running member", member)
	}
	if strings.Contains(f.parted, from[1:]) && strings.Contains(f.parted, member[1:]) {
		return nil, fmt.Errorf("%s cannot reach %s", from, member)
	}
	near, far := net.Pipe()
	go relay.Serve(far) // ends with the connection
	return near, nil
}

// setMember adds a member to the list, or removes it.
func (f *fleet) setMember(id string, is bool) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.members = slices.DeleteFunc(f.members, func(m string) bool { return m == id })
	if is {
		f.members = append(f.members, id)
	}
}

// start starts a server. All its addresses are new, as those of a member that has moved.
func (f *fleet) start(id string) {
	relay, err := NewRelay()
	f.must(err)
	relay.Start(func(_ context.Context, member string) (net.Conn, error) { return f.link(id, member) })
	f.mu.Lock()
	f.relays[id] = relay
	f.mu.Unlock()
	settings := map[string]any{"relay": relay.Setting(), "form": f.form, "store_dir": filepath.Join(f.dir, id), "listen": ReserveAddress(f.t)}
	frontend, host := configured(f.t, settings), sdk.Host(fleetHost{f.tree, f, id})
	if f.prepare != nil {
		host = f.prepare(id, frontend, host)
	}
	f.adapters[id] = run(f.t, frontend, host)
}

// cut ends the connections of a server to the others.
func (f *fleet) cut(id string) {
	f.mu.Lock()
	relay := f.relays[id]
	delete(f.relays, id)
	f.mu.Unlock()
	if relay != nil {
		f.must(relay.Close())
	}
}

// stop stops a server, which hands over what it leads.
func (f *fleet) stop(id string) {
	f.adapters[id].stop(f.t)
	delete(f.adapters, id)
	f.cut(id)
}

// kill stops a server without a word to the others.
func (f *fleet) kill(id string) {
	f.cut(id)
	f.stop(id)
}

// connect connects to a server that is ready.
func (f *fleet) connect(id string) (jetstream.JetStream, error) {
	where, err := f.adapters[id].Ready()
	if err != nil {
		return nil, err
	}
	url, _, _ := strings.Cut(where, " ")
	conn, err := nats.Connect(url, nats.Token(f.token), nats.MaxReconnects(-1), nats.ReconnectWait(20*time.Millisecond))
	if err != nil {
		return nil, err
	}
	return jetstream.New(conn)
}

// await waits until a question to the first running member has no complaint.
func (f *fleet) await(ask func(ctx context.Context, js jetstream.JetStream) error) {
	f.t.Helper()
	id := f.members[slices.IndexFunc(f.members, func(id string) bool { return f.adapters[id] != nil })]
	tick := time.NewTicker(200 * time.Millisecond)
	defer tick.Stop()
	began := time.Now()
	for deadline := began.Add(hangTimeout(f.t)); ; <-tick.C {
		for id, a := range f.adapters {
			if len(a.done) > 0 {
				f.t.Fatalf("%s has ended", id) // the cleanup says why
			}
		}
		js, err := f.connect(id)
		if err == nil {
			ctx, cancel := context.WithTimeout(f.t.Context(), attemptTimeout(4*time.Second, began))
			err = ask(ctx, js)
			cancel()
			js.Conn().Close()
			if err == nil {
				return
			}
		}
		if time.Now().After(deadline) {
			f.t.Fatalf("waited too long at %s in %s: %v", id, f.account, err)
		}
	}
}

// write makes five changes, each in a transaction of its own.
func (f *fleet) write() {
	opened, err := f.tree.Open(f.t.Context(), sdk.Login{Timeout: time.Hour}) // a busy machine must not end the session
	f.must(err)
	session := treeclient.Session{Caller: sdk.NewCaller(opened)}
	defer session.Close(f.t.Context())
	for range 5 {
		_, err := session.Do(f.t.Context(), sdk.Op{Kind: sdk.OpCreate, Path: fmt.Sprintf("/c%03d", f.written), ACL: sdk.OpenACL()})
		f.must(err)
		f.written++
		f.await(func(ctx context.Context, js jetstream.JetStream) error {
			stream, err := js.Stream(ctx, "GROVE")
			if err == nil && stream.CachedInfo().State.Msgs != uint64(f.written+f.others) {
				err = fmt.Errorf("the stream has %d of %d messages", stream.CachedInfo().State.Msgs, f.written+f.others)
			}
			return err
		})
	}
}

// consume lets the durable consumer read all changes. It may get some again, but must miss none.
func (f *fleet) consume() {
	f.await(func(ctx context.Context, js jetstream.JetStream) error {
		consumer, err := js.Consumer(ctx, "GROVE", "mine")
		if err != nil && f.taken == 0 {
			consumer, err = js.CreateConsumer(ctx, "GROVE", jetstream.ConsumerConfig{Durable: "mine", MaxAckPending: 1, AckWait: time.Second})
		}
		for err == nil && f.taken < f.written {
			var msg jetstream.Msg
			end, _ := ctx.Deadline()
			if msg, err = consumer.Next(jetstream.FetchMaxWait(max(time.Second, time.Until(end)/4))); err != nil {
				break
			}
			switch want := fmt.Sprintf("grove.created.c%03d", f.taken); {
			case msg.Subject() == "grove.progress":
			case msg.Subject() == "grove.snapshot" && isRedelivered(msg): // consumeSnapshot has got it, and its acknowledgement was lost
			case msg.Subject() > want:
				f.t.Fatalf("the consumer got %s, want %s", msg.Subject(), want)
			case msg.Subject() == want:
				f.taken++
			}
			err = msg.DoubleAck(ctx)
		}
		return err
	})
}

func isRedelivered(msg jetstream.Msg) bool {
	meta, err := msg.Metadata()
	return err == nil && meta.NumDelivered > 1
}

// messageFiles returns the files in which a server keeps the messages of the replicated stream.
func (f *fleet) messageFiles(id string) []string {
	files, err := filepath.Glob(filepath.Join(f.dir, id, "cluster/jetstream", f.account, "streams/GROVE/msgs/*.blk"))
	f.must(err)
	return files
}

// verify checks that changes reach the stream and the consumer, that both have a replica on each member and on no other
// server, and that the replicas of the running members are complete.
func (f *fleet) verify() {
	f.write()
	f.eachReader(f.verifyStream)
}

func (f *fleet) verifyStream() {
	f.consume()
	f.await(func(ctx context.Context, js jetstream.JetStream) error {
		stream, err := js.Stream(ctx, "GROVE")
		if err != nil {
			return err
		}
		if n := stream.CachedInfo().Config.Replicas; f.late && n < len(f.members) && n == len(f.adapters) {
			return f.checkFiles() // NATS gives an absent server no copy of a new stream
		} else if n != len(f.members) {
			return fmt.Errorf("the stream has %d replicas for %v", n, f.members)
		}
		if len(f.members) == 1 {
			return nil // it may be standalone
		}
		consumer, err := stream.Consumer(ctx, "mine")
		if err != nil {
			return err
		}
		for what, group := range map[string]*jetstream.ClusterInfo{"stream": stream.CachedInfo().Cluster, "consumer": consumer.CachedInfo().Cluster} {
			if group == nil || len(group.Replicas) != len(f.members)-1 {
				return fmt.Errorf("the %s is at %+v, the members are %v", what, group, f.members)
			}
			for id := range f.adapters {
				current := slices.ContainsFunc(group.Replicas, func(p *jetstream.PeerInfo) bool { return p.Name == id && p.Current })
				if slices.Contains(f.members, id) && id != group.Leader && !current {
					return fmt.Errorf("the %s is not current at %s", what, id)
				}
			}
		}
		return f.checkFiles()
	})
}

// checkFiles returns an error unless every running member has every change in its files.
func (f *fleet) checkFiles() error {
	for _, id := range f.members {
		var held strings.Builder
		for _, file := range f.messageFiles(id) {
			data, _ := os.ReadFile(file) // a repair may just have deleted it
			held.Write(data)
		}
		for i := range f.written {
			if f.adapters[id] != nil && !strings.Contains(held.String(), fmt.Sprintf("grove.created.c%03d", i)) {
				return fmt.Errorf("%s lacks change %d of %d", id, i, f.written)
			}
		}
	}
	return nil
}
