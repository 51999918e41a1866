package zoocfg

import (
	"runtime"
	"strings"
	"testing"
)

func TestContinuedLinesAreCopiedOnce(t *testing.T) {
	text := "a=" + strings.Repeat("xxxx\\\n", 20_000) + "x\n"
	var before, after runtime.MemStats
	runtime.ReadMemStats(&before)
	entries, err := parseProperties("f", text)
	runtime.ReadMemStats(&after)
	if used := after.TotalAlloc - before.TotalAlloc; err != nil || len(entries[0].value) != 80_001 || used > 100*uint64(len(text)) {
		t.Errorf("%d bytes are allocated for a text of %d: %v", used, len(text), err)
	}
}
