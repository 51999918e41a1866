package backup

import (
	"context"
	"errors"
	"fmt"
	"io"
	"time"

	"github.com/grove-coordination/grove/cmd/internal/data/backupkey"
	"github.com/grove-coordination/grove/cmd/internal/data/offline"
	"github.com/grove-coordination/grove/core"
	"github.com/grove-coordination/grove/core/replica/disk"
)

// Server asks a server of the cluster, always the same one. An error of the server is in the reply.
type Server func(ctx context.Context, request core.BackupRequest) (core.BackupReply, error)

// Sync is a step for which a Server sends ZooKeeper's sync in place of the request. A sync changes nothing, and goes through
// the log with the leader's time. So it proves that the changes before it are all that a quiet cluster has made until then.
const Sync = "sync"

// ErrServer is in the errors that the server or the connection caused. Trying again may help.
var ErrServer = errors.New("the backup is not complete")

// Progress is how far a backup is, in bytes before compression. Total is an estimate.
type Progress func(done, total int64)

// Save writes the present data of a server to a target.
func Save(ctx context.Context, server Server, to offline.Target, release string, progress Progress) (offline.Saved, error) {
	reply, err := begin(ctx, server, to.Keys)
	if err != nil {
		return offline.Saved{}, err
	}
	saved, err := fetch(ctx, server, &reply, to, release, progress)
	if err == nil && reply.WantsSaved && to.Confirms() {
		reportSaved(ctx, server)
	}
	return saved, err
}

// reportSaved tells the server that a complete backup is stored, for its metrics and for 'grove doctor'. Only the client
// knows whether its disk took the data. The backup is good even if this request fails.
func reportSaved(ctx context.Context, server Server) {
	_, _ = server(ctx, core.BackupRequest{Do: "saved"})
}

// begin has the server capture its data.
func begin(ctx context.Context, server Server, keys backupkey.Keys) (core.BackupReply, error) {
	reply, err := server(ctx, core.BackupRequest{Do: "begin", Decided: keys.Decided()})
	return reply, failure(err, &reply)
}

func failure(err error, reply *core.BackupReply) error {
	if err == nil && reply.NeedsKey {
		return backupkey.Refusal("the server's data folder")
	}
	if err == nil && reply.Error != "" {
		err = errors.New(reply.Error)
	}
	if err != nil {
		return fmt.Errorf("%w: %w", ErrServer, err)
	}
	return nil
}

// fetch writes the data that the server has captured to a target.
func fetch(ctx context.Context, server Server, begun *core.BackupReply, to offline.Target, release string, progress Progress) (saved offline.Saved, err error) {
	parts := &parts{ctx: ctx, server: server, id: begun.ID}
	defer parts.close()
	state, err := disk.DecompressSnapshot(parts)
	if err != nil {
		return saved, errors.Join(parts.err, err)
	}
	defer func() { _ = state.Close() }() // never fails
	head := offline.Head{
		Cluster: begun.Cluster, Node: begun.Node, Saved: time.Now().UTC(), Index: begun.Index, Term: begun.Term,
		Release: release, Zxid: begun.Zxid, Time: time.UnixMilli(begun.Time).UTC(), FromEncrypted: begun.Encrypted,
		Followed: begun.Followed,
	}
	saved, err = to.SaveState(head, &counted{from: state, total: begun.Estimate, progress: progress})
	if parts.err != nil {
		err = parts.err // and not what follows from it
	}
	return saved, err
}

// parts reads a backup from the server, part by part.
type parts struct {
	ctx    context.Context
	server Server
	id     uint64
	data   []byte // of the last part
	end    bool
	err    error
}

// Read implements io.Reader.
func (p *parts) Read(b []byte) (int, error) {
	for len(p.data) == 0 {
		switch {
		case p.err != nil:
			return 0, p.err
		case p.end:
			return 0, io.EOF
		}
		reply, err := p.server(p.ctx, core.BackupRequest{Do: "read", ID: p.id})
		p.data, p.end, p.err = reply.Data, reply.End, failure(err, &reply)
	}
	n := copy(b, p.data)
	p.data = p.data[n:]
	return n, nil
}

// close tells the server that nothing more is read.
func (p *parts) close() {
	if !p.end {
		ctx, cancel := context.WithTimeout(context.WithoutCancel(p.ctx), time.Second)
		defer cancel()
		_, _ = p.server(ctx, core.BackupRequest{Do: "end", ID: p.id}) // otherwise the server notices after a while
	}
}

// counted tells how much is read through it.
type counted struct {
	from        io.Reader
	done, total int64
	progress    Progress
}

// Read implements io.Reader.
func (c *counted) Read(b []byte) (int, error) {
	n, err := c.from.Read(b)
	c.done += int64(n)
	if c.progress != nil {
		c.progress(c.done, max(c.done, c.total))
	}
	return n, err
}
