package snapshot

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"time"
	"unicode/utf8"

	"github.com/grove-coordination/grove/adapters/internal/jsonsize"
	"github.com/grove-coordination/grove/adapters/nats/internal/message"
	"github.com/grove-coordination/grove/adapters/nats/internal/replies"
	"github.com/grove-coordination/grove/sdk"
)

const (
	pageBytes = 512 << 10 // a page is larger only if it has one node
	pageNodes = 50_000    // how many nodes are examined for a page, shown or not
	nodeBatch = 16        // how many nodes are read at once; each may have a megabyte
)

// page is the body of a reply.
type page struct {
	Zxid     int64             `json:"zxid"`
	Stream   string            `json:"stream,omitempty"`   // empty without JetStream
	Sequence uint64            `json:"sequence,omitempty"` // where to start in the stream
	Follow   *follow           `json:"follow,omitempty"`   // continues without JetStream
	Subjects []string          `json:"subjects"`           // the filters for the subtree
	Nodes    []json.RawMessage `json:"nodes"`
	Next     string            `json:"next,omitempty"` // the subject of the next page; empty on the last page
}

// follow is the request to follow that continues a snapshot.
type follow struct {
	After  int64  `json:"after,string"`
	Path   string `json:"path"`
	Rights string `json:"rights"`
}

// OfLogin is a snapshot that shows what one login, or the publisher, may read. Its client continues with requests to follow.
type OfLogin interface {
	// Rights returns a digest of the rights with which the snapshot is read.
	Rights() string
}

// node is an element of page.Nodes. Its keys are those of a message with a JSON body.
type node struct {
	Path      string         `json:"path"`
	Version   int32          `json:"version"`
	Owner     string         `json:"owner,omitempty"`
	Data      *jsonsize.Text `json:"data,omitempty"`
	Base64    []byte         `json:"data_base64,omitempty"`
	Truncated bool           `json:"data_truncated,omitempty"`
	Withheld  bool           `json:"data_withheld,omitempty"`
}

// reader divides an open snapshot into pages.
type reader struct {
	source     sdk.Snapshot
	head       page // what all pages have in common
	includes   func(path string) bool
	visibility message.Visibility
	client     string    // see queue.ClientOf
	expires    time.Time // when the server closes the snapshot, unless the client asks for a page

	unsent []sdk.Change // read from the source, and not yet on a page
	ended  bool         // the source has no more nodes
}

// done reports whether the last page was read.
func (r *reader) done() bool { return r.ended && len(r.unsent) == 0 }

// nextPage returns the next page, whose nodes have at most limit bytes.
func (r *reader) nextPage(ctx context.Context, memory *replies.Reply, limit int) (page, error) {
	p, size := r.head, 0
	p.Nodes = []json.RawMessage{}
	for range pageNodes {
		if err := r.fill(ctx); err != nil || r.done() {
			return p, err
		}
		if c := &r.unsent[0]; r.includes(c.Path) {
			n := r.nodeOf(c)
			err := memory.Reserve(ctx, replies.Copies*(size+jsonsize.Of(n)))
			if err != nil && len(p.Nodes) > 0 { // a short page keeps the snapshot open
				break
			}
			if err != nil {
				return p, err
			}
			text, err := encode(n, c, limit)
			if err != nil {
				return p, err
			}
			if size += len(text) + len(","); size > min(pageBytes, limit) && len(p.Nodes) > 0 {
				break
			}
			p.Nodes = append(p.Nodes, text)
		}
		r.unsent = r.unsent[1:]
	}
	return p, nil
}

// fill reads from the source until there is an unsent node, or the source has ended.
func (r *reader) fill(ctx context.Context) error {
	for len(r.unsent) == 0 && !r.ended {
		batch := make([]sdk.Change, nodeBatch)
		n, err := r.source.Next(ctx, batch)
		if r.unsent, r.ended = batch[:n], errors.Is(err, io.EOF); err != nil && !r.ended {
			return err
		}
	}
	return nil
}

// nodeOf returns what the client may see of a node.
func (r *reader) nodeOf(c *sdk.Change) node {
	n := node{Path: c.Path, Version: c.Version, Owner: message.SessionID(c.Owner), Withheld: !r.visibility.Shows(!c.Private)}
	switch {
	case n.Withheld || c.Data == nil:
	case utf8.Valid(c.Data):
		n.Data = new(jsonsize.Text(c.Data))
	default:
		n.Base64 = c.Data
	}
	return n
}

// encode returns the node of a change as JSON of at most limit bytes. It truncates data that do not fit.
func encode(n node, c *sdk.Change, limit int) ([]byte, error) {
	text := mustMarshal(n)
	if len(text) > limit && !n.Withheld { // base64 may be shorter than escaped text
		n.Data, n.Base64, n.Truncated = nil, nil, true
		fits := max(limit-len(mustMarshal(n))-len(`,"data_base64":""`), 0) / 4 * 3
		n.Base64, n.Truncated = c.Data[:min(fits, len(c.Data))], fits < len(c.Data)
		text = mustMarshal(n)
	}
	if len(text) > limit {
		return nil, fmt.Errorf("a path of %d bytes does not fit into a reply: raise max_payload of the NATS server", len(c.Path))
	}
	return text, nil
}

func mustMarshal(v any) []byte {
	body, err := json.Marshal(v)
	if err != nil {
		panic(fmt.Sprintf("nats: cannot write a snapshot as JSON: %v", err))
	}
	return body
}
