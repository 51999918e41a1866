package blockfiles

import (
	"log/slog"
	"math"
	"path/filepath"
	"sync"
	"time"

	"github.com/grove-coordination/grove/core/replica/disk"
)

// Config describes the data folder of a server.
type Config struct {
	Dir     string
	MinFree uint64 // the folders share half of the disk space above this

	Cipher        disk.Cipher     // nil: clear text
	ScrubInterval time.Duration   // between two checks of all files; 0 or less: none
	Disk          disk.FileSystem // optional: a simulated disk that tells the free space
	Logger        *slog.Logger
}

// Disk divides the space of a disk among its folders. Many goroutines may use it at once.
type Disk struct {
	cfg   Config
	space *disk.Space

	mu     sync.Mutex // guards the map and its shares
	shares map[*Folder]*share
}

// share holds the bytes of one folder.
type share struct {
	stored int64 // as its owner has last reported
	room   int64 // the last result of Folder.Room
}

// NewDisk returns a disk without folders.
func NewDisk(cfg Config) *Disk {
	d := &Disk{cfg: cfg, space: disk.NewSpace(cfg.Dir, 0, cfg.Logger), shares: make(map[*Folder]*share)}
	d.space.Use(cfg.Disk)
	return d
}

// Folder adds a folder to the disk. It creates nothing there.
func (d *Disk) Folder(kind Kind) *Folder {
	f := &Folder{
		Path: filepath.Join(d.cfg.Dir, kind.Name), Cipher: d.cfg.Cipher, kind: kind, disk: d, logger: d.cfg.Logger,
		wake: make(chan struct{}, 1), reads: make(chan struct{}, MaxReads), unsynced: make(map[string]bool),
	}
	d.mu.Lock()
	defer d.mu.Unlock()
	d.shares[f] = &share{room: math.MaxInt64}
	return f
}

// SetStored records how many bytes the files of the folder take.
func (f *Folder) SetStored(bytes int64) {
	f.disk.mu.Lock()
	defer f.disk.mu.Unlock()
	f.disk.shares[f].stored = bytes
}

// Room measures the disk, and returns how many bytes the files of the folder may take. That is 0 or less on a full disk. The
// owner calls SetStored first, and deletes its oldest files if they take more.
//
// All folders together get half of what would be free above Config.MinFree without them. So they shrink when anything else
// grows, such as raft's log or the stream of NATS. Each can claim an equal part, and may use what the others leave.
//
// If the measurement fails, the last result stays, which at first is no limit. The replicated log reports that failure.
func (f *Folder) Room() int64 {
	d := f.disk
	err := d.space.Measure()
	d.mu.Lock()
	defer d.mu.Unlock()
	own := d.shares[f]
	if err != nil {
		return own.room
	}
	var stored, claims int64
	for _, s := range d.shares {
		stored += s.stored
		if s == own || s.stored > 0 {
			claims++
		}
	}
	forAll := (int64(d.space.Free()) + stored - int64(d.cfg.MinFree)) / 2
	own.room = max(forAll/claims, forAll-(stored-own.stored))
	return own.room
}
