package kerberos

import (
	"errors"
	"fmt"
	"time"

	"github.com/jcmturner/gokrb5/v8/iana/errorcode"
	"github.com/jcmturner/gokrb5/v8/keytab"
	"github.com/jcmturner/gokrb5/v8/messages"
)

// lacks returns why the keytab has no key that opens a ticket.
func (s *Server) lacks(keys *keytab.Keytab, ticket *messages.Ticket) error {
	wanted, owner := principal{ticket.SName.NameString, ticket.Realm}, s.ownerOf(ticket)
	known, newest, sameVersion := false, uint32(0), false
	for _, entry := range keys.Entries {
		if !owner.equal(principal{entry.Principal.Components, entry.Principal.Realm}) {
			continue
		}
		known, newest = true, max(newest, entry.KVNO)
		sameVersion = sameVersion || ticket.EncPart.KVNO == 0 || entry.KVNO == uint32(ticket.EncPart.KVNO)
	}
	switch {
	case !known:
		return fmt.Errorf("the client has a ticket for %.200q, and %s has no key of it", wanted, s.cfg.Keytab)
	case !sameVersion:
		return fmt.Errorf("the client has a ticket for version %d of the key of %s, and the newest in %s is %d; "+
			"export the keytab again, or let the client get a new ticket", ticket.EncPart.KVNO, owner, s.cfg.Keytab, newest)
	}
	return fmt.Errorf("%s has no key of %s with the encryption type %d; export the keytab again", s.cfg.Keytab, owner, ticket.EncPart.EType)
}

// explain says why a ticket is refused for which there is a key.
func (s *Server) explain(request *messages.APReq, err error) error {
	part := &request.Ticket.DecryptedEncPart
	if len(part.Key.KeyValue) == 0 {
		return fmt.Errorf("the key of %s in %s is not the one that the KDC has; export the keytab again",
			principal{request.Ticket.SName.NameString, request.Ticket.Realm}, s.cfg.Keytab)
	}
	client := principal{part.CName.NameString, part.CRealm}
	var refusal messages.KRBError
	errors.As(err, &refusal)
	now := time.Now()
	switch refusal.ErrorCode {
	case errorcode.KRB_AP_ERR_SKEW:
		return fmt.Errorf("%s: the clocks of the client and of this server differ by %s, and Kerberos allows %s",
			client, now.Sub(request.Authenticator.CTime).Abs().Round(time.Second), MaxSkew)
	case errorcode.KRB_AP_ERR_TKT_EXPIRED:
		return fmt.Errorf("%s: the ticket has ended %s ago by the clock of this server", client, now.Sub(part.EndTime).Round(time.Second))
	case errorcode.KRB_AP_ERR_TKT_NYV:
		return fmt.Errorf("%s: the ticket begins in %s by the clock of this server", client, part.StartTime.Sub(now).Round(time.Second))
	case errorcode.KRB_AP_ERR_BADADDR:
		return fmt.Errorf("%s: the ticket is for another address than that of the client", client)
	}
	return fmt.Errorf("%s: the client does not have the key of its ticket", client)
}
