package peer

import (
	"context"
	"encoding/binary"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"time"

	"github.com/hashicorp/raft"

	"github.com/grove-coordination/grove/core/replica/cluster"
)

// A node whose state is wrong asks the leader for a snapshot, on a separate connection. A node that does not lead closes the
// connection. The leader sends, integers big endian:
//
//	length of the metadata, 4 bytes; raft's metadata of the snapshot as JSON; the snapshot file

// maxSnapshotMeta bounds the metadata, which has the members of the cluster.
const maxSnapshotMeta = 1 << 20

var errNoSnapshot = errors.New("it sent no snapshot: it does not lead, or cannot write one")

// FetchSnapshot asks whichever node answers at an address for a snapshot.
//
// Deprecated: Use SnapshotOf, which checks who answers.
func (p *Port) FetchSnapshot(ctx context.Context, addr string) (*raft.SnapshotMeta, io.ReadCloser, error) {
	return p.SnapshotOf(ctx, cluster.Member{Addr: addr})
}

// SnapshotOf asks the leader for a snapshot. The leader writes it first, which takes as long as its data needs. The reader
// ends with ctx and with the port, and when the leader falls silent.
func (p *Port) SnapshotOf(ctx context.Context, leader cluster.Member) (*raft.SnapshotMeta, io.ReadCloser, error) {
	conn, err := p.dial(ctx, kindSnapshot, leader, greetTimeout)
	if err != nil {
		return nil, nil, explainHangUp(err)
	}
	stop := context.AfterFunc(ctx, func() { abort(conn) })
	content := p.receiving(conn)
	meta, err := readSnapshotMeta(content)
	if err != nil {
		stop()
		return nil, nil, errors.Join(fmt.Errorf("ask %s for a snapshot: %w", leader.Addr, err), conn.Close())
	}
	return meta, content, nil
}

func readSnapshotMeta(r io.Reader) (*raft.SnapshotMeta, error) {
	var length [4]byte
	if _, err := io.ReadFull(r, length[:]); errors.Is(err, io.EOF) {
		return nil, errNoSnapshot
	} else if err != nil {
		return nil, err
	}
	size := binary.BigEndian.Uint32(length[:])
	if size > maxSnapshotMeta {
		return nil, errNotGrove
	}
	text := make([]byte, size)
	if _, err := io.ReadFull(r, text); err != nil {
		return nil, err
	}
	meta := new(raft.SnapshotMeta)
	if err := json.Unmarshal(text, meta); err != nil {
		return nil, fmt.Errorf("%w: %w", errNotGrove, err)
	}
	return meta, nil
}

// SnapshotRequest is a node that waits for a snapshot.
type SnapshotRequest struct{ conn net.Conn }

// From is the address of the node, for messages.
func (r *SnapshotRequest) From() string { return r.conn.RemoteAddr().String() }

// Send sends a snapshot. It gives up if the node stops reading.
func (r *SnapshotRequest) Send(meta *raft.SnapshotMeta, content io.Reader) error {
	text, err := json.Marshal(meta)
	if err != nil {
		return err
	}
	to := steadyWriter{r.conn}
	if _, err := to.Write(append(binary.BigEndian.AppendUint32(nil, uint32(len(text))), text...)); err != nil {
		return err
	}
	_, err = io.Copy(to, content)
	return err
}

func (p *Port) serveSnapshot(conn net.Conn) {
	defer conn.Close()
	if conn.SetDeadline(time.Time{}) == nil {
		p.handlers.Snapshot(&SnapshotRequest{conn})
	}
}
