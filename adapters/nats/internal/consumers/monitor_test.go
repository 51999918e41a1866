package consumers

import (
	"context"
	"errors"
	"fmt"
	"testing"
	"testing/synctest"
	"time"

	"github.com/nats-io/nats.go/jetstream"
)

// The stream gets ten messages before each check, and keeps 10,000.
func TestStatesOfAConsumer(t *testing.T) {
	type info = jetstream.ConsumerInfo
	behind := func(messages uint64) func(uint64) info {
		return func(last uint64) info {
			return info{NumPending: messages, NumWaiting: 1, Delivered: jetstream.SequenceInfo{Stream: last - min(last, messages)}}
		}
	}
	stopped := func(last uint64) info { return info{NumPending: last} }
	idle := func(uint64) info { return info{} }
	for name, c := range map[string]struct {
		at    func(last uint64) info
		after time.Duration
		want  string
	}{
		"always a minute behind":      {behind(20), 10 * time.Hour, ""},
		"always three minutes behind": {behind(60), 10 * time.Hour, lagging},
		"at 79 % of the stream":       {behind(7900), 10 * time.Hour, lagging},
		"at 81 % of the stream":       {behind(8100), 10 * time.Hour, nearLimit},
		"just stopped":                {stopped, 90 * time.Second, ""},
		"stopped":                     {stopped, 59 * time.Minute, lagging},
		"stopped for an hour":         {stopped, time.Hour, abandoned},
		"nothing to read":             {idle, 23 * time.Hour, ""},
		"no client for a day":         {idle, 24 * time.Hour, abandoned},
		"its client waits for a day":  {behind(0), 25 * time.Hour, ""},
		"paused":                      {func(last uint64) info { return info{NumPending: last, Paused: true} }, 2 * time.Hour, ""},
		"never acknowledges": {func(last uint64) info {
			return info{NumAckPending: 1, PushBound: true, Delivered: jetstream.SequenceInfo{Stream: last}}
		}, 2 * time.Hour, lagging},
		"its filter has just matched": {func(last uint64) info { return info{NumPending: last / 12_000} }, 10 * time.Hour, ""},
		"created again": {func(last uint64) info {
			return info{NumPending: last, Created: time.Time{}.Add(time.Duration(last / 1200))}
		}, time.Hour, ""},
	} {
		var h history
		began, stream := time.Now(), &jetstream.StreamInfo{Config: jetstream.StreamConfig{MaxBytes: 10_000}}
		for passed := time.Duration(0); passed <= c.after; passed += checkInterval {
			last := stream.State.LastSeq + 10
			kept := min(last, 10_000)
			stream.State = jetstream.StreamState{FirstSeq: last - kept + 1, LastSeq: last, Msgs: kept, Bytes: kept}
			h = h.next(began.Add(passed), stream, 0, []*info{new(c.at(last))})
		}
		if got := h.consumers[""].state; got != c.want || len(h.ends) > 5 {
			t.Errorf("%s: got %q with %d ends, want %q", name, got, len(h.ends), c.want)
		}
	}
}

// The consumers answer 4 s after NATS has started.
func TestMetricsAppearSoonAfterNATSStarts(t *testing.T) {
	for _, delay := range []time.Duration{0, 10 * time.Minute} {
		synctest.Test(t, func(t *testing.T) {
			var m Monitor
			ready, lateChecks := time.Now().Add(delay), 0
			ctx, cancel := context.WithDeadline(t.Context(), ready.Add(time.Hour))
			defer cancel()
			time.AfterFunc(delay+7*time.Second, func() {
				if len(m.Metrics()) == 0 {
					t.Errorf("NATS started after %v: no metrics 7 s later", delay)
				}
			})
			m.Run(ctx, &Inspector{Streams: func(context.Context) ([]Stream, error) {
				switch age := time.Since(ready); {
				case age < 0:
					return nil, errors.New("not ready")
				case age < 4*time.Second:
					return []Stream{{JetStream: answering{}}}, nil
				case age > 50*time.Minute:
					lateChecks++
				}
				return []Stream{{JetStream: answering{answers: nameLister{"a", "b"}}}}, nil
			}})
			if lateChecks != 20 {
				t.Errorf("%d checks in the last 10 minutes, want 20", lateChecks)
			}
		})
	}
}

func TestMetricsNameTheWorstAccountsAndCountAll(t *testing.T) {
	all := totals{}
	for i := range 1000 {
		all.add(fmt.Sprint("team", i), totalOf("", 0))
	}
	all.add("zoe", totalOf(abandoned, 7))
	counts := map[string]float64{}
	for _, m := range all.metrics() {
		if m.Name == "nats_consumers" {
			counts[m.Labels["account"]] = m.Value
		}
	}
	if len(counts) != 51 || counts["zoe"] != 1 || counts[labelOthers] != 951 {
		t.Errorf("got %v", counts)
	}
}

func TestOwnerIsFoundOnceItsAccountIsKnown(t *testing.T) {
	var o owners
	declared := map[string]declaration{"worker": {Account: digest("worker", "ben")}}
	o.resolve(t.Context(), declared)
	for _, step := range [][2]string{{"ann", ""}, {"ben", "ben"}, {"cat", "ben"}} {
		o.setAccounts([]string{step[0]})
		o.resolve(t.Context(), declared)
		if got := o.find(declared["worker"]); got != step[1] {
			t.Errorf("with the account %s: got %q", step[0], got)
		}
	}
}
