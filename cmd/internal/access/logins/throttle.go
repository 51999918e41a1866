package logins

import (
	"net/netip"
	"slices"
	"time"
)

// The limits of failed logins. The manual has those that a user notices.
const (
	FailureDelay = 200 * time.Millisecond // before the answer to a failed login; kazoo needs it to report a refusal as such
	Burst        = 10                     // failures of a user from an address before the right password waits too
	ResumedBurst = 100                    // the same for resumed sessions, which all return at once when a member stops
	Interval     = 500 * time.Millisecond // between two failures after those
	MaxWait      = time.Second            // of a login for its turn; well below the time after which a client misses a ping
	MaxAddresses = 4096                   // that are remembered
	MaxUsers     = 16                     // that are remembered for an address; further ones share an allowance
	MaxPasswords = 8                      // wrong ones that are remembered for an allowance
)

// allowance is a token bucket, stored as the time at which it is full again.
type allowance struct{ full time.Time }

// wait returns the time until the bucket has a token, if it holds burst of them and gets one at each interval.
func (a allowance) wait(now time.Time, burst int, interval time.Duration) time.Duration {
	if a.unused(now) {
		return 0
	}
	return max(0, a.full.Sub(now)-time.Duration(burst-1)*interval)
}

func (a allowance) unused(now time.Time) bool { return !a.full.After(now) }

// take removes a token, which may be one that the bucket gets later.
func (a *allowance) take(now time.Time, interval time.Duration) {
	if a.unused(now) {
		a.full = now
	}
	a.full = a.full.Add(interval)
}

// account holds the failures of one user from one address.
type account struct {
	allowance
	wrong [MaxPasswords]uint64 // the hashes of the last passwords that have used the allowance, the newest first
}

// remember adds the hash of a wrong password, and forgets the oldest one.
func (a *account) remember(password uint64) {
	copy(a.wrong[1:], a.wrong[:])
	a.wrong[0] = password
}

// origin holds the accounts of one address.
type origin struct {
	users  map[uint64]*account // by the hash of the name
	others account             // of the users for which the map has no room
	full   time.Time           // when all allowances are full again
}

// accountOf returns the account of a user. A user without one gets a new one, which is stored only if keep is set.
func (o *origin) accountOf(user uint64, now time.Time, keep bool) *account {
	if a := o.users[user]; a != nil {
		return a
	}
	for name, a := range o.users {
		if a.unused(now) {
			delete(o.users, name)
		}
	}
	if len(o.users) == MaxUsers {
		return &o.others
	}
	a := new(o.others) // the user may have failed there, and must not start afresh
	if keep {
		o.users[user] = a
	}
	return a
}

// throttle decides how long logins wait. It is not safe for concurrent use.
type throttle struct {
	burst   int
	origins map[netip.Prefix]*origin
}

// login holds what a throttle needs to know about a login.
type login struct {
	address  string
	user     uint64 // a hash
	password uint64 // a hash; 0 if the password is not known
	failed   bool
}

// turn returns how long a login must wait, or false if it must be refused. A login uses no allowance if its client learns
// nothing new about the password: if it is refused, or repeats a wrong password that was admitted before.
func (t *throttle) turn(l login, now time.Time) (time.Duration, bool) {
	network := networkOf(l.address)
	o := t.origins[network]
	if o == nil && !l.failed {
		return 0, true
	}
	if o == nil {
		o = t.add(network, now)
	}
	a := o.accountOf(l.user, now, l.failed)
	if l.failed && l.password != 0 && slices.Contains(a.wrong[:], l.password) {
		return 0, true
	}
	wait := a.wait(now, t.burst, Interval)
	if wait > MaxWait {
		return 0, false
	}
	if l.failed {
		if l.password != 0 {
			a.remember(l.password)
		}
		if a.take(now, Interval); a.full.After(o.full) {
			o.full = a.full
		}
	}
	return wait, true
}

// add remembers another address. If there is no room, it forgets those whose failures are over, or else the one whose
// failures are over first.
func (t *throttle) add(network netip.Prefix, now time.Time) *origin {
	if t.origins == nil {
		t.origins = make(map[netip.Prefix]*origin)
	}
	if len(t.origins) == MaxAddresses {
		var first netip.Prefix
		var earliest *origin
		for known, o := range t.origins {
			if earliest == nil || o.full.Before(earliest.full) {
				first, earliest = known, o
			}
			if !o.full.After(now) {
				delete(t.origins, known)
			}
		}
		delete(t.origins, first)
	}
	o := &origin{users: make(map[uint64]*account)}
	t.origins[network] = o
	return o
}

// networkOf returns the addresses that count as one client: an IPv4 address, or the /64 of an IPv6 address, of which a host
// can take any. All clients without a known address count as one.
func networkOf(address string) netip.Prefix {
	ip, err := netip.ParseAddr(address)
	if err != nil {
		return netip.Prefix{}
	}
	ip = ip.Unmap()
	network, _ := ip.Prefix(min(ip.BitLen(), 64)) // the length fits the address
	return network
}
