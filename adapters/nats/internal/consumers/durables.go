package consumers

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/nats-io/nats.go/jetstream"

	"github.com/grove-coordination/grove/adapters/nats/internal/jsapi"
	"github.com/grove-coordination/grove/adapters/nats/internal/treeclient"
	"github.com/grove-coordination/grove/sdk"
)

// The bytes of settings in the record of one stream.
const (
	maxSharedRecord  = 768 << 10
	maxAccountRecord = 192 << 10
)

// Durables keeps the settings of the embedded server's durable consumers in the tree, in one node for each stream. So a
// backup has the settings, and a stream that replaces another gets the same consumers. Many goroutines may use it at once.
type Durables struct {
	Prefix     string // of the subjects of changes
	Host       *treeclient.OwnHost
	Dir        string      // the parent of the nodes
	Standalone bool        // the embedded server is in no NATS cluster
	IsOpen     func() bool // reports whether NATS shows the consumers of the shared stream without a login
	Names      *Names
	Log        *slog.Logger
}

// savedStream is the content of a node.
type savedStream struct {
	FirstSeq  uint64                   `json:"first_seq"` // from the stream's configuration
	Saved     time.Time                `json:"saved"`
	Consumers map[string]savedConsumer `json:"consumers"`
}

type savedConsumer struct {
	Created time.Time       `json:"created"`
	Config  json.RawMessage `json:"config"` // as in JetStream's API
}

// isReplacedBy reports whether the saved consumers belong to an earlier stream. Only the time distinguishes streams that
// begin at 1.
func (s savedStream) isReplacedBy(info *jetstream.StreamInfo) bool {
	return len(s.Consumers) > 0 && (s.FirstSeq != info.Config.FirstSeq || s.FirstSeq <= 1 && info.Created.After(s.Saved))
}

// savedFormOf returns the settings of a consumer, without the metadata that depends on the version of nats-server.
func savedFormOf(c *jetstream.ConsumerInfo) savedConsumer {
	config := c.Config
	config.Metadata = maps.Clone(config.Metadata)
	maps.DeleteFunc(config.Metadata, func(key, _ string) bool { return strings.HasPrefix(key, "_nats.") })
	data, _ := json.Marshal(config) // it was decoded from JSON
	return savedConsumer{Created: c.Created, Config: data}
}

// dropLargest removes the largest consumers until the others fit a limit, and returns their names.
func dropLargest(all map[string]savedConsumer, limit int) (dropped []string) {
	const framing = 64 // the keys and the time
	bySize := func(a, b string) int { return cmp.Or(len(all[a].Config)-len(all[b].Config), cmp.Compare(a, b)) }
	for _, name := range slices.SortedFunc(maps.Keys(all), bySize) {
		key, _ := json.Marshal(name) // cannot fail
		limit -= len(key) + len(all[name].Config) + framing
		if limit < 0 {
			delete(all, name)
			dropped = append(dropped, name)
		}
	}
	return dropped
}

// pathOf returns the node of a stream. If each member has separate streams, each member has separate nodes.
func (d *Durables) pathOf(id int64, name string, status sdk.Status) string {
	parts := []string{name}
	if d.Standalone && len(status.Members) > 1 {
		parts = append(parts, status.NodeID)
	}
	return fmt.Sprintf("%s/%d-%s", d.Dir, id, digest(parts...))
}

func (d *Durables) read(ctx context.Context, path string) (node treeclient.Record, saved savedStream, err error) {
	ctx, cancel := context.WithTimeout(ctx, jsapi.RequestTimeout)
	defer cancel()
	node, err = d.Host.ReadRecord(ctx, path)
	if len(node.Data) > 0 && json.Unmarshal(node.Data, &saved) != nil {
		d.Log.Warn("the saved settings of NATS consumers are damaged, and are ignored", "path", path)
		saved = savedStream{}
	}
	return node, saved, err
}

// Saved reports whether the tree has consumers of the shared stream, and of the streams of accounts. A frontend without its
// identity has saved none.
func (d *Durables) Saved(ctx context.Context, name string, streams []sdk.Stream) (shared, ofAccounts bool, err error) {
	ctx, cancel := context.WithTimeout(ctx, jsapi.RequestTimeout)
	defer cancel()
	status, err := d.Host.Status(ctx)
	if err != nil {
		return false, false, err
	}
	paths := []string{d.pathOf(0, name, status)}
	for _, s := range streams {
		paths = append(paths, d.pathOf(s.ID, name, status))
	}
	nodes, err := d.Host.ReadRecords(ctx, paths)
	if errors.Is(err, sdk.CodeNoAuth) {
		return false, false, nil
	} else if err != nil {
		return false, false, err
	}
	hasConsumers := func(node treeclient.Record) bool {
		var saved savedStream
		return json.Unmarshal(node.Data, &saved) == nil && len(saved.Consumers) > 0
	}
	return hasConsumers(nodes[0]), slices.ContainsFunc(nodes[1:], hasConsumers), nil
}

// DeleteRemoved deletes the nodes of the account streams that were removed before a list was made.
func (d *Durables) DeleteRemoved(ctx context.Context, all sdk.Streams) {
	err := d.Host.DeleteRecords(ctx, d.Dir, func(name string) bool {
		number, _, _ := strings.Cut(name, "-")
		id, _ := strconv.ParseInt(number, 10, 64) // 0 for a name of another form
		return id > 0 && id <= all.Zxid && !slices.ContainsFunc(all.List, func(s sdk.Stream) bool { return s.ID == id })
	})
	if err != nil {
		d.Log.Debug("the saved consumers of a removed stream stay until the next stream is removed", "error", err)
	}
}
