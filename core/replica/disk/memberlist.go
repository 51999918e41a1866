package disk

import "github.com/grove-coordination/grove/core/replica/cluster"

// Keys in the meta store. Earlier releases ignore them.
var (
	keyMemberList   = []byte("GroveMemberList")   // see MemberList
	keyNewAddresses = []byte("GroveNewAddresses") // see MemberList
)

// MemberList returns the id of the member list that was in the configuration at the last start; 0 if none was noted. pending
// is true while the log may still lack the addresses of that list.
func (s *Store) MemberList() (list cluster.ID, pending bool, err error) {
	id, err := s.number(keyMemberList)
	if err != nil {
		return 0, false, err
	}
	flag, err := s.number(keyNewAddresses)
	return cluster.ID(id), flag != 0, err
}

// SetMemberList notes what MemberList returns. It writes pending first, so a crash cannot leave a new list that is not
// pending.
func (s *Store) SetMemberList(list cluster.ID, pending bool) error {
	var flag uint64
	if pending {
		flag = 1
	}
	if err := s.setNumber(keyNewAddresses, flag); err != nil {
		return err
	}
	return s.setNumber(keyMemberList, uint64(list))
}
