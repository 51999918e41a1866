package plugin

import (
	"log/slog"
	"math"
	"strings"
	"testing"
)

// The server's log has every digit of a plugin's numbers, as text and as JSON.
func TestLargeNumbersAreLoggedExactly(t *testing.T) {
	var text, asJSON strings.Builder
	host := slog.New(slog.NewMultiHandler(slog.NewTextHandler(&text, nil), slog.NewJSONHandler(&asJSON, nil)))
	slog.New(newHostHandler(&lineLog{log: host})).Info("gap", "zxid", int64(1841418163458009), "session", int64(math.MinInt64+1),
		"sequence", uint64(math.MaxUint64), "share", 0.25, "list", []int64{1<<53 + 1}, slog.Group("to", "zxid", 30_000_000))
	for got, wants := range map[string][]string{
		text.String(): {
			"zxid=1841418163458009", "session=-9223372036854775807", "sequence=18446744073709551615", "share=0.25", "[9007199254740993]", "zxid:30000000",
		},
		asJSON.String(): {`"zxid":1841418163458009`, `"sequence":18446744073709551615`, `"share":0.25`, `[9007199254740993]`},
	} {
		for _, want := range wants {
			if !strings.Contains(got, want) {
				t.Errorf("%s is missing in %s", want, got)
			}
		}
	}
	if _, _, _, ok := parseRecord([]byte(`{"@message":"a"} and more`)); ok {
		t.Error("a line with text after its JSON counts as a record")
	}
}
