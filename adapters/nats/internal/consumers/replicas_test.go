package consumers

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/nats-io/nats.go/jetstream"
)

// groupWith returns a Raft group that n1 leads, in which n2 is well, and which has the further replicas.
func groupWith(more ...*jetstream.PeerInfo) *jetstream.ClusterInfo {
	return &jetstream.ClusterInfo{Leader: "n1", Replicas: append(more, &jetstream.PeerInfo{Name: "n2", Current: true, Active: time.Second})}
}

func TestWhichServersLackReplicas(t *testing.T) {
	type peer = jetstream.PeerInfo
	whole := groupWith(&peer{Name: "n3", Current: true, Active: time.Second})
	for name, c := range map[string]struct {
		stream, consumer *jetstream.ClusterInfo
		fixed, want      int // the replicas that the consumer asks for, and that n3 lacks
	}{
		"all are current":               {whole, whole, 0, 0},
		"a little behind under load":    {groupWith(&peer{Name: "n3", Active: time.Millisecond, Lag: 40}), whole, 0, 0},
		"far behind":                    {groupWith(&peer{Name: "n3", Active: time.Millisecond, Lag: 50_000}), whole, 0, 1},
		"never heard after a lost disk": {whole, groupWith(&peer{Name: "n3"}), 0, 1},
		"left out of the consumer":      {whole, groupWith(), 0, 1},
		"left out of both":              {groupWith(), groupWith(), 0, 2},
		"the consumer wants two":        {whole, groupWith(), 2, 0},
	} {
		now := reading{
			stream:    &jetstream.StreamInfo{Cluster: c.stream, Config: jetstream.StreamConfig{Replicas: len(c.stream.Replicas) + 1}},
			consumers: []*jetstream.ConsumerInfo{{Cluster: c.consumer, Config: jetstream.ConsumerConfig{Durable: "a", Replicas: c.fixed}}},
		}
		got := lacksOf(now, []string{"n1", "n2", "n3"}, nil)
		if got["n3"].replicas != c.want || len(got) != min(c.want, 1) {
			t.Errorf("%s: got %v, want %d for n3", name, got, c.want)
		}
	}
}

// The monitor checks twice a minute, but must not need that long to see what a crash has done.
func TestMonitorSoonNamesWhatACrashHasSilenced(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var m Monitor
		var crashed atomic.Bool
		in := &Inspector{Monitor: &m, Servers: func(context.Context) []string {
			if crashed.Load() {
				return []string{"n1", "n2"}
			}
			return []string{"n1", "n2", "n3"}
		}, Streams: func(context.Context) ([]Stream, error) {
			js := answering{answers: nameLister{"a", "b"}, group: groupWith(&jetstream.PeerInfo{Name: "n3", Current: true})}
			if crashed.Load() {
				js = answering{answers: nameLister{"a"}, group: groupWith(&jetstream.PeerInfo{Name: "n3", Offline: true})}
			}
			return []Stream{{JetStream: js}}, nil
		}}
		go m.Run(t.Context(), in)
		check := func(after time.Duration, want string) {
			t.Helper()
			time.Sleep(after)
			var got []string
			for _, metric := range m.Metrics() {
				if metric.Name == "nats_consumers_silent" || metric.Name == "nats_missing_replicas" || metric.Labels["state"] == noAnswer && metric.Value > 0 {
					got = append(got, slices.Sorted(maps.Values(metric.Labels))...)
				}
			}
			if strings.Join(got, " ") != want {
				t.Fatalf("got %q, want %q", got, want)
			}
		}
		for range 3 { // at different times after a check
			check(10*time.Minute+7*time.Second, "")
			crashed.Store(true)
			check(3*time.Second, "(shared) no_answer (shared) b")
			check(15*time.Second, "(shared) no_answer (shared) b n3")
			if got := (&Manager{Inspector: in}).List(t.Context(), Viewer{All: true}, nil); fmt.Sprint(got.MissingReplicas) != "map[n3:1]" {
				t.Errorf("the list has %+v", got)
			}
			crashed.Store(false)
			check(3*time.Second, "")
		}
	})
}
