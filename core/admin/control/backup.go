package control

import (
	"encoding/json"
	"errors"
	"slices"
	"strings"

	"github.com/grove-coordination/grove/sdk"
)

// The steps of a backup.
const (
	BackupBegin   = "begin"   // captures the state
	BackupRead    = "read"    // returns the next part of it
	BackupEnd     = "end"     // drops the rest
	BackupChanges = "changes" // returns the log entries after a given one
	BackupSaved   = "saved"   // reports that the client has stored a complete backup
	BackupForget  = "forget"  // says that a continuous backup has ended on purpose
)

// BackupRequest asks a server for its data, or for the changes since a backup. Only a super user may ask, because the
// replies contain the data of all nodes and the passwords of all sessions.
type BackupRequest struct {
	Do string `json:"do"`           // begin, read, end, changes, saved or forget
	ID uint64 `json:"id,omitempty"` // for read and end: the id that begin returned

	Cluster string `json:"cluster,omitempty"` // for changes: the cluster of the backup
	Index   uint64 `json:"index,omitempty"`   // for changes: the last log entry that the caller has
	Term    uint64 `json:"term,omitempty"`    // for changes: the term of that entry

	Follow string `json:"follow,omitempty"` // for changes, saved and forget: the name of a continuous backup
	Lag    int64  `json:"lag,omitempty"`    // for saved with Follow: all changes older than so many milliseconds are stored

	// Decided says, for begin and changes, that the caller encrypts the data, or that the operator has asked for clear text.
	// A server that encrypts its data folder refuses other callers.
	Decided bool `json:"decided,omitempty"`

	// IfAllowed says that the caller has another way. If it may not read a backup, or would need a key, the reply has an error,
	// and the audit log no line.
	IfAllowed bool `json:"if_allowed,omitempty"`
}

// Reshape returns the request in its wire form.
func (r BackupRequest) Reshape() sdk.Reshape {
	return sdk.Reshape{Members: backupPrefix + string(encodeJSON(r)), Version: -1}
}

func (r BackupRequest) describe() (operation, details string) {
	if r.Do == BackupForget {
		return opBackup, r.Do + " " + r.Follow
	}
	return opBackup, r.Do
}

// BackupReply answers a BackupRequest. On the wire it is one line of JSON, followed by the data.
type BackupReply struct {
	Error string `json:"error,omitempty"` // why the request failed
	Gap   bool   `json:"gap,omitempty"`   // for changes: the log no longer has them, so only a new backup helps

	NeedsKey   bool `json:"needs_key,omitempty"`   // the request failed because it was not Decided
	NotAllowed bool `json:"not_allowed,omitempty"` // the answer to IfAllowed

	ID       uint64 `json:"id,omitempty"` // for begin: identifies the backup in read and end
	Cluster  string `json:"cluster,omitempty"`
	Node     string `json:"node,omitempty"`  // the id of the server
	Index    uint64 `json:"index,omitempty"` // for begin: the last log entry that the data contains
	Term     uint64 `json:"term,omitempty"`  // the term of that entry
	Zxid     int64  `json:"zxid,omitempty"`  // for begin: the last transaction in the data; for changes: the server's last one
	Time     int64  `json:"time,omitempty"`  // of that transaction, in milliseconds since the Unix epoch
	Nodes    int64  `json:"nodes,omitempty"`
	Estimate int64  `json:"estimate,omitempty"` // the approximate size of the data before compression, in bytes

	WantsSaved bool `json:"wants_saved,omitempty"` // for begin and changes: the server knows the step saved

	Encrypted bool `json:"encrypted,omitempty"` // the server encrypts its data folder

	Followed bool `json:"followed,omitempty"` // for begin: the cluster monitors a continuous backup

	End  bool `json:"end,omitempty"`  // for read: this is the last part
	More bool `json:"more,omitempty"` // for changes: the reply is full, so the server may have further changes

	// Data has the next bytes of the backup, as disk.CompressSnapshot writes them, or changes, as disk.AppendFramed writes
	// them.
	Data []byte `json:"-"`
}

// ParseBackupReply decodes the wire form of a reply.
func ParseBackupReply(text string) (r BackupReply, err error) {
	line, data, ok := strings.Cut(text, "\n")
	if !ok {
		return r, errors.New("the server does not answer with a backup")
	}
	r.Data = []byte(data)
	return r, json.Unmarshal([]byte(line), &r)
}

func (r *BackupReply) encode() []byte { return slices.Concat(encodeJSON(r), []byte("\n"), r.Data) }
