package disk

import (
	"bytes"
	"errors"
	"io"
	"slices"
	"testing"

	"github.com/hashicorp/raft"
	wal "github.com/hashicorp/raft-wal"

	"github.com/grove-coordination/grove/core/coretest/ciphertest"
	"github.com/grove-coordination/grove/core/replica/disk/disktest"
	"github.com/grove-coordination/grove/core/replica/internal/entrysum"
)

func (f folderFiles) haveClearText() bool {
	for _, data := range f {
		if bytes.Contains(data, []byte("record ")) || bytes.Contains(data, []byte("state 6")) {
			return true
		}
	}
	return false
}

// An operator turns encryption on, replaces the key, and turns it off. After each start only the new key is needed, and a
// start without it changes nothing.
func TestKeyIsChangedAtTheStart(t *testing.T) {
	cfg := votedNode(t, nil)
	for _, keys := range []ciphertest.Keys{{"a"}, {"b", "a"}, {"b"}, {"", "b"}, {""}} {
		cfg.Cipher = keys
		s := mustOpen(t, cfg)
		checkVotedNode(t, s)
		must(t, s.Close())
		files := readFiles(t, cfg.Dir)
		if files.haveClearText() != (keys[0] == "") || s.Upkeep().Integrity().Found > 0 {
			t.Errorf("keys %q: clear text %v, and %+v", keys, files.haveClearText(), s.Upkeep().Integrity())
		}
		f, err := OpenEncryptedFolder(cfg.Dir, keys[:1])
		must(t, err)
		if got, err := texts(f.Entries(1)); err != nil || !slices.Equal(got, records(3, 12)) {
			t.Errorf("keys %q: the folder has %q, %v", keys, got, err)
		}
		must(t, f.Close())
		for _, wrong := range []Cipher{nil, ciphertest.Keys{"c"}} {
			if cfg.Cipher = wrong; keys[0] == "" {
				break
			}
			_, folderErr := OpenEncryptedFolder(cfg.Dir, wrong)
			if _, err := open(cfg); !errors.Is(err, ErrKey) || !errors.Is(folderErr, ErrKey) || !files.equal(readFiles(t, cfg.Dir)) {
				t.Errorf("keys %q in place of %q: %v, %v, or the files have changed", wrong, keys, err, folderErr)
			}
		}
	}
}

// The disk is full while the log is rewritten with a key. The folder is as it was, and opens without the key.
func TestFailedChangeOfTheKeyLeavesTheFolder(t *testing.T) {
	d := disktest.New()
	cfg := Config{Dir: quickDir(t), FileSystem: d, SegmentSize: 512}
	s := mustOpen(t, cfg)
	last := fillFile(t, s, d)
	must(t, s.Close())
	before, withKey := d.Files(), cfg
	withKey.Cipher = ciphertest.Keys{"a"}
	d.Fail(disktest.Write)
	if _, err := open(withKey); !errors.Is(err, disktest.ErrFailed) || !slices.Equal(d.Files(), before) {
		t.Fatalf("opened with %v, and the files are %q", err, d.Files())
	}
	d.StopFailing()
	checkEntries(t, mustOpen(t, cfg), 1, last)
}

// failingStreams is a Cipher that cannot write a snapshot.
type failingStreams struct{ ciphertest.Keys }

func (failingStreams) EncryptStream(io.Writer, []byte) (io.WriteCloser, error) {
	return nil, disktest.ErrFailed
}

// A start ends when the log has the new key and the snapshot the old one. The next start needs both, and finishes the work.
func TestInterruptedChangeOfTheKeyIsFinished(t *testing.T) {
	cfg := votedNode(t, ciphertest.Keys{"a"})
	for _, step := range []struct {
		keys Cipher
		want error
	}{
		{failingStreams{ciphertest.Keys{"b", "a"}}, disktest.ErrFailed}, {ciphertest.Keys{"a"}, ErrKey}, {ciphertest.Keys{"b"}, ErrKey},
		{ciphertest.Keys{"b", "a"}, nil}, {ciphertest.Keys{"b"}, nil},
	} {
		cfg.Cipher = step.keys
		s, err := open(cfg)
		if !errors.Is(err, step.want) {
			t.Fatalf("keys %v: opened with %v, want %v", step.keys, err, step.want)
		}
		if err == nil {
			checkVotedNode(t, s)
			must(t, s.Close())
		}
	}
}

// Someone without the key appends an entry, with right checksums: in clear text, or as a copy of an encrypted one.
func TestForgedEntryIsNotRead(t *testing.T) {
	for _, copied := range []bool{false, true} {
		cfg := votedNode(t, ciphertest.Keys{"a"})
		forger, err := wal.Open(logDir(cfg.Dir), wal.WithSegmentSize(4<<10))
		must(t, err)
		forged := entries(13, 13)[0]
		if copied {
			must(t, forger.GetLog(12, forged))
			forged.Index = 13
			sum := entrysum.Of(forged, entrysum.Encrypted)
			forged.Extensions = sum[:]
		}
		must(t, forger.StoreLog(forged), forger.Close())
		if err := mustOpen(t, cfg).GetLog(13, new(raft.Log)); !errors.Is(err, ErrDamaged) {
			t.Errorf("copied %v: the entry is read with %v", copied, err)
		}
	}
}
