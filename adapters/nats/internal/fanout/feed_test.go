package fanout

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/grove-coordination/grove/adapters/nats/internal/message"
	"github.com/grove-coordination/grove/core/feed"
	"github.com/grove-coordination/grove/sdk"
)

// member is a host whose transaction n changes paths[n-1]. It also has one login, and the subscriptions of one account.
type member struct {
	sdk.UnimplementedHost
	t   *testing.T
	hub *Hub

	mu       sync.Mutex // guards the fields below
	paths    []string
	floor    int64
	grown    chan struct{}
	open     int // feeds
	sent     int // changes, in all feeds
	rights   sdk.Rights
	subjects []string
	version  uint64 // of subjects
}

func withMember(t *testing.T, story func(*member)) {
	synctest.Test(t, func(t *testing.T) {
		m := &member{t: t, grown: make(chan struct{})}
		m.hub = NewHub(m)
		t.Cleanup(func() { m.hasFeeds(0) })
		story(m)
	})
}

func (m *member) change(do func()) {
	m.mu.Lock()
	do()
	close(m.grown)
	m.grown = make(chan struct{})
	m.mu.Unlock()
	synctest.Wait()
}

// write changes a node several times, and returns how many changes the feeds have carried meanwhile.
func (m *member) write(times int, path string) (sent int) {
	m.change(func() { m.sent = 0 })
	for range times {
		m.change(func() { m.paths = append(m.paths, path) })
	}
	m.change(func() { sent = m.sent })
	return sent
}

func (m *member) hasFeeds(want int) {
	m.t.Helper()
	synctest.Wait()
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.open != want {
		m.t.Errorf("%d feeds are open, want %d", m.open, want)
	}
}

func (m *member) Follow(_ context.Context, want sdk.Following) (sdk.Feed, error) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.open++
	filter, err := feed.NewFilter(want)
	return &logFeed{m, filter, want.From}, err
}

type logFeed struct {
	*member
	filter feed.Filter
	at     int64
}

func (f *logFeed) Close() error {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.open--
	return nil
}

func (f *logFeed) Next(ctx context.Context, dst []sdk.Transaction) (int, error) {
	f.mu.Lock()
	defer f.mu.Unlock()
	for ctx.Err() == nil {
		if f.at < f.floor {
			return 0, &sdk.CompactedError{Floor: f.floor}
		}
		if f.at < int64(len(f.paths)) {
			f.at++
			dst[0] = f.filter.Pick(sdk.Transaction{Zxid: f.at, Changes: []sdk.Change{{Path: f.paths[f.at-1]}}})
			f.sent += len(dst[0].Changes)
			return 1, nil
		}
		grown := f.grown
		f.mu.Unlock()
		select {
		case <-grown:
		case <-ctx.Done():
		}
		f.mu.Lock()
	}
	return 0, ctx.Err()
}

func reading(version uint64, roots ...string) sdk.Rights {
	rights := sdk.Rights{Version: version, Subtrees: []sdk.SubtreePerm{{Path: "/"}}}
	for _, root := range roots {
		rights.Subtrees = append(rights.Subtrees, sdk.SubtreePerm{Path: root, Perms: sdk.PermRead})
	}
	return rights
}

// KnownRights never learns of a change.
func (*member) KnownRights() (sdk.Rights, <-chan struct{}) { return reading(1, "/red"), nil }

func (m *member) CurrentRights(context.Context) (sdk.Rights, error) {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.rights, nil
}

func (m *member) Version() (uint64, int, error) {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.version, len(m.subjects), nil
}

func (m *member) List() (map[string][]string, error) {
	m.mu.Lock()
	defer m.mu.Unlock()
	return map[string][]string{"ann": m.subjects}, nil
}

// reader returns a reader of a subtree, to which the core shows the paths of some patterns.
func (m *member) reader(root string, patterns ...string) Reader {
	return Reader{Roots: []string{root}, Open: func(ctx context.Context, after int64) (sdk.Feed, error) {
		return m.Follow(ctx, sdk.Following{From: after, Paths: patterns})
	}}
}

// read reads a feed until the test ends. The reader stalls at each change, until expect takes it.
func (m *member) read(f sdk.Feed, err error) (expect func(...string)) {
	if err != nil {
		m.t.Fatal(err)
	}
	ctx, events := m.t.Context(), make(chan string)
	tell := func(event string) {
		select {
		case events <- event:
		case <-ctx.Done():
		}
	}
	go func() {
		defer f.Close()
		for txns := make([]sdk.Transaction, 1); ; {
			if _, err := f.Next(ctx, txns); err != nil {
				tell(fmt.Sprint("gap: ", errors.Is(err, sdk.ErrCompacted)))
				return
			}
			for _, c := range txns[0].Changes {
				tell(fmt.Sprint(txns[0].Zxid, c.Path))
			}
		}
	}()
	return func(want ...string) {
		m.t.Helper()
		var got []string
		for more := true; more; {
			select {
			case event := <-events:
				got = append(got, event)
			case <-time.After(time.Millisecond):
				more = false
			}
		}
		if !slices.Equal(got, want) {
			m.t.Fatalf("the reader gets %q, want %q", got, want)
		}
	}
}

func (m *member) follow(r Reader) (expect func(...string)) {
	return m.read(m.hub.Follow(m.t.Context(), r))
}

func TestReadersSleepThroughTheChangesOfOthers(t *testing.T) {
	withMember(t, func(m *member) {
		red := m.follow(m.reader("/red", "/red/**"))
		m.write(1, "/other")
		m.write(1, "/b**e/early")
		m.write(2, "/reddish")
		blue := m.follow(m.reader("/b**e", "/b*e/**")) // the hub has passed its change, and its root is no valid pattern
		blue("2/b**e/early")
		m.write(96, "/other")
		m.hasFeeds(1)

		m.write(2, "/red/deep/node") // red stalls at the first
		m.write(1, "/b**e")
		blue("103/b**e")
		red("101/red/deep/node", "102/red/deep/node")
		m.write(7, "/other")
		m.hasFeeds(1)

		m.change(func() { m.floor = 110 }) // no feed has missed a change
		m.write(1, "/red")
		red("111/red")
		m.change(func() { m.paths, m.floor = append(m.paths, "/b**e/lost"), 112 })
		blue("gap: true")
	})
}

func TestHubReadsOnlyWhatSleepersWant(t *testing.T) {
	withMember(t, func(m *member) {
		m.follow(m.reader("/red", "/red/**"))
		m.follow(m.reader("/blue", "/blue/**"))
		if sent := m.write(10, "/other"); sent != 0 {
			m.t.Errorf("the core sends %d changes that no feed wants", sent)
		}
		m.write(maxUnwanted+1, "/red") // its reader wakes and stalls
		if sent := m.write(10, "/red"); sent != 0 {
			m.t.Errorf("the hub gets %d changes of a reader that is awake", sent)
		}
	})
}

func TestSleeperReportsItsProgress(t *testing.T) {
	withMember(t, func(m *member) {
		r := m.reader("/red", "/red/**")
		r.Last, r.Progress = 2, time.Minute
		f, err := m.hub.Follow(m.t.Context(), r)
		if err != nil {
			m.t.Fatal(err)
		}
		defer f.Close()
		marks := func(timeout, after time.Duration, zxid int64) {
			m.t.Helper()
			ctx, cancel := context.WithTimeout(m.t.Context(), timeout)
			defer cancel()
			began, txns := time.Now(), make([]sdk.Transaction, 1)
			_, err := f.Next(ctx, txns)
			if err != nil || txns[0].Zxid != zxid || time.Since(began) != after {
				m.t.Errorf("the mark %d (%v) after %v, want %d after %v", txns[0].Zxid, err, time.Since(began), zxid, after)
			}
		}
		m.write(10, "/other")
		marks(time.Hour, 0, 1)
		marks(time.Hour, 0, 2)
		marks(time.Hour, time.Minute, 10)
		m.write(10, "/other")
		marks(time.Second, time.Second, 20)
	})
}

// The hub passes a change before the login has learned that it may read it.
func TestSleeperMissesNothingOfANewRight(t *testing.T) {
	withMember(t, func(m *member) {
		m.rights = reading(1, "/red")
		r := m.reader("/", "/red/**", "/blue/**")
		r.Login = m
		ann := m.follow(r)
		m.write(1, "/other")
		m.write(1, "/blue/before")
		time.Sleep(2 * confirmInterval)
		ann()
		m.change(func() { m.rights = reading(2, "/blue", "/red") })
		m.write(1, "/blue/after")
		m.write(1, "/red")
		ann("3/blue/after", "4/red")
	})
}

func TestFeedFollowsTheSubscriptions(t *testing.T) {
	withMember(t, func(m *member) {
		s := NewSubscribers(m.hub, m, message.Format{Prefix: "grove"})
		ann := m.read(s.Follow(m.t.Context(), "ann", m.reader("/", "/red/**")))
		step := func(subjects ...string) {
			m.change(func() { m.subjects, m.version = subjects, m.version+1 })
			time.Sleep(awakeRefresh)
			m.write(9, "/other")
			m.write(1, "/red/a")
		}
		step()
		ann()
		step("grove.*.red.>")
		ann("20/red/a")
		step("grove.*.blue.>", "grove.gap")
		ann()
		step("grove.skipped")
		ann("40/red/a")
		step("grove.changed.%long.*")
		ann("50/red/a")
		step(slices.Repeat([]string{"grove.gap"}, maxListed+1)...)
		ann("60/red/a")
		step()
		ann()
	})
}

func TestReaderOfTheRootSleepsThroughOtherSpaces(t *testing.T) {
	withMember(t, func(m *member) {
		r := m.reader("/", "/open/**")
		r.Except = []string{"/blue"}
		expect := m.read(m.hub.Follow(m.t.Context(), r))
		if sent := m.write(10, "/blue/lock"); sent != 9 { // the first one puts it to sleep
			m.t.Errorf("the hub has read %d changes in its place, want 9", sent)
		}
		m.write(1, "/open/a")
		expect("11/open/a")
	})
}
