package rights

import (
	"strings"
	"testing"

	"github.com/nats-io/nats.go/jetstream"

	"github.com/grove-coordination/grove/adapters/nats/internal/publisher"
	"github.com/grove-coordination/grove/sdk"
)

func widen(config jetstream.StreamConfig, to Record) jetstream.StreamConfig {
	return to.storeIn(config, storedCoverage(config), true)
}

func TestGainOfASpaceBesidePublicNodes(t *testing.T) {
	subtrees := []sdk.SubtreePerm{{Path: "/", Perms: sdk.PermAll}, {Path: "/teams/blue"}, {Path: "/teams/red"}}
	before := OfToken(nil, sdk.Rights{Subtrees: subtrees}).storeIn(jetstream.StreamConfig{}, nil, false)
	config := widen(before, OfToken(nil, sdk.Rights{Subtrees: subtrees[:2]}))
	gain := GainOf(config)
	for path, want := range map[string][2]bool{
		"/": {false, true}, "/teams": {false, true}, "/teams/red/a": {true, true}, "/teams/blue": {}, "/teams/reds": {}, "/open": {},
	} {
		if got := [2]bool{gain.Includes(path), gain.Overlaps(path)}; got != want {
			t.Errorf("%s is included and overlapped: %v, want %v", path, got, want)
		}
	}
	if text := config.Metadata[metadataCoverage]; strings.Contains(text, "blue") {
		t.Errorf("the metadata names the space of another team: %s", text)
	}
}

func TestOtherCausesOfAGapNeedAWholeSnapshot(t *testing.T) {
	narrow, wide := token("/red").storeIn(jetstream.StreamConfig{}, nil, false), token("/blue", "/red")
	admin, binary, large := wide, wide, token(strings.Repeat("/a", maxCoverageBytes/8))
	admin.Paths.Admin = true
	binary.Paths.Keys = []sdk.KeyPerm{{Root: "/etcd", Span: sdk.KeySpan{Start: "\xff"}, Perms: sdk.PermRead}}
	for name, config := range map[string]jetstream.StreamConfig{
		"an earlier mark":                 widen(publisher.OweSnapshot(narrow), wide),
		"a later mark":                    publisher.OweSnapshot(widen(narrow, wide)),
		"a version of an earlier release": widen(token().Version.storeIn(narrow), wide),
		"the role admin":                  widen(narrow, admin),
		"binary keys":                     widen(narrow, binary),
		"too many names":                  widen(narrow, large),
	} {
		if publisher.Mark(config) == "" || GainOf(config) != nil {
			t.Errorf("%s: the stream gets no whole snapshot", name)
		}
	}
}
