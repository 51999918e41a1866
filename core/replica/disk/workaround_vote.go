package disk

import (
	"encoding/binary"
	"fmt"
)

// Workaround: raft stores the term of its vote and the candidate in two writes. A node that is killed between them has the
// new term with the candidate of an older vote. When that candidate asks for a vote in the new term, raft takes the request
// for a repeated one and grants it, without comparing the logs (hashicorp/raft, issue 661). A candidate that lacks committed
// entries could win, and the cluster could lose acknowledged writes.
//
// So the store keeps the term until raft names the candidate, and then writes one value with both, under the key GroveVote.
// Delete this file when raft stores both in one write.
//
// A data folder can also have a vote under raft's own two keys. When they have a newer term than GroveVote, the candidate
// may belong to an older term: the node votes in no term up to that one. That can cost a candidate one election, and not
// more, because every later election has a newer term.

var keyLastVoteCandidate = []byte("LastVoteCand") // raft's

// vote is for whom this node voted last.
type vote struct {
	term      uint64
	candidate []byte
}

// readVote is called when the store is opened.
func (s *Store) readVote() error {
	refused, err := s.number(keyNoVote)
	if err != nil {
		return err
	}
	value, err := s.WAL.Get(keyVote)
	switch {
	case err != nil:
		return fmt.Errorf("log: read %s: %w", keyVote, err)
	case len(value) >= 8:
		s.vote = vote{term: binary.LittleEndian.Uint64(value), candidate: value[8:]}
	case len(value) > 0:
		return fmt.Errorf("log: read %s: %w: %d bytes", keyVote, ErrDamaged, len(value))
	}
	older, err := s.WAL.GetUint64(keyLastVoteTerm)
	if err != nil {
		return fmt.Errorf("log: read %s: %w", keyLastVoteTerm, err)
	}
	if older > s.vote.term {
		s.vote, refused = vote{term: older}, max(refused, older)
	}
	s.noVote.Store(refused)
	return s.readAdmitted()
}

// setVoteTerm takes the term of the next vote. Raft names the candidate after it.
func (s *Store) setVoteTerm(term uint64) error {
	if term <= s.noVote.Load() {
		return errNoVote
	}
	s.voteTerm = term
	return s.Err()
}

// storeVote stores for whom this node votes, and in which term.
func (s *Store) storeVote(candidate []byte) error {
	next := vote{term: s.voteTerm, candidate: candidate}
	if err := s.WAL.Set(keyVote, append(binary.LittleEndian.AppendUint64(nil, next.term), candidate...)); err != nil {
		return err
	}
	s.vote = next
	return nil
}

// Set implements raft.StableStore.
func (s *Store) Set(key, value []byte) error {
	if string(key) == string(keyLastVoteCandidate) {
		return s.storeVote(value)
	}
	return s.WAL.Set(key, value)
}

// Get implements raft.StableStore. For a term in which this node votes no more the last candidate is one that equals no
// other.
func (s *Store) Get(key []byte) ([]byte, error) {
	if string(key) != string(keyLastVoteCandidate) {
		return s.WAL.Get(key)
	}
	if s.vote.term <= s.noVote.Load() {
		return []byte{}, nil
	}
	return s.vote.candidate, nil
}

// GetUint64 implements raft.StableStore.
func (s *Store) GetUint64(key []byte) (uint64, error) {
	if string(key) == string(keyLastVoteTerm) {
		return s.vote.term, nil
	}
	return s.WAL.GetUint64(key)
}
