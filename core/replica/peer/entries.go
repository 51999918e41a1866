package peer

import (
	"bufio"
	"context"
	"encoding/binary"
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

// A node that has lost entries asks any member of its cluster for them, on a separate connection. It sends two indexes, 8
// bytes each, big endian. The member sends its intact entries from the first index on, up to the first one behind the
// second index, and closes the connection. Each entry is as disk.AppendFramed writes it, and followed by its checksum.

// entriesTimeout limits one such exchange. The node asks again for what it has not got.
const entriesTimeout = 10 * time.Second

// ServeOnlyEntries accepts connections before Start, for a node that cannot start raft yet. It serves only
// Handlers.Entries.
func (p *Port) ServeOnlyEntries() {
	p.onlyEntries.Store(true)
	p.accepting.Do(func() { p.running.Go(p.accept) })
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
