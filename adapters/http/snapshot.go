package http

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"strings"

	"github.com/grove-coordination/grove/sdk"
)

const (
	snapshotBatch = 256      // nodes that are taken from the host at a time
	snapshotChunk = 64 << 10 // bytes that are collected before they are sent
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
	host, ok := h.host.(sdk.IdentityReader)
	if !ok {
		return nil, answered(sdk.CodeUnimplemented, "snapshot")
	}
	_, proved, err := h.newest(c)
	if err != nil {
		return nil, err
	}
	ctx, leave := c.lasting()
	defer leave()
	snapshot, err := host.SnapshotAs(ctx, proved, path)
	if err != nil { // too many snapshots are open, or a migration is copying the tree
		return nil, errBusy.saying("%v", err)
	}
	defer snapshot.Close()
	c.w.Header().Set("Content-Type", "application/json")
	if err := sendSnapshot(ctx, c, snapshot); err != nil {
		c.log.Debug("a snapshot was not sent whole", "error", err)
		panic(http.ErrAbortHandler) // closes the connection, so that the client does not take a part for the whole
	}
	return nil, nil
}

// sendSnapshot writes a JSON object with one node on each line. It never holds more than a chunk and a node.
func sendSnapshot(ctx context.Context, c *call, snapshot sdk.Snapshot) error {
	var chunk strings.Builder
	fmt.Fprintf(&chunk, `{"zxid":%d,"nodes":[`, snapshot.Zxid())
	separator, batch := "\n", make([]sdk.Change, snapshotBatch)
	for {
		n, err := snapshot.Next(ctx, batch)
		if errors.Is(err, io.EOF) {
			return c.writeEvent(chunk.String() + "\n]}\n")
		}
		if err != nil {
			return err
		}
		for i := range batch[:n] {
			line, err := json.Marshal(snapshotNode{batch[i].Path, batch[i].Version, show(batch[i].Data, false)})
			if err != nil {
				return err
			}
			chunk.WriteString(separator)
			chunk.Write(line)
			separator = ",\n"
			if chunk.Len() >= snapshotChunk {
				if err := c.writeEvent(chunk.String()); err != nil {
					return err
				}
				chunk.Reset()
			}
		}
	}
}
