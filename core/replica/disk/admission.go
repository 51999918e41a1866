package disk

import "errors"

// A node without data may get the name of an earlier member. A member that missed the removal of that one still counts it as
// a voter, and so does the node itself while it has copied only the beginning of the log. Together they could elect a leader
// that lacks committed entries. So the node supports no candidate, not even itself, whose log ends before its admission.

// Keys in the meta store for the position of the admission.
var keyAdmittedTerm, keyAdmittedIndex = []byte("GroveAdmittedTerm"), []byte("GroveAdmittedIndex")

// SetAdmitted notes that the leader of a term has admitted this node with the member list of an index.
func (s *Store) SetAdmitted(term, index uint64) error {
	s.admitted.Store(&position{term, index})
	return errors.Join(s.setNumber(keyAdmittedIndex, index), s.setNumber(keyAdmittedTerm, term))
}

// ForgetAdmission lets a node that was admitted, but has got no entry, vote in a new cluster.
func (s *Store) ForgetAdmission() error {
	if s.admitted.Swap(nil) == nil && s.noVote.Load() == 0 {
		return nil
	}
	return errors.Join(s.RefuseVotes(0), s.setNumber(keyAdmittedTerm, 0))
}

// readAdmitted is called when the store is opened.
func (s *Store) readAdmitted() error {
	term, err := s.number(keyAdmittedTerm)
	index, indexErr := s.number(keyAdmittedIndex)
	if term != 0 {
		s.admitted.Store(&position{term, index})
	}
	return errors.Join(err, indexErr)
}

// BeforeAdmission reports whether a log that ends at a position lacks the admission of this node.
func (s *Store) BeforeAdmission(term, index uint64) bool {
	at := s.admitted.Load()
	return at != nil && position{term, index}.before(*at)
}

// LacksAdmission reports whether this node has not copied the log up to its admission yet.
func (s *Store) LacksAdmission() bool { return s.admitted.Load() != nil && s.BeforeAdmission(s.End()) }
