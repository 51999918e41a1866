package publisher

import (
	"cmp"
	"context"
	"crypto/sha256"
	"encoding/base64"
	"encoding/json"
	"maps"
	"slices"
	"time"

	"github.com/nats-io/nats.go/jetstream"

	"github.com/grove-coordination/grove/adapters/nats/internal/jsapi"
)

const (
	metadataPlaces = "grove.places" // the key for places in a stream's metadata
	savesPerStream = 8              // the publisher saves them so often while the stream replaces its messages
	maxPlaces      = 1000           // as many consumers as an embedded stream can have
)

// places tells the next publisher which message each consumer needed. A consumer's own answer cannot show whether NATS has
// moved it past a dropped message before. Older places are lower, so a late update that puts them back hides no loss.
type places struct {
	Stream time.Time         `json:"stream"` // when it was created; another stream has other sequence numbers
	At     time.Time         `json:"at"`
	Needs  map[string]uint64 `json:"needs"` // by placeKey: the consumer needs no message before this one
}

// placeKey returns a short hash of a consumer's name, so that all places fit into the 128 KiB of a stream's metadata.
func placeKey(consumer string) string {
	sum := sha256.Sum256([]byte(consumer))
	return base64.RawURLEncoding.EncodeToString(sum[:12])
}

// savedPlaces returns the places in a stream's metadata, or none.
func savedPlaces(info *jetstream.StreamInfo) (p places) {
	err := json.Unmarshal([]byte(info.Config.Metadata[metadataPlaces]), &p)
	if err != nil || !p.Stream.Equal(info.Created) {
		return places{}
	}
	return p
}

// of returns the first message that a consumer may need, or 0 if that is unknown.
func (p places) of(consumer *jetstream.ConsumerInfo) uint64 {
	if consumer.Created.After(p.At) { // it only has the name of an earlier one
		return 0
	}
	return p.Needs[placeKey(consumer.Name)]
}

// savePlaces writes the readings into the metadata of the stream, if that is due. After a failure the older places
// stay, which can cost the next publisher a needless gap.
// An external stream gets them only if its operator has added the key.
func (l *laggards) savePlaces(ctx context.Context, state jetstream.StreamState) {
	_, hasKey := l.target.Stream.CachedInfo().Config.Metadata[metadataPlaces]
	if l.target.Shared && !hasKey || l.unlisted != 0 || len(l.consumers) == 0 || state.LastSeq <= l.savedAt+state.Msgs/savesPerStream {
		return
	}
	l.savedAt = state.LastSeq
	ctx, cancel := context.WithTimeout(ctx, answerTimeout(l.target))
	defer cancel()
	_, _ = jsapi.ChangeStream(ctx, l.target.Conn, l.target.Stream.CachedInfo().Config.Name, func(info *jetstream.StreamInfo) error {
		text, err := json.Marshal(l.placesIn(info))
		info.Config.Metadata[metadataPlaces] = string(text)
		return err
	})
}

// placesIn returns the places of the consumers at their last readings.
func (l *laggards) placesIn(info *jetstream.StreamInfo) places {
	p, names := places{info.Created, info.TimeStamp, map[string]uint64{}}, slices.Sorted(maps.Keys(l.consumers))
	for _, name := range names[:min(len(names), maxPlaces)] {
		switch c := l.consumers[name]; {
		case c.behind:
			p.Needs[placeKey(name)] = 1
		case c.needs != 0:
			p.Needs[placeKey(name)] = c.needs
		default:
			p.Needs[placeKey(name)] = cmp.Or(l.inherited.Needs[placeKey(name)], c.since)
		}
	}
	return p
}
