package http

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"strings"
	"time"

	"github.com/grove-coordination/grove/sdk"
)

const (
	snapshotBatch = 256 // nodes that are taken from the host at a time
)

// snapshotNode is one node in a snapshot.
type snapshotNode struct {
	Path    string `json:"path"`
	Version int32  `json:"version"`
	shown
}

// getSnapshot answers with the nodes of a subtree that the caller may read, as they were at one zxid.
func (h watches) getSnapshot(c *call, path string) (any, error) {
	if strings.HasPrefix(path+"/", sdk.GroveRoot+"/") {
		return nil, bad("path: snapshots leave out the nodes below %s", sdk.GroveRoot)
	}
	_, proved, err := h.newest(c)
	if err != nil {
		return nil, err
	}
	ctx, leave := c.lasting()
	defer leave()
	snapshot, err := callAs(ctx, h.host, &c.proof, &proved, sdk.Snapshot.Close, func() (sdk.Snapshot, error) {
		return h.host.SnapshotAs(ctx, proved, path)
	})
	if errors.Is(err, sdk.ErrRevoked) {
		return nil, err
	} else if err != nil { // too many snapshots are open, or a migration is copying the tree
		return nil, errBusy.saying("%v", err)
	}
	defer snapshot.Close()
	c.w.Header().Set("Content-Type", "application/json")
	begun := false
	err = sendSnapshot(ctx, c.account, snapshot, func(chunk []byte) error {
		begun = true
		return h.sendChunk(c, chunk)
	})
	_, refused := errors.AsType[*failure](err)
	if !begun && (refused || errors.Is(err, sdk.ErrRevoked)) {
		return nil, err
	} else if err != nil {
		c.log.Debug("a snapshot was not sent whole", "error", err)
		panic(http.ErrAbortHandler) // closes the connection, so that the client does not take a part for the whole
	}
	return nil, nil
}

var errStalled = fmt.Errorf("%w: it does not read its snapshot while other requests wait for one", sdk.ErrOverwhelmed)

// sendChunk sends a part of a snapshot. It gives up a client that stalls while a request waits for its place.
func (h watches) sendChunk(c *call, chunk []byte) error {
	sent := make(chan struct{})
	defer close(sent)
	watchdog := time.AfterFunc(stallTime, func() { // its goroutine ends when the chunk is sent
		for !h.snapshots.Wanted() {
			select {
			case <-sent:
				return
			case <-time.After(stallTime / 4):
			}
		}
		c.account.giveUp(errStalled)
	})
	defer watchdog.Stop()
	return c.writeEvents(chunk)
}

// sendSnapshot writes a JSON object with one node on each line. It never holds more than a chunk and a node.
func sendSnapshot(ctx context.Context, memory *account, snapshot sdk.Snapshot, send func([]byte) error) error {
	var chunk bytes.Buffer
	fmt.Fprintf(&chunk, `{"zxid":%d,"nodes":[`, snapshot.Zxid())
	separator, batch := "\n", make([]sdk.Change, snapshotBatch)
	for {
		n, err := snapshot.Next(ctx, batch)
		if errors.Is(err, io.EOF) {
			return send(append(chunk.Bytes(), "\n]}\n"...))
		}
		if err != nil {
			return err
		}
		for i := range batch[:n] {
			line, err := memory.marshal(ctx, snapshotNode{batch[i].Path, batch[i].Version, show(batch[i].Data, false)})
			if err != nil {
				return err
			}
			chunk.WriteString(separator)
			chunk.Write(line)
			separator = ",\n"
			if chunk.Len() >= eventChunk {
				if err := send(chunk.Bytes()); err != nil {
					return err
				}
				chunk = bytes.Buffer{} // its memory no longer counts
			}
		}
	}
}
