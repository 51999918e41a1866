package core

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"strings"

	"github.com/grove-coordination/grove/core/replica"
	"github.com/grove-coordination/grove/core/replica/disk"
	"github.com/grove-coordination/grove/core/session"
	"github.com/grove-coordination/grove/sdk"
)

// backupPrefix begins a reconfiguration that asks for a part of a backup, in place of the members. A [BackupRequest] in JSON
// follows. The first release refuses it as a member that cannot be read.
const backupPrefix = "backup="

// BackupRequest asks a node for its data, or for the changes since. Only the super identity may ask: the answers have the
// data of all nodes and the passwords of all sessions.
type BackupRequest struct {
	Do string `json:"do"`           // begin, read, end or changes
	ID uint64 `json:"id,omitempty"` // read, end: of the backup that begin has opened

	Cluster string `json:"cluster,omitempty"` // changes: the cluster that they belong to
	Index   uint64 `json:"index,omitempty"`   // changes: the last entry of the log that the caller has
	Term    uint64 `json:"term,omitempty"`    // changes: of this entry
}

// Reshape is the request as a reconfiguration.
func (r BackupRequest) Reshape() sdk.Reshape {
	text, err := json.Marshal(r)
	if err != nil {
		panic(err) // it has only texts and numbers
	}
	return sdk.Reshape{Members: backupPrefix + string(text), Version: -1}
}

// BackupReply is the answer to a BackupRequest: a line of JSON, and the data.
type BackupReply struct {
	Error string `json:"error,omitempty"` // why there is no answer
	Gap   bool   `json:"gap,omitempty"`   // changes: there will never be one, because changes are missing: only a new backup helps

	ID       uint64 `json:"id,omitempty"` // begin: for read and end
	Cluster  string `json:"cluster,omitempty"`
	Node     string `json:"node,omitempty"`
	Index    uint64 `json:"index,omitempty"` // begin: of the last entry of the log in the data
	Term     uint64 `json:"term,omitempty"`  // of this entry
	Zxid     int64  `json:"zxid,omitempty"`  // begin: of the last transaction in the data; changes: of the node now
	Time     int64  `json:"time,omitempty"`  // of this transaction, in milliseconds since the Unix epoch
	Nodes    int64  `json:"nodes,omitempty"`
	Estimate int64  `json:"estimate,omitempty"` // of the bytes of the data before compression

	End bool `json:"end,omitempty"` // read: nothing follows

	// Data are the next bytes of the backup, as disk.CompressSnapshot writes them; or changes, each as disk.Stored.Append
	// writes it, behind its length.
	Data []byte `json:"-"`
}

// ParseBackupReply reads an answer.
func ParseBackupReply(text string) (r BackupReply, err error) {
	line, data, ok := strings.Cut(text, "\n")
	if !ok {
		return r, errors.New("the server does not answer with a backup")
	}
	r.Data = []byte(data)
	return r, json.Unmarshal([]byte(line), &r)
}

func (r *BackupReply) encode() []byte {
	line, err := json.Marshal(r)
	if err != nil {
		panic(err) // it has only texts and numbers
	}
	return bytes.Join([][]byte{line, r.Data}, []byte("\n"))
}

func backupIn(op *sdk.Op) (BackupRequest, bool) {
	if op.Kind != sdk.OpReconfig || op.Members == nil {
		return BackupRequest{}, false
	}
	var r BackupRequest // allocated here, and not for every write
	text, ok := strings.CutPrefix(op.Members.Members, backupPrefix)
	ok = ok && json.Unmarshal([]byte(text), &r) == nil
	return r, ok
}

func (n *Node) answerBackup(ctx context.Context, id int64, who []sdk.Identity, r BackupRequest) session.Verdict {
	if !sdk.IsSuper(who) {
		return session.Verdict{Refusal: &sdk.Rejection{Op: -1, Code: sdk.CodeNoAuth, Reason: "only a user of auth.super may read a backup"}}
	}
	var reply BackupReply
	var err error
	switch r.Do {
	case "begin":
		reply, err = n.beginBackup(id)
	case "read":
		reply.Data, reply.End, err = n.backups.read(ctx, r.ID)
	case "end":
		n.backups.end(r.ID)
	case "changes":
		reply, err = n.changesAfter(r)
	default:
		err = fmt.Errorf("a backup has no step %q", r.Do)
	}
	if err != nil {
		reply.Error = err.Error()
	}
	return session.Verdict{Answer: &sdk.Message{Zxid: n.lastZxid(), Result: sdk.Result{Data: reply.encode()}}}
}

// changesAfter answers with the next entries of the log.
func (n *Node) changesAfter(r BackupRequest) (reply BackupReply, err error) {
	status := n.log.Status()
	if reply.Cluster = status.Cluster; r.Cluster != status.Cluster {
		reply.Gap = true
		return reply, fmt.Errorf("this is another cluster: %s, and not %s", status.Cluster, r.Cluster)
	}
	reply.Zxid = n.lastZxid()
	entries, err := n.log.Entries(replica.Position{Index: r.Index, Term: r.Term}, backupPart)
	reply.Gap = errors.Is(err, replica.ErrCompacted) || errors.Is(err, replica.ErrReplaced)
	for _, e := range entries {
		reply.Data = disk.AppendFramed(reply.Data, e)
	}
	return reply, err
}
