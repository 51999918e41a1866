package rights

import (
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/nats-io/nats.go/jetstream"

	"github.com/grove-coordination/grove/adapters/nats/internal/publisher"
	"github.com/grove-coordination/grove/sdk"
)

const (
	metadataCoverage = "grove.coverage"
	maxCoverageBytes = 32 << 10 // NATS allows 128 KiB for all metadata
)

// coverage says for which nodes a stream lacks no change. A stream without it gets a whole snapshot after each gap.
type coverage struct {
	Version string `json:"version"` // the coverage is invalid if the stream has another Version
	Basis   string `json:"basis"`   // what decides, apart from paths, which changes the stream may read
	Now     scope  `json:"now"`

	// While the stream has this mark, its readers lack only the nodes that one of the former scopes excludes.
	Mark    string  `json:"mark,omitempty"`
	Former  []scope `json:"former,omitempty"`
	Removal bool    `json:"removal,omitempty"` // only the removal of spaces has added those nodes

	nextIsRemoval bool // the same for the gain that storeIn is about to add
}

func (r Record) coverage() coverage {
	return coverage{Version: fmt.Sprint(r.Version), Basis: fmt.Sprint(r.reader(), r.Paths.SpaceRemoved), Now: r.scope()}
}

// reader returns the start of coverage.Basis, which says who reads.
func (r Record) reader() string { return fmt.Sprintf("%s %t ", r.Owner, r.Paths.Admin) }

// afterForfeit returns what remains of a coverage when some subtrees lose their earlier changes. If the stream could read
// nothing of them, as with the space of another team, it only gains their nodes. C may be nil.
func (c *coverage) afterForfeit(roots []string, now Record) *coverage {
	if c == nil || len(roots) == 0 {
		return c
	}
	wasRead := func(root string) bool { return c.Now.exceedsBelow(scope{}, root) }
	if slices.ContainsFunc(roots, wasRead) || !strings.HasPrefix(c.Basis, now.reader()) {
		return nil
	}
	next := *c
	next.Basis = now.coverage().Basis
	opened := scope{Subtrees: maps.Clone(c.Now.Subtrees), Keys: c.Now.Keys} // what the removal alone makes readable
	for _, root := range roots {
		parent, _ := sdk.SplitPath(hashPath(root))
		opened.Subtrees[hashPath(root)] = c.Now.includesHashed(parent)
	}
	next.nextIsRemoval = !now.scope().exceedsBelow(opened, "/")
	return &next
}

// storedCoverage returns the coverage of a stream, or nil.
func storedCoverage(config jetstream.StreamConfig) *coverage {
	var c coverage
	err := json.Unmarshal([]byte(config.Metadata[metadataCoverage]), &c)
	if err != nil || c.Now.Subtrees == nil || c.Version != fmt.Sprint(Stored(config)) {
		return nil
	}
	return &c
}

// encode returns "" for the shared stream, for a coverage that is too large, and for binary keys, which JSON would alter.
func (c coverage) encode() string {
	var decoded coverage
	text, err := json.Marshal(c)
	if err != nil || len(c.Now.Subtrees) == 0 || len(text) > maxCoverageBytes ||
		json.Unmarshal(text, &decoded) != nil || !slices.Equal(decoded.Now.Keys, c.Now.Keys) {
		return ""
	}
	return string(text)
}

// storeIn returns a configuration with the record's version and coverage, and with a new mark if gap is true. Before is
// the stream's coverage so far. If it is nil, the mark asks for a whole snapshot.
func (r Record) storeIn(config jetstream.StreamConfig, before *coverage, gap bool) jetstream.StreamConfig {
	next, pending := r.coverage(), publisher.Mark(config)
	partial := before != nil && before.Version == fmt.Sprint(Stored(config)) && before.Basis == next.Basis &&
		(pending == "" || pending == before.Mark)
	config = r.Version.storeIn(config)
	if gap {
		config = publisher.OweSnapshot(config)
	}
	if partial {
		next.Mark = publisher.Mark(config)
		next.Removal = next.Mark != "" && (pending == "" || before.Removal) && (!gap || before.nextIsRemoval)
		if pending != "" {
			next.Former = slices.Clone(before.Former)
		}
		if gap {
			next.Former = append(next.Former, before.Now)
		}
	}
	delete(config.Metadata, metadataCoverage)
	if text := next.encode(); text != "" {
		config.Metadata[metadataCoverage] = text
	}
	return config
}

// StoreInNew returns the configuration for a new stream that is filled with the record's rights.
func (r Record) StoreInNew(config jetstream.StreamConfig) jetstream.StreamConfig {
	return r.storeIn(config, nil, false)
}

// GainOf implements publisher.Config.GainOf.
func GainOf(config jetstream.StreamConfig) publisher.Gain {
	c := storedCoverage(config)
	if c == nil || c.Mark == "" || c.Mark != publisher.Mark(config) {
		return nil
	}
	return c
}

// Includes implements publisher.Gain.
func (c coverage) Includes(path string) bool {
	return slices.ContainsFunc(c.Former, func(s scope) bool { return !s.includes(path) }) && c.Now.includes(path)
}

// Overlaps implements publisher.Gain.
func (c coverage) Overlaps(root string) bool {
	return slices.ContainsFunc(c.Former, func(s scope) bool { return c.Now.exceedsBelow(s, root) })
}

// OnlyRemovedSpaces implements publisher.Gain.
func (c coverage) OnlyRemovedSpaces() bool { return c.Removal }
