package logins

import (
	"net/netip"
	"time"
)

// The limits of failed logins. The manual has them too.
const (
	FailureDelay = 200 * time.Millisecond // before the answer to a failed login; kazoo needs it to report a refusal as such
	Burst        = 10                     // failures of a user from an address before the right password waits too
	Interval     = 500 * time.Millisecond // between two failures after those
	MaxWait      = time.Second            // of a login for its turn; well below the time after which a client misses a ping
	MaxAddresses = 4096                   // that are remembered
	MaxUsers     = 16                     // that are remembered for an address; further ones share an allowance
)

// allowance is a token bucket, stored as the time at which it is full again.
type allowance struct{ full time.Time }

// wait returns the time until the bucket has a token, if it gets one at each interval.
func (a allowance) wait(now time.Time, interval time.Duration) time.Duration {
	if a.unused(now) {
		return 0
	}
	return max(0, a.full.Sub(now)-(Burst-1)*interval)
}

func (a allowance) unused(now time.Time) bool { return !a.full.After(now) }

// take removes a token, which may be one that the bucket gets later.
func (a *allowance) take(now time.Time, interval time.Duration) {
	if a.unused(now) {
		a.full = now
	}
	a.full = a.full.Add(interval)
}

// origin holds the allowances of one address.
type origin struct {
	users  map[uint64]*allowance // by the hash of the name
	others allowance             // of the users for which the map has no room
	full   time.Time             // when all allowances are full again
}

// allowanceOf returns the allowance of a user. A user without one gets a new one, which is stored only if keep is set.
func (o *origin) allowanceOf(user uint64, now time.Time, keep bool) *allowance {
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
type throttle struct{ origins map[netip.Prefix]*origin }

// turn returns how long a login must wait, or false if it must be refused. A refused login uses no allowance, because its
// client learns nothing about the password.
func (t *throttle) turn(address string, user uint64, failed bool, now time.Time) (time.Duration, bool) {
	network := networkOf(address)
	o := t.origins[network]
	if o == nil && !failed {
		return 0, true
	}
	if o == nil {
		o = t.add(network, now)
	}
	a := o.allowanceOf(user, now, failed)
	wait := a.wait(now, Interval)
	if wait > MaxWait {
		return 0, false
	}
	if failed {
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
	o := &origin{users: make(map[uint64]*allowance)}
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
