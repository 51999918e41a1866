package backup

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/grove-coordination/grove/cmd/internal/data/offline"
	"github.com/grove-coordination/grove/cmd/internal/data/storage"
	"github.com/grove-coordination/grove/core"
	"github.com/grove-coordination/grove/core/state/txn"
	"github.com/grove-coordination/grove/sdk"
	"github.com/grove-coordination/grove/sdk/shared/simtest"
)

const patience = time.Minute

// source is a node that is backed up.
type source struct {
	t *testing.T
	*core.Node
	writer sdk.Session
}

func openSource(t *testing.T, cfg core.Config) *source {
	t.Helper()
	l := simtest.Listen(t)
	cfg.ID, cfg.PeerListener, cfg.SegmentSize = "n1", l, cmp.Or(cfg.SegmentSize, 1<<20)
	n, err := core.Open(cfg)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = n.Close() })
	s := &source{t: t, Node: n}
	await(t, "the node serves", func() bool {
		s.writer, err = n.Open(t.Context(), sdk.Login{Timeout: patience, Identities: []sdk.Identity{sdk.Super}})
		return err == nil
	})
	return s
}

func await(t *testing.T, what string, come func() bool) {
	t.Helper()
	tick := time.NewTicker(5 * time.Millisecond)
	defer tick.Stop()
	for end := time.After(patience); !come(); {
		select {
		case <-end:
			t.Fatal("waited in vain until ", what)
		case <-tick.C:
		}
	}
}

func ask(ctx context.Context, s sdk.Session, op *sdk.Op) (sdk.Message, error) {
	dst := make([]sdk.Message, 1)
	if err := s.Submit(ctx, 1, op); err != nil {
		return dst[0], err
	}
	_, err := s.Next(ctx, dst)
	return dst[0], err
}

// write sets /a, and returns the zxid of that.
func (s *source) write(data string) int64 {
	s.t.Helper()
	op := sdk.Op{Kind: sdk.OpSetData, Path: "/a", Data: []byte(data), Version: sdk.AnyVersion}
	m, err := ask(s.t.Context(), s.writer, &op)
	if err == nil && m.Code == sdk.CodeNoNode {
		op = sdk.Op{Kind: sdk.OpCreate, Path: "/a", Data: []byte(data), ACL: sdk.OpenACL()}
		m, err = ask(s.t.Context(), s.writer, &op)
	}
	if err != nil || m.Code != sdk.OK {
		s.t.Fatal(m.Code, err)
	}
	time.Sleep(500 * time.Microsecond) // so that time passes in a loop of writes
	return m.Zxid
}

// connect is a Following.Connect.
func (s *source) connect(ctx context.Context, body func(Server) error) error {
	session, err := s.Open(ctx, sdk.Login{Timeout: patience, Identities: []sdk.Identity{sdk.Super}})
	if err != nil {
		return fmt.Errorf("%w: %w", ErrServer, err)
	}
	defer session.Close()
	turn := make(chan struct{}, 1) // a mutex would stop virtual time
	return body(func(ctx context.Context, r core.BackupRequest) (core.BackupReply, error) {
		turn <- struct{}{}
		defer func() { <-turn }()
		if r.Do == Sync {
			_, err := ask(ctx, session, &sdk.Op{Kind: sdk.OpSync, Path: "/"})
			return core.BackupReply{}, err
		}
		change := r.Reshape()
		m, err := ask(ctx, session, &sdk.Op{Kind: sdk.OpReconfig, Members: &change})
		if err != nil {
			return core.BackupReply{}, err
		}
		return core.ParseBackupReply(string(m.Result.Data))
	})
}

// following is a Follow that runs.
type following struct {
	t    *testing.T
	stop context.CancelFunc
	done chan error

	mu    sync.Mutex
	notes []string
}

func follow(t *testing.T, s *source, cfg Following) *following {
	return followAny(t, func() *source { return s }, cfg)
}

// followAny follows the source that there is when it connects.
func followAny(t *testing.T, now func() *source, cfg Following) *following {
	ctx, stop := context.WithCancel(context.Background())
	f := &following{t: t, stop: stop, done: make(chan error, 1)}
	cfg.Connect = func(ctx context.Context, body func(Server) error) error { return now().connect(ctx, body) }
	cfg.Pause, cfg.Note = max(cfg.Pause, time.Millisecond), func(format string, args ...any) {
		f.mu.Lock()
		defer f.mu.Unlock()
		f.notes = append(f.notes, fmt.Sprintf(format, args...))
	}
	go func() { f.done <- Follow(ctx, cfg) }()
	t.Cleanup(stop)
	return f
}

func (f *following) noted(text string) (count int) {
	f.mu.Lock()
	defer f.mu.Unlock()
	return strings.Count(strings.Join(f.notes, "\n"), text)
}

func (f *following) end() {
	f.t.Helper()
	f.stop()
	if err := <-f.done; err != nil {
		f.t.Fatal(err)
	}
}

// dataAt is the data of /a at a zxid.
func dataAt(dir string, zxid int64) (data string, err error) {
	state, _, err := offline.Source{Name: dir}.StateAt(offline.Moment{Zxid: zxid})
	if err != nil {
		return "", err
	}
	return data, state.Export(func(n *txn.ForeignNode) error {
		if n.Path == "/a" {
			data = string(n.Data)
		}
		return nil
	})
}

// Each moment can be restored, also across a restart of the command and across new bases. Clients write all the time.
func TestFollowBringsBackEveryMoment(t *testing.T) {
	simtest.Run(t, func(t *testing.T) {
		s, dir := openSource(t, core.Config{Dir: t.TempDir()}), t.TempDir()
		s.write("begin")
		cfg := Following{Dir: dir, MaxSize: 4 << 10, Keep: 1000}
		written := make(map[int64]string)
		for run := range 2 {
			f := follow(t, s, cfg)
			await(t, "there is a base", func() bool { return run > 0 || f.noted("is complete") > 0 })
			for f.noted("is complete") < 3 {
				data := fmt.Sprint(len(written))
				written[s.write(data)] = data
			}
			last := s.write("last")
			written[last] = "last"
			await(t, "the last change is there", func() bool {
				_, err := dataAt(dir, last)
				return err == nil
			})
			f.end()
		}
		tested := 0
		for zxid, want := range written {
			if got, err := dataAt(dir, zxid); err != nil || got != want {
				t.Fatalf("at %#x, /a has %q and not %q, %v", zxid, got, want, err)
			}
			if tested++; tested > 30 { // of a random order
				break
			}
		}
	})
}

// When changes are missing, there is a new base, and what was before it can still be restored.
func TestFollowAfterGap(t *testing.T) {
	simtest.Run(t, func(t *testing.T) {
		data, dir := t.TempDir(), t.TempDir()
		s := openSource(t, core.Config{Dir: data, SnapshotEntries: 10, SnapshotTrailing: 1, SnapshotInterval: 10 * time.Millisecond, SegmentSize: 64 << 10})
		before := s.write("before")
		cfg := Following{Dir: dir, MaxSize: 1 << 30, Keep: 5}
		f := follow(t, s, cfg)
		await(t, "there is a base", func() bool { return f.noted("is complete") > 0 })
		f.end()
		head, err := offline.ReadHead(storage.Store{}, offline.BaseName(dir, 1))
		if err != nil {
			t.Fatal(err)
		}
		await(t, "changes are missing", func() bool {
			s.write(strings.Repeat("between", 100))
			var reply core.BackupReply
			err := s.connect(t.Context(), func(server Server) (err error) {
				reply, err = server(t.Context(), core.BackupRequest{Do: "changes", Cluster: head.Cluster, Index: head.Index, Term: head.Term})
				return err
			})
			return err == nil && reply.Gap
		})
		f = follow(t, s, cfg)
		await(t, "there is another base", func() bool { return f.noted("changes are missing") > 0 && f.noted("is complete") > 0 })
		f.end()
		after := s.write("after")
		f = follow(t, s, cfg)
		await(t, "the last change is there", func() bool {
			got, err := dataAt(dir, after)
			return err == nil && got == "after"
		})
		f.end()
		if got, err := dataAt(dir, before); err != nil && !strings.Contains(err.Error(), "goes back to") || err == nil && got != "before" {
			t.Errorf("/a had %q, %v", got, err)
		}
	})
}

// A server that is restarted is followed again, from where it ended.
func TestFollowWhileServerRestarts(t *testing.T) {
	simtest.Run(t, func(t *testing.T) {
		data, dir := t.TempDir(), t.TempDir()
		s := openSource(t, core.Config{Dir: data})
		s.write("begin")
		var now atomic.Pointer[source]
		now.Store(s)
		f := followAny(t, func() *source { return now.Load() }, Following{Dir: dir, MaxSize: 1 << 30, Keep: 5})
		await(t, "there is a base", func() bool { return f.noted("is complete") > 0 })
		before := s.write("before")
		if err := s.Close(); err != nil {
			t.Fatal(err)
		}
		await(t, "the lost connection is noted", func() bool { return f.noted("no connection") > 0 })
		s = openSource(t, core.Config{Dir: data})
		now.Store(s)
		after := s.write("after")
		await(t, "the last change is there", func() bool {
			got, err := dataAt(dir, after)
			return err == nil && got == "after"
		})
		f.end()
		if got, err := dataAt(dir, before); err != nil || got != "before" || f.noted("missing") > 0 {
			t.Errorf("/a had %q, %v", got, err)
		}
	})
}

// Only so many bases are kept.
func TestFollowDeletesOldBases(t *testing.T) {
	simtest.Run(t, func(t *testing.T) {
		s, dir := openSource(t, core.Config{Dir: t.TempDir()}), t.TempDir()
		s.write("begin")
		f := follow(t, s, Following{Dir: dir, MaxSize: 1 << 10, Keep: 2})
		for f.noted("is complete") < 5 {
			s.write("more")
		}
		f.end()
		bases, changes, err := offline.Series(storage.Store{}, dir)
		if err != nil || len(bases) < 2 || len(bases) > 3 || len(changes) > 0 && changes[0] < bases[0] {
			t.Errorf("there are the bases %v and the changes %v, %v", bases, changes, err)
		}
	})
}

// A crash leaves a part of a block, a base without changes, and a base that is not complete.
func TestFollowAfterCrash(t *testing.T) {
	simtest.Run(t, func(t *testing.T) {
		s, dir := openSource(t, core.Config{Dir: t.TempDir()}), t.TempDir()
		s.write("begin")
		cfg := Following{Dir: dir, MaxSize: 1 << 30, Keep: 5}
		f := follow(t, s, cfg)
		await(t, "there is a base", func() bool { return f.noted("is complete") > 0 })
		f.end()
		changes, err := os.OpenFile(offline.ChangesName(dir, 1), os.O_APPEND|os.O_WRONLY, 0)
		if err != nil {
			t.Fatal(err)
		}
		_, err = changes.Write([]byte{0, 0, 1, 0, 9, 9, 9, 9, 1, 2, 3})
		if err := errors.Join(err, changes.Close()); err != nil {
			t.Fatal(err)
		}
		if err := os.WriteFile(offline.BaseName(dir, 2), nil, 0o600); err != nil {
			t.Fatal(err)
		}
		after := s.write("after")
		f = follow(t, s, cfg)
		await(t, "the last change is there", func() bool {
			got, err := dataAt(dir, after)
			return err == nil && got == "after"
		})
		f.end()
		if err := Follow(t.Context(), Following{Dir: dir + "/base-000001.grove"}); err == nil {
			t.Error("a file was accepted as the folder")
		}
	})
}

// A folder that follows the cluster counts as a backup, as soon as it has a base.
func TestFollowReportsItsBackup(t *testing.T) {
	simtest.Run(t, func(t *testing.T) {
		s := openSource(t, core.Config{Dir: t.TempDir()})
		ctx, stop := context.WithCancel(t.Context())
		var based atomic.Bool
		var following sync.WaitGroup
		defer following.Wait()
		defer stop()
		cfg := Following{Dir: t.TempDir(), Connect: s.connect, Pause: time.Millisecond, MaxSize: 1 << 30}
		cfg.Note = func(format string, _ ...any) { based.CompareAndSwap(false, strings.Contains(format, "is complete")) }
		following.Go(func() {
			if err := Follow(ctx, cfg); err != nil {
				t.Error(err)
			}
		})
		await(t, "the server knows the backup", func() bool { return !s.Vitals().LastBackup.IsZero() })
		if !based.Load() {
			t.Error("a folder without a base counts as a backup")
		}
	})
}

func TestOneWrongClockDoesNotAgeABase(t *testing.T) {
	const year = 365 * 24 * time.Hour
	now := time.Now()
	f, made := follower{started: now}, now.Add(-time.Hour).UTC()
	for what, heads := range map[string][2]offline.Head{
		"the server was behind": {{Time: made.Add(-year), Saved: made}, {Time: now}},
		"the server is ahead":   {{Time: made, Saved: made}, {Time: now.Add(year)}},
		"this machine is ahead": {{Time: made.Add(-year), Saved: made.Add(-year)}, {Time: now.Add(-year)}},
	} {
		if age := f.age(&heads[0], &heads[1]); age.Round(time.Hour) != time.Hour {
			t.Errorf("%s: the age is %v", what, age)
		}
	}
}

func TestRestoreByTimeWarnsOfAClockThatWasAhead(t *testing.T) {
	simtest.Run(t, func(t *testing.T) {
		var ahead atomic.Int64
		dir := t.TempDir()
		s := openSource(t, core.Config{Dir: t.TempDir(), Now: func() time.Time { return time.Now().Add(time.Duration(ahead.Load())) }})
		f := follow(t, s, Following{Dir: dir, MaxSize: 1 << 30})
		var moments []time.Time
		for _, by := range []time.Duration{0, time.Hour, 0} {
			time.Sleep(50 * time.Millisecond)
			ahead.Store(int64(by))
			s.write("")
			moments = append(moments, time.Now())
		}
		f.end()
		for i, want := range []int{0, 0, 1} {
			if _, reached, err := (offline.Source{Name: dir}).StateAt(offline.Moment{Time: moments[i]}); err != nil || len(reached.Warnings) != want {
				t.Errorf("moment %d: %v, %v", i, reached.Warnings, err)
			}
		}
	})
}
