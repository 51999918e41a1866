package kerberos

import (
	"slices"

	"github.com/jcmturner/gokrb5/v8/keytab"
	"github.com/jcmturner/gokrb5/v8/messages"
)

// keyFor returns a keytab with the one key that may open a ticket, under the ticket's version. As in Java, that is the key
// with the ticket's version, or else one with the version 0, or else the newest of the ticket's encryption type. A keytab
// that was made from a password, as for Active Directory, has a version that its author chose. The result has no entries if
// there is no such key. exact is false if the key's own version is another one.
func (s *Server) keyFor(keys *keytab.Keytab, ticket *messages.Ticket) (only *keytab.Keytab, exact bool) {
	owner, wanted := s.ownerOf(ticket), uint32(ticket.EncPart.KVNO)
	rank := func(version uint32) int64 {
		switch {
		case wanted != 0 && version == wanted:
			return 1 << 33
		case wanted != 0 && version == 0:
			return 1 << 32
		}
		return int64(version)
	}
	only = keytab.New()
	for i, entry := range keys.Entries {
		if entry.Key.KeyType != ticket.EncPart.EType || !owner.equal(principal{entry.Principal.Components, entry.Principal.Realm}) {
			continue
		}
		if len(only.Entries) > 0 {
			best := only.Entries[0]
			if rank(entry.KVNO) < rank(best.KVNO) || entry.KVNO == best.KVNO && !entry.Timestamp.After(best.Timestamp) {
				continue
			}
		}
		only.Entries = slices.Clone(keys.Entries[i : i+1])
	}
	if len(only.Entries) == 0 {
		return only, false
	}
	exact = wanted == 0 || only.Entries[0].KVNO == wanted
	only.Entries[0].KVNO = wanted
	return only, exact
}

// ownerOf returns the principal whose key must open a ticket.
func (s *Server) ownerOf(ticket *messages.Ticket) principal {
	if len(s.principal.parts) > 0 {
		return principal{s.principal.parts, ticket.Realm}
	}
	return principal{ticket.SName.NameString, ticket.Realm}
}
