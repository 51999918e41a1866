package message

import (
	"strings"
	"testing"
)

func TestGapSubjectMatchesTheFilter(t *testing.T) {
	for filter, want := range map[string]string{
		"my.grove.*.app.>": "my.grove.gap.app.%gap", "my.grove.*.app.config": "my.grove.gap.app.config",
		"*.*.*.*.config": "my.grove.gap.%gap.config", "my.grove.*.>": "my.grove.gap.%gap",
		"": "", "my.grove.>": "", "my.grove.*": "", "my.grove.deleted.>": "", "other.grove.*.app": "",
		"my.grove.*.a%2Eb": "my.grove.gap.a%2Eb", "my.grove.*.a b": "", "my.grove.*.é": "", "my.grove.*..a": "",
		"my.grove.*." + strings.Repeat("x", MaxSubject): "",
	} {
		if got, ok := GapSubject("my.grove", filter); ok != (want != "") || ok && got != want {
			t.Errorf("%.40q: %.40q %v, want %q", filter, got, ok, want)
		}
	}
}

func TestPublisherRepeatsASnapshotThatEndsInItsDeletions(t *testing.T) {
	msg := Format{Prefix: "grove", MaxPayload: 1 << 20}.GoneNode(7, "/a b").NATS()
	at, err := PositionOf(msg.Header)
	if path, ok := PathOf(msg.Header); err != nil || !at.InSnapshot || at.Zxid != 7 || !ok || path != "/a b" {
		t.Errorf("position %+v %v, path %q", at, err, path)
	}
}
