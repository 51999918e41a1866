package core

import (
	"context"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"sync"
	"time"

	"github.com/grove-coordination/grove/core/replica/disk"
)

// The limits on backups that are read from a node.
const (
	maxBackups = 2                // at a time
	backupIdle = 30 * time.Second // a reader that asks for nothing for so long has gone
	backupPart = 512 << 10        // bytes of an answer, about
)

// backups are those that are read from this node. The tree keeps aside what is overwritten while one is open.
type backups struct {
	mu      sync.Mutex
	open    map[uint64]*backup
	writing sync.WaitGroup // the goroutines that write them
}

// backup is a captured state on its way to a reader. One goroutine compresses it, as fast as it is read.
type backup struct {
	session int64 // that reads it
	from    *io.PipeReader
	idle    *time.Timer
	taking  sync.Mutex // held by the request that reads
}

// beginBackup captures the state of this node for a session.
func (n *Node) beginBackup(session int64) (reply BackupReply, err error) {
	b := &n.backups
	b.endLeft(n.serves)
	b.mu.Lock()
	defer b.mu.Unlock()
	if len(b.open) >= maxBackups {
		return reply, fmt.Errorf("%d other backups are being read from this server, which is the limit: try again later", maxBackups)
	}
	if n.migrationNow().phase == phaseCopying {
		return reply, errCopies
	}
	captured, at, err := n.log.Capture()
	if err != nil {
		return reply, err
	}
	i := captured.(*image) // which machine.Snapshot makes
	i.forRaft = false
	from, to := io.Pipe()
	b.writing.Go(func() {
		err := writeBackup(to, i)
		i.Release()
		_ = to.CloseWithError(err) // never fails
	})
	id := rand.Uint64()
	if b.open == nil {
		b.open = make(map[uint64]*backup)
	}
	b.open[id] = &backup{session: session, from: from, idle: time.AfterFunc(backupIdle, func() { b.end(id) })}
	return BackupReply{
		ID: id, Cluster: n.log.Status().Cluster, Node: n.cfg.ID, Index: at.Index, Term: at.Term,
		Zxid: i.zxid, Time: i.time, Nodes: i.nodes, Estimate: i.size + i.nodes*nodeSize,
	}, nil
}

// nodeSize is about what a snapshot has of a node beside its data.
const nodeSize = 48

func writeBackup(to io.Writer, i *image) error {
	w, err := disk.CompressSnapshot(to)
	if err != nil {
		return err
	}
	_, err = i.WriteTo(w)
	return errors.Join(err, w.Close())
}

// read gives the next bytes of a backup. At its end, the backup is closed.
func (b *backups) read(ctx context.Context, id uint64) (data []byte, end bool, err error) {
	b.mu.Lock()
	open := b.open[id]
	b.mu.Unlock()
	if open == nil {
		return nil, false, fmt.Errorf("this server has no such backup: it was restarted, or its reader was silent for %v", backupIdle)
	}
	open.taking.Lock()
	defer open.taking.Unlock()
	open.idle.Stop()
	defer context.AfterFunc(ctx, func() { b.end(id) })()
	data = make([]byte, backupPart)
	length, err := io.ReadFull(open.from, data)
	if errors.Is(err, io.EOF) || errors.Is(err, io.ErrUnexpectedEOF) {
		b.end(id)
		return data[:length], true, nil
	}
	open.idle.Reset(backupIdle) // if the backup was closed, that ends nothing
	return data[:length], false, err
}

// errBackupEnded is what a backup ends with that is not read to its end.
var errBackupEnded = errors.New("the backup was closed")

// end closes a backup.
func (b *backups) end(id uint64) {
	b.mu.Lock()
	defer b.mu.Unlock()
	if open := b.open[id]; open != nil {
		open.idle.Stop()
		_ = open.from.CloseWithError(errBackupEnded) // never fails
		delete(b.open, id)
	}
}

// endLeft closes the backups whose sessions this node does not serve any more, for example because the reader was killed.
func (b *backups) endLeft(serves func(session int64) bool) {
	b.mu.Lock()
	var left []uint64
	for id, open := range b.open {
		if !serves(open.session) {
			left = append(left, id)
		}
	}
	b.mu.Unlock()
	for _, id := range left {
		b.end(id)
	}
}

// serves reports whether this node serves a session.
func (n *Node) serves(session int64) bool {
	n.mu.RLock()
	defer n.mu.RUnlock()
	n.watchMu.Lock()
	defer n.watchMu.Unlock()
	return n.served[session] != nil
}

// close closes all backups, and waits for their goroutines.
func (b *backups) close() {
	b.mu.Lock()
	for id, open := range b.open {
		open.idle.Stop()
		_ = open.from.CloseWithError(errBackupEnded)
		delete(b.open, id)
	}
	b.mu.Unlock()
	b.writing.Wait()
}
