package consumers

import (
	"fmt"
	"log/slog"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/grove-coordination/grove/sdk"
)

func TestAdmittedConsumersCountWhileNATSCreatesThemSlowly(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		q := NewQuota("GROVE")
		first := func(n int) map[string]bool {
			names := map[string]bool{}
			for i := range n {
				names[fmt.Sprint(i)] = true
			}
			return names
		}
		for name := range first(openConsumers) {
			_, err := q.decide("ann", name, nil)
			if err != nil {
				t.Fatal(err)
			}
		}
		for n := 100; n <= openConsumers; n += 100 {
			time.Sleep(createTime)
			final, err := q.decide("ann", "more", first(n))
			if err == nil || final != (n == openConsumers) {
				t.Fatalf("with %d created, the answer is %v; final: %v", n, err, final)
			}
		}
		q.keepOnly(first(1)) // a monitor has read this long ago
		_, err := q.decide("ann", "more", nil)
		if err == nil {
			t.Error("an old list or a failed one lifts the limit")
		}
	})
}

func TestLogNamesTheOwnerOfAFullStreamOnce(t *testing.T) {
	var text strings.Builder
	log, warned := slog.New(slog.NewTextHandler(&text, nil)), false
	for _, step := range []struct{ consumers, lines int }{{255, 0}, {256, 1}, {256, 1}, {200, 1}, {256, 2}} {
		warned = holdings{total: step.consumers, limit: 256}.warnIfFull(log, Stream{Stream: sdk.Stream{ID: 7, Account: "ann"}}, warned)
		if strings.Count(text.String(), "user=ann stream=7 limit=256") != step.lines {
			t.Fatalf("at %+v the log is %q", step, text.String())
		}
	}
}
