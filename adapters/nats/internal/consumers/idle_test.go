package consumers

import (
	"fmt"
	"testing"
	"time"

	"github.com/nats-io/nats.go/jetstream"
)

func TestOnlyAbandonedConsumersWithoutWorkGiveWay(t *testing.T) {
	ann := []*jetstream.ConsumerInfo{{Name: "leftover"}, {Name: "unread", NumPending: 1}, {Name: "unacknowledged", NumAckPending: 1}}
	for i := range fewConsumers {
		ann = append(ann, &jetstream.ConsumerInfo{Name: fmt.Sprint("running", i), NumWaiting: 1})
	}
	all := append([]*jetstream.ConsumerInfo{{Name: "weekly"}}, ann...)
	held := holdings{total: len(all), limit: len(all), byOwner: map[string][]*jetstream.ConsumerInfo{"ann": ann, "ben": all[:1]}}
	now, stream := time.Now(), &jetstream.StreamInfo{}
	fresh := history{}.next(now, stream, 0, all)
	later := fresh.next(now.Add(maxUnusedEmpty), stream, 0, all)
	if idle := held.idle(later); len(idle) != 1 || idle[0].Name != "leftover" || len(held.idle(fresh)) > 0 {
		t.Errorf("%d give way at once, and %d after a day", len(held.idle(fresh)), len(idle))
	}
	held.limit++
	if len(held.idle(later)) > 0 {
		t.Error("a consumer gives way in a stream that has room")
	}
}

func TestStreamIsUnusedOnlyAfterALongTime(t *testing.T) {
	for name, c := range map[string]struct {
		checked
		want bool
	}{
		"never checked":     {},
		"just empty":        {checked{emptySince: time.Now()}, false},
		"empty for an hour": {checked{emptySince: time.Now().Add(-time.Hour)}, true},
		"all abandoned":     {checked{history: history{consumers: map[string]record{"a": {state: abandoned}}}}, true},
		"one in use":        {checked{history: history{consumers: map[string]record{"a": {state: abandoned}, "b": {}}}}, false},
	} {
		if c.unused() != c.want {
			t.Errorf("%s: got %v", name, !c.want)
		}
	}
}
