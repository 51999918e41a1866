package backup

import (
	"context"
	"errors"
	"fmt"
	"hash/crc32"
	"io/fs"
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"time"

	"github.com/grove-coordination/grove/core/replica/disk"
	"github.com/grove-coordination/grove/core/replica/question"
)

const (
	lastFile      = "last-backup"    // in the data folder; see formatLast
	shareInterval = 15 * time.Second // between two exchanges with the other members
	maxAhead      = 5 * time.Minute  // a time further in the future comes from a wrong clock, and would hide missing backups
)

// LastConfig connects a Last or a Follows to its server.
type LastConfig struct {
	ID      string // of the server
	Dir     string // its data folder
	Peers   question.Transport
	Members func() []string // returns the IDs of all members
	Logger  *slog.Logger
}

// Last remembers when a client last stored a backup of the cluster, whichever member served it. The members exchange that
// time outside the log, so a backup changes no replicated state and works at every feature level. Each member keeps the
// newest time in a file. Many goroutines may use a Last at once.
type Last struct {
	cfg     LastConfig
	changed chan struct{} // wakes Run

	mu sync.Mutex // guards at
	at time.Time

	writing sync.Mutex // guards written and the file
	written time.Time
}

// NewLast returns a Last that knows no backup.
func NewLast(cfg LastConfig) *Last { return &Last{cfg: cfg, changed: make(chan struct{}, 1)} }

// Load reads the time that an earlier run has written. It only logs a failure, because the server works without that time.
func (l *Last) Load() {
	text, err := os.ReadFile(filepath.Join(l.cfg.Dir, lastFile))
	if err == nil {
		l.written, err = parseLast(strings.TrimSpace(string(text)))
		l.advance(l.written)
	}
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		l.cfg.Logger.Warn("cannot read the time of the last backup", "file", lastFile, "error", err)
	}
}

// Time returns the time of the last backup, or the zero time if none is known.
func (l *Last) Time() time.Time {
	l.mu.Lock()
	defer l.mu.Unlock()
	if isAhead(l.at) { // the clock was set back
		l.at = time.Time{}
	}
	return l.at
}

// Record notes that a client has stored a backup now. Run tells the other members.
func (l *Last) Record() {
	l.advance(time.Now().UTC().Truncate(time.Second))
	l.write()
	wake(l.changed)
}

// Answer takes the time that another member knows, and returns the newest one.
func (l *Last) Answer(_ context.Context, body []byte) ([]byte, error) {
	l.learn(body)
	return []byte(l.Time().Format(time.RFC3339)), nil
}

// Run exchanges the time with the other members until ctx ends: at the start, after a backup, and at intervals for members
// that were away. While it knows no backup it sends nothing.
func (l *Last) Run(ctx context.Context) {
	repeat(ctx, l.changed, func() {
		if at := l.Time(); !at.IsZero() {
			l.cfg.exchange(ctx, question.LastBackup, []byte(at.Format(time.RFC3339)), l.learn)
		}
	})
}

// learn takes a time from another member. It ignores other text.
func (l *Last) learn(text []byte) {
	if at, err := time.Parse(time.RFC3339, string(text)); err == nil && l.advance(at) {
		l.write()
	}
}

// advance takes a time if it is the newest one, and reports whether it was.
func (l *Last) advance(at time.Time) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	if isAhead(at) || !at.After(l.at) && !isAhead(l.at) {
		return false
	}
	l.at = at
	return true
}

func isAhead(at time.Time) bool { return time.Until(at) > maxAhead }

// write brings the file up to date.
func (l *Last) write() {
	l.writing.Lock()
	defer l.writing.Unlock()
	at := l.Time()
	if at.Equal(l.written) {
		return
	}
	if err := disk.WriteFile(filepath.Join(l.cfg.Dir, lastFile), formatLast(at)+"\n"); err != nil {
		l.cfg.Logger.Warn("cannot write the time of the last backup", "error", err)
		return
	}
	l.written = at
}

// formatLast returns the line of the file: a time in the format of RFC 3339. Its fraction of a second is a checksum,
// because a damaged time would spread to the other members, and could hide missing backups.
func formatLast(at time.Time) string {
	seconds := at.UTC().Format("2006-01-02T15:04:05")
	return fmt.Sprintf("%s.%09dZ", seconds, crc32.ChecksumIEEE([]byte(seconds))%1e9)
}

// parseLast returns the time in the line of the file. A line without a fraction has no checksum.
func parseLast(line string) (time.Time, error) {
	at, err := time.Parse(time.RFC3339, line)
	if err == nil && strings.ContainsAny(line, ".,") && line != formatLast(at) {
		return time.Time{}, errors.New("the file is damaged: its checksum is wrong")
	}
	return at.Truncate(time.Second), err
}
