package accounts

import (
	"iter"
	"maps"
	"math"
	"slices"
)

// A token or an old password ends at a date, which must hold even if the cluster was down meanwhile. But the wall clock may
// be wrong. So that clock only suspends the credential, which works again when the clock is set back. The steady clock,
// which is never early, deletes it. Below feature level 5 the wall clock deletes it.

// keepSuspended is for how many milliseconds a suspended credential stays if its lifetime on the steady clock is not known.
const keepSuspended = 24 * 60 * 60 * 1000

// lifetime holds the steady times of a credential that expires.
type lifetime struct {
	Ends      int64 `json:"ends,omitempty"`      // 0 if a provider or a cluster below level 5 has made the credential
	Suspended int64 `json:"suspended,omitempty"` // when the wall clock passed its date; 0 while it works
}

// deletion returns the steady time at which the credential is deleted.
func (l lifetime) deletion() int64 {
	switch {
	case l.Ends != 0:
		return l.Ends
	case l.Suspended != 0:
		return l.Suspended + keepSuspended
	}
	return math.MaxInt64
}

// lasting returns the lifetime of a credential that ends so many milliseconds after this place.
func (p Place) lasting(ttl int64) lifetime {
	if p.Steady == 0 {
		return lifetime{}
	}
	return lifetime{Ends: p.Steady + ttl}
}

// age returns the lifetime that a credential with a date has at this place, and whether the credential stays in the table.
func (p Place) age(l lifetime, expires int64) (_ lifetime, stays bool) {
	switch {
	case p.Steady == 0:
		return l, expires > p.Time || expires == 0
	case expires > p.Time:
		l.Suspended = 0
	case l.Suspended == 0:
		l.Suspended = p.Steady
	}
	return l, p.Steady < l.deletion()
}

// Schedule says between which times no password, token or stream needs a Change with Expire.
type Schedule struct {
	resume, suspend int64 // on the wall clock
	deletion        int64 // on the steady clock
}

var emptySchedule = Schedule{resume: math.MinInt64, suspend: math.MaxInt64, deletion: math.MaxInt64}

// Due reports whether a credential may have to be suspended, resumed or deleted at these times.
func (s Schedule) Due(wall, steady int64) bool {
	return wall < s.resume || wall >= s.suspend || steady >= s.deletion
}

func (s *Schedule) add(l lifetime, expires int64) {
	s.deletion = min(s.deletion, l.deletion())
	if l.Suspended != 0 {
		s.resume = max(s.resume, expires)
	} else {
		s.suspend = min(s.suspend, expires)
	}
}

func (s *Schedule) addStream(of *stream) {
	for _, due := range []int64{of.Ends, of.Extension.Due} {
		if due != 0 {
			s.deletion = min(s.deletion, due)
		}
	}
}

// usablePasswords returns the passwords of an account without a suspended one.
func (a *account) usablePasswords() []Password {
	if len(a.Passwords) > 1 && a.Passwords[1].Suspended != 0 {
		return a.Passwords[:1]
	}
	return a.Passwords
}

// date returns the time on the wall clock at which a token stops working. A bound token stops with its password.
func (k *token) date(owner *account) int64 {
	if k.Bound && owner != nil && len(owner.Passwords) > 1 && owner.Passwords[1].Credential == k.Parent {
		return min(k.Expires, owner.Passwords[1].Expires)
	}
	return k.Expires
}

// expire suspends, resumes and deletes passwords, tokens and streams by their times, and reports whether there were any.
func (e *edit) expire() bool {
	e.schedule = emptySchedule
	for _, a := range e.accounts {
		if len(a.Passwords) > 1 {
			e.expirePassword(*a)
		}
	}
	for _, k := range e.tokens {
		e.expireToken(k)
	}
	for _, name := range slices.Sorted(maps.Keys(e.streams)) {
		e.expireStream(e.streams[name])
	}
	return e.Logins || e.OtherRights
}

// expireStream deletes a stream, or finishes its extension, if that is due.
func (e *edit) expireStream(s *stream) {
	switch {
	case s.Ends != 0 && e.at.Steady >= s.Ends:
		dropStream(e.Table, s)
	case s.Extension.Due != 0 && e.at.Steady >= s.Extension.Due:
		e.finishExtension(*s)
	default:
		e.schedule.addStream(s)
		return
	}
	e.StreamsChanged, e.OtherRights = e.at.Zxid, true
}

func (e *edit) expirePassword(a account) {
	old := a.Passwords[1]
	switch now, stays := e.at.age(old.lifetime, old.Expires); {
	case !stays:
		a.Passwords = slices.Clip(a.Passwords[:1])
	case now != old.lifetime:
		old.lifetime = now
		a.Passwords = []Password{a.Passwords[0], old}
	default:
		e.schedule.add(now, old.Expires)
		return
	}
	e.Table.putAccount(&a)
	e.Logins = true
}

func (e *edit) expireToken(k *token) {
	date := k.date(e.accounts[k.Account])
	switch now, stays := e.at.age(k.lifetime, date); {
	case !stays, now.Suspended != 0 && k.External && !k.Revoked: // the next login records a provider's token again
		e.dropToken(k.ID)
	case now != k.lifetime:
		changed := *k
		changed.lifetime = now
		e.putToken(&changed)
	default:
		e.schedule.add(now, date)
		return
	}
	e.Logins = true
}

// dropSuspended deletes the suspended token with the earliest date among some ids, and reports whether there was one.
// It keeps the revoked token of a provider, which would work again.
func (e *edit) dropSuspended(ids iter.Seq[string]) bool {
	var first *token
	for id := range ids {
		k := e.tokens[id]
		if k.Suspended != 0 && !k.Revoked && (first == nil || k.Expires < first.Expires || k.Expires == first.Expires && id < first.ID) {
			first = k
		}
	}
	if first != nil {
		e.dropToken(first.ID)
	}
	return first != nil
}
