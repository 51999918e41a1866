// Package snapshot is the format of the file that 'etcdctl snapshot save' gets from Grove.
//
// A file has these parts. Integers are big-endian.
//
//	8   "GROVEKEY"
//	4   version, 1
//	    frames: kind, 1 byte; length, 4 bytes; bytes
//	    zeros, up to a multiple of 512 bytes, because etcdctl refuses another size
//	32  SHA-256 of everything before
//
//	1  head   a Head, as JSON; the first frame
//	2  lease  id, and time to live in milliseconds, 8 bytes each; before its keys
//	3  key    created, modified, writes and lease, 8 bytes each; length of the key, 4 bytes; key; data
//	4  state  a part of a whole backup, as the server sends it. Such a file has no leases and keys beside it
//	5  end    1 if some key was private, otherwise 0; the last frame
package snapshot

import (
	"time"

	"github.com/grove-coordination/grove/sdk/access"
)

// Magic begins every file.
const Magic = "GROVEKEY"

const (
	version = 1
	block   = 512

	frameHead, frameLease, frameKey, frameState, frameEnd = 1, 2, 3, 4, 5

	leaseSize = 2 * 8
	keyHead   = 4*8 + 4
)

// Head says where a file comes from.
type Head struct {
	Cluster string    `json:"cluster"`
	Node    string    `json:"node"`
	Saved   time.Time `json:"saved"`
	Zxid    int64     `json:"zxid"`
	Index   uint64    `json:"index"`
	Term    uint64    `json:"term"`

	// Only a file of keys has these.
	Root     string           `json:"root,omitempty"`
	Revision int64            `json:"revision,omitempty"`
	Users    []access.Request `json:"users,omitempty"` // add etcd's users and roles, and close the root if it was closed
}
