package homes

import (
	"fmt"

	"github.com/nats-io/nats.go/jetstream"

	"github.com/grove-coordination/grove/adapters/nats/internal/spaces"
	"github.com/grove-coordination/grove/sdk"
)

// scope says what a stream may hold, apart from ACLs.
type scope struct {
	rights sdk.Rights
	roots  []string // all readable nodes lie below these
}

func newScope(rights sdk.Rights) scope { return scope{rights, spaces.Readable(rights)} }

// changesAfter reports whether a stream needs a snapshot for what the record says after a zxid, and returns the subtrees
// whose earlier values it must lose before.
func (s scope) changesAfter(zxid int64, record sdk.Streams, id int64) (snapshot bool, forfeited []string) {
	for _, stream := range record.List {
		snapshot = snapshot || stream.ID == id && stream.Widened > zxid
		if stream.ID == id && stream.Demoted > zxid {
			forfeited = append(forfeited, "/")
		}
	}
	for _, space := range record.Former {
		if space.Zxid > zxid && spaces.ReadsBelow(s.rights, space.Path) {
			forfeited = append(forfeited, space.Path)
		}
	}
	return snapshot || len(forfeited) > 0, forfeited
}

// metadataFitted is the key in a stream's metadata for its fitting.
const metadataFitted = "grove.fitted"

// fitting says to which scope a feeder has last fitted the messages of a stream.
type fitting struct {
	zxid   int64  // of the record
	rights uint64 // their version
}

func fittingOf(stream jetstream.Stream) (f fitting) {
	_, _ = fmt.Sscan(stream.CachedInfo().Config.Metadata[metadataFitted], &f.zxid, &f.rights) // a new stream has none
	return f
}

func (f fitting) String() string { return fmt.Sprint(f.zxid, f.rights) }
