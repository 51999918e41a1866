package health

import (
	"context"
	"errors"
	"log/slog"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/nats-io/nats.go/jetstream"

	"github.com/grove-coordination/grove/adapters/nats/internal/publisher"
)

// state is a stream with three copies, and its change log.
type state struct {
	last, local uint64 // sequence numbers at the leader and in this member's copy
	replica     jetstream.PeerInfo
	copies      int
	servers     []string
	waiting     int64
	err         error
}

// source shows a state, which step changes before each check.
type source struct {
	mu   sync.Mutex // guards step
	step func(*state)
	now  state
}

func (s *source) Stream(context.Context) (*jetstream.StreamInfo, publisher.End, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.step(&s.now)
	replica := s.now.replica
	replica.Name = "n3"
	return &jetstream.StreamInfo{
		Config: jetstream.StreamConfig{Replicas: s.now.copies}, State: jetstream.StreamState{LastSeq: s.now.last},
		Cluster: &jetstream.ClusterInfo{Leader: "n1", Replicas: []*jetstream.PeerInfo{{Name: "n2", Current: true}, &replica}},
	}, publisher.End{Sequence: s.now.last}, s.now.err
}

func (s *source) Waiting(context.Context, publisher.End) (publisher.Unpublished, error) {
	return publisher.Unpublished{Zxid: s.now.waiting}, nil
}

func (s *source) LocalCopy() (uint64, bool) { return s.now.local, true }

func (s *source) Servers(context.Context) []string { return s.now.servers }

// The monitor reports a fault when it has lasted for the timeout, and takes the report back when the fault is gone.
func TestMonitor(t *testing.T) {
	healthy := state{last: 5, local: 5, replica: jetstream.PeerInfo{Current: true}, copies: 3}
	for name, test := range map[string]struct {
		step func(*state)
		want string
	}{
		"idle": {func(*state) {}, ""},
		"busy, with copies that are always a little behind": {func(s *state) {
			s.last += 100
			s.local, s.waiting, s.replica = s.last-10, 7, jetstream.PeerInfo{Lag: 1 + s.last%3}
		}, ""},
		"a change waits":       {func(s *state) { s.waiting = 0x1f }, "lacks zxid 0x1f"},
		"no leader":            {func(s *state) { s.err = errors.New("no answer") }, "the stream cannot be read: no answer"},
		"a copy is offline":    {func(s *state) { s.replica.Offline = true }, "on n3 is offline"},
		"a copy stays behind":  {func(s *state) { s.replica = jetstream.PeerInfo{Lag: 2} }, "on n3 is behind"},
		"a copy is missing":    {func(s *state) { s.copies = 4 }, "only 3 of its 4 copies"},
		"the own copy is full": {func(s *state) { s.last = 9 }, "this member's copy of the stream lacks 4 messages"},
		"the leader lost some": {func(s *state) { s.local = 7 }, "leader lacks 2 messages"},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				var m Monitor
				s := &source{step: test.step, now: healthy}
				defer m.Start(t.Context(), Config{Source: s, Timeout: Timeout, Log: slog.New(slog.DiscardHandler)})()
				after := func(d time.Duration) string {
					time.Sleep(d)
					synctest.Wait()
					r := m.Report()
					if r.Stalled != nil {
						return r.Stalled.Error()
					}
					return r.Copies
				}
				if got := after(Timeout); got != "" {
					t.Errorf("before the timeout: %s", got)
				}
				if got := after(Timeout); !strings.Contains(got, test.want) || test.want == "" && got != "" {
					t.Errorf("got %q, want %q", got, test.want)
				}
				s.mu.Lock()
				s.step = func(s *state) { *s = healthy; s.last, s.local = 1e6, 1e6 }
				s.mu.Unlock()
				if got := after(Timeout / checksPerTimeout); got != "" {
					t.Errorf("after the repair: %s", got)
				}
			})
		})
	}
}

// The stream has copies on n1, n2 and n3. The monitor names the members that run NATS and stay without one.
func TestMonitorNamesMembersWithoutACopy(t *testing.T) {
	for name, test := range map[string]struct {
		servers string
		copies  int
		lasts   time.Duration
		want    string
	}{
		"two removed members return": {"n5 n1 n2 n3 n4", 3, 5 * time.Minute, "no copy on n4, n5: NATS takes a removed member back"},
		"a new member is slow":       {"n1 n2 n3 n4", 3, 50 * time.Second, ""},
		"other members run no NATS":  {"n1 n2 n3", 3, time.Hour, ""},
		"the server is external":     {"", 3, time.Hour, ""},
		"NATS keeps no more copies":  {"n1 n2 n3 n4 n5 n6", 5, time.Hour, ""},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				var m Monitor
				end := time.Now().Add(test.lasts)
				s := &source{now: state{replica: jetstream.PeerInfo{Current: true}, copies: test.copies}, step: func(s *state) {
					if s.servers = strings.Fields(test.servers); time.Now().After(end) {
						s.servers = nil
					}
				}}
				defer m.Start(t.Context(), Config{Source: s, Timeout: Timeout, Log: slog.New(slog.DiscardHandler)})()
				time.Sleep(test.lasts)
				synctest.Wait()
				if got := m.Report().Copies; !strings.Contains(got, test.want) || test.want == "" && strings.Contains(got, "no copy") {
					t.Errorf("got %q, want %q", got, test.want)
				}
				time.Sleep(Timeout)
				if got := m.Report().Copies; strings.Contains(got, "no copy") {
					t.Errorf("afterwards: %s", got)
				}
			})
		})
	}
}

// One member stays without a copy while another comes and goes. That does not delay the report of the first.
func TestEachMemberWithoutACopyHasItsOwnTime(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var c copies
		info := &jetstream.StreamInfo{Config: jetstream.StreamConfig{Replicas: 1}, Cluster: &jetstream.ClusterInfo{Leader: "n1"}}
		for _, servers := range []string{"n1 n2", "n1 n2 n3", "n1 n2", "n1 n2 n3"} {
			c.update(info, 0, false, strings.Fields(servers))
			time.Sleep(joinTime / 3)
		}
		if got := c.behind(Timeout); !strings.Contains(got, "no copy on n2:") {
			t.Errorf("got %q", got)
		}
	})
}
