package peer

import (
	"bufio"
	"context"
	"encoding/binary"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"iter"
	"net"
	"time"

	"github.com/hashicorp/raft"

	"github.com/grove-coordination/grove/core/replica/batch"
	"github.com/grove-coordination/grove/core/replica/cluster"
	"github.com/grove-coordination/grove/core/replica/disk"
	"github.com/grove-coordination/grove/core/replica/internal/entrysum"
)

// A node whose state is wrong asks the leader for a snapshot, on a separate connection. A node that does not lead closes the
// connection. The leader sends, integers big endian:
//
//	length of the metadata, 4 bytes; raft's metadata of the snapshot as JSON; the snapshot file

// maxSnapshotMeta bounds the metadata, which has the members of the cluster.
const maxSnapshotMeta = 1 << 20

var errNoSnapshot = errors.New("it sent no snapshot: it does not lead, or cannot write one")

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

// A node that has lost entries asks any member of its cluster for them, on a separate connection. It sends two indexes, 8
// bytes each, big endian. The member sends its intact entries from the first index on, up to the first one behind the
// second index, and closes the connection. Each entry is as disk.AppendFramed writes it, and followed by its checksum.

// entriesTimeout limits one such exchange. The node asks again for what it has not got.
const entriesTimeout = 10 * time.Second

// ServeOnlyEntries accepts connections before Start, for a node that cannot start raft yet. It serves only
// Handlers.Entries.
func (p *Port) ServeOnlyEntries() {
	p.onlyEntries.Store(true)
	p.AcceptEarly()
}

// EntriesAt asks the member at an address for entries. It returns those that have arrived intact, by ascending index.
func (p *Port) EntriesAt(ctx context.Context, addr string, from, to uint64) (entries []*raft.Log) {
	ctx, cancel := context.WithTimeout(ctx, entriesTimeout)
	defer cancel()
	conn, err := p.dialAt(ctx, kindEntries, cluster.Member{Addr: addr}, greetTimeout)
	if err != nil {
		return nil
	}
	defer conn.Close()
	defer context.AfterFunc(ctx, func() { _ = conn.Close() })()
	if _, err := conn.Write(appendNumbers(nil, from, to)); err != nil {
		return nil
	}
	r := bufio.NewReader(conn)
	for e := readEntry(r); e != nil && e.Index >= from; e = readEntry(r) {
		if entries, from = append(entries, e), e.Index+1; e.Index > to {
			break
		}
	}
	return entries
}

// readEntry returns the next entry, or nil at the end and at any error.
func readEntry(r *bufio.Reader) *raft.Log {
	head, err := r.Peek(4)
	if err != nil || binary.BigEndian.Uint32(head) > batch.MaxLargeRecord+1<<20 {
		return nil
	}
	framed := make([]byte, len(head)+int(binary.BigEndian.Uint32(head))+entrysum.Size)
	if _, err := io.ReadFull(r, framed); err != nil {
		return nil
	}
	s, sum, err := disk.DecodeFramed(framed)
	if e := entryOf(s, sum); err == nil && entrysum.Is(e, entrysum.Plain) {
		return e
	}
	return nil
}

func serveEntries(conn net.Conn, entries func(from uint64) iter.Seq[*raft.Log]) {
	defer conn.Close()
	request := make([]byte, 2*8)
	if _, err := io.ReadFull(conn, request); err != nil || entries == nil || conn.SetDeadline(time.Now().Add(entriesTimeout)) != nil {
		return
	}
	for e := range entries(number(request, 0)) {
		if _, err := conn.Write(append(appendEntry(nil, e), e.Extensions...)); err != nil || e.Index > number(request, 1) {
			return
		}
	}
}
