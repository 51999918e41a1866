package session

// receipts tell how far the client of a connection has read. Served.mu guards them.
type receipts struct {
	confirmed  int64 // see Served.Confirm; 0 for nothing
	untold     int64 // zxid of the first event that came after the end
	watchesSet int64 // zxid at which the client has last set watches again
	pinged     bool  // a ping has come
}

// Confirm implements sdk.Confirmer.
func (s *Served) Confirm(zxid int64) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.receipts.confirmed = zxid
}

// ReadUpTo is the zxid up to which the client has read all events of the watches that it has set here, or 0 if that is not
// known. All reports whether it had set all its watches: the client of a new session has no others, and the client of a
// resumed one sets them again before it sends its first ping. Call it when the service has ended, with the state held.
func (s *Served) ReadUpTo() (zxid int64, all bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.receipts.readUpTo(s.core.Zxid(), &s.outbox), s.epoch == 0 || s.receipts.pinged
}

// Answered reports whether the client has shown that it has read the answer to its request for the session: before that, it
// sends neither pings nor writes.
func (s *Served) Answered() bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.receipts.pinged || s.nextSeq > 0
}

func (r *receipts) readUpTo(applied int64, unread *outbox) int64 {
	if r.confirmed <= r.watchesSet { // the client may not have read what it was told when it set its watches again
		return 0
	}
	upTo := min(r.confirmed, applied)
	if r.untold > 0 {
		upTo = min(upTo, r.untold-1)
	}
	for _, m := range unread.items[unread.head:] {
		if m.Event != nil && m.Event.Zxid > 0 { // an event that makes up for a one-shot watch has none
			upTo = min(upTo, m.Event.Zxid-1)
		}
	}
	return upTo
}
