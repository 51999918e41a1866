package disk

import (
	"errors"
	"fmt"
	"syscall"
	"testing"

	"github.com/hashicorp/raft-wal/metadb"
	"github.com/hashicorp/raft-wal/types"

	"github.com/grove-coordination/grove/core/replica/disk/disktest"
)

// voteFor stores a vote in the way of raft.
func voteFor(s *Store, term uint64, candidate string) error {
	if err := s.SetUint64([]byte("LastVoteTerm"), term); err != nil {
		return err
	}
	return s.Set([]byte("LastVoteCand"), []byte(candidate))
}

// lastVote is what raft reads before it votes.
func lastVote(t *testing.T, s *Store) string {
	t.Helper()
	term, err := s.GetUint64([]byte("LastVoteTerm"))
	if err != nil {
		t.Fatal(err)
	}
	candidate, err := s.Get([]byte("LastVoteCand"))
	if err != nil || candidate == nil { // for raft, nil means that this node has not voted
		t.Fatalf("the last candidate is %v, %v", candidate, err)
	}
	return fmt.Sprintf("%q in term %d", candidate, term)
}

// diskFull is a meta store whose disk is full after so many writes; before that when writes is negative, never.
type diskFull struct {
	types.MetaStore
	writes int
}

func (m *diskFull) SetStable(key, value []byte) error {
	if m.writes == 0 {
		return syscall.ENOSPC
	}
	m.writes--
	return m.MetaStore.SetStable(key, value)
}

// A node votes for n1 in term 5 and for n2 in term 6. The disk is full at each of the writes of the second vote, and the
// node is restarted. Both before and after that raft finds one of the two votes, and never n1 in term 6: it would take a
// request of n1 for a repeated one, and grant it without comparing the logs.
func TestVoteIsStoredWholeOrNotAtAll(t *testing.T) {
	for writes := 0; ; writes++ {
		full := &diskFull{MetaStore: new(metadb.BoltMetaDB), writes: -1}
		cfg := Config{Dir: t.TempDir(), MetaStore: full}
		s := mustOpen(t, cfg)
		if err := voteFor(s, 5, "n1"); err != nil {
			t.Fatal(err)
		}
		full.writes = writes
		second := voteFor(s, 6, "n2")
		want := `"n2" in term 6`
		if writes == 0 {
			want = `"n1" in term 5`
		}
		if got := lastVote(t, s); got != want {
			t.Errorf("disk full after %d writes: the last vote is for %s, want %s", writes, got, want)
		}
		if err := s.Close(); err != nil {
			t.Fatal(err)
		}
		cfg.MetaStore = nil
		s = mustOpen(t, cfg)
		if got := lastVote(t, s); got != want {
			t.Errorf("disk full after %d writes, and a restart: the last vote is for %s, want %s", writes, got, want)
		}
		if err := s.Close(); err != nil {
			t.Fatal(err)
		}
		if second == nil {
			return
		}
		if !errors.Is(second, syscall.ENOSPC) {
			t.Errorf("disk full after %d writes: the vote for n2: %v, want %v", writes, second, syscall.ENOSPC)
		}
	}
}

// Release 6535163 stored the term and the candidate apart. It voted for n1 in term 5, and was killed after it had stored
// term 6. This release votes in no term up to 6.
func TestVoteThatTheFirstReleaseHalfStoredIsNotGranted(t *testing.T) {
	cfg := Config{Dir: t.TempDir(), FileSystem: disktest.New()}
	s := mustOpen(t, cfg)
	err := errors.Join(
		s.WAL.SetUint64([]byte("LastVoteTerm"), 5), s.WAL.Set([]byte("LastVoteCand"), []byte("n1")),
		s.WAL.SetUint64([]byte("LastVoteTerm"), 6), s.Close(),
	)
	if err != nil {
		t.Fatal(err)
	}
	s = mustOpen(t, cfg)
	defer s.Close()
	if got, want := lastVote(t, s), `"" in term 6`; got != want {
		t.Errorf("the last vote is for %s, want %s", got, want)
	}
	if err := voteFor(s, 6, "n1"); !errors.Is(err, errNoVote) {
		t.Errorf("a new vote in term 6: %v, want errNoVote", err)
	}
	if err := voteFor(s, 7, "n1"); err != nil {
		t.Errorf("a vote in term 7: %v", err)
	}
	if got, want := lastVote(t, s), `"n1" in term 7`; got != want {
		t.Errorf("the last vote is for %s, want %s", got, want)
	}
}
