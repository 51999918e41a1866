package main

import (
	"crypto/sha256"
	"encoding/binary"
	"strconv"
	"strings"
	"time"

	"github.com/grove-coordination/grove/sdk"
)

// A key that expires is attached to a lease. A user has a limited number of leases, so its keys that expire at about the
// same time share one. Users share none, because a lease ends with the account that has created it. The id is the sum of
// firstLease, the part for the user, and the second of Unix time in which it ends. So every member finds the same lease.
const (
	firstLease = int64('R') << 56 // far above the ids that the server gives out
	lastLease  = firstLease + 1<<56
	secondBits = 32                   // the lowest of an id
	maxTTL     = 364 * 24 * time.Hour // rounded up, it stays below sdk.MaxLeaseTTL
	maxSteps   = 8192                 // of the rounding, in a time to live
	maxSpares  = 16                   // that a transaction tries; see spareOf
)

// userPart returns what a user adds to the ids of its leases: 24 bits of a hash of its name, or 0 without a login.
func userPart(who []sdk.Identity) int64 {
	if len(who) == 0 {
		return 0
	}
	sum := sha256.Sum256([]byte(who[0].Shown().ID))
	return int64(binary.BigEndian.Uint32(sum[:])>>8) << secondBits
}

// leaseFor returns the lease of a key that lives for ttl, without the part for the user. It rounds the end up to a second.
// For a long time to live it takes larger steps, so that steady writes with one time to live keep about maxSteps leases.
func leaseFor(now time.Time, ttl time.Duration) int64 {
	step := time.Second
	for ttl > maxSteps*step {
		step *= 2
	}
	return firstLease + now.Add(ttl+step-1).Truncate(step).Unix()
}

// spareOf returns another lease with the same end. It stands in for one from before a restore, which takes no more keys.
func spareOf(lease int64) int64 {
	return firstLease + (lease-firstLease+1<<secondBits)%(lastLease-firstLease)
}

// endOf returns when a lease ends, and whether it is one of leaseFor.
func endOf(lease int64) (time.Time, bool) {
	return time.Unix(lease&(1<<secondBits-1), 0), lease > firstLease && lease < lastLease
}

// grant returns the operation that creates a lease of leaseFor. It fails with CodeNodeExists if another key has done that.
// The ACL is open, because clients without a login share their leases.
func grant(lease int64) sdk.Op {
	end, _ := endOf(lease)
	return sdk.Op{Kind: sdk.OpGrantLease, Lease: lease, ACL: sdk.OpenACL(), TTL: max(time.Until(end).Milliseconds()+1, sdk.MinLeaseTTL)}
}

var errExpire = refusal("ERR invalid expire time")

// leaseIn returns the lease of a key that expires in a number of a unit.
func leaseIn(text string, unit time.Duration) (int64, error) {
	n, err := strconv.ParseInt(text, 10, 64)
	switch {
	case err != nil:
		return 0, errNumber
	case n <= 0 || n > int64(maxTTL/unit):
		return 0, errExpire
	}
	return leaseFor(time.Now(), time.Duration(n)*unit), nil
}

// expire is EXPIRE or PEXPIRE.
func expire(unit time.Duration) func(*tx, []string) (reply, error) {
	return func(t *tx, args []string) (reply, error) {
		lease, err := leaseIn(args[1], unit)
		if err != nil {
			return nil, err
		}
		value, err := t.get(args[0])
		if err != nil || value == nil {
			return integer(0), err
		}
		return integer(1), t.set(args[0], value, lease)
	}
}

// persist is PERSIST.
func persist(t *tx, args []string) (reply, error) {
	value, err := t.get(args[0])
	if err != nil || value == nil || t.entries[args[0]].lease == 0 {
		return integer(0), err
	}
	return integer(1), t.set(args[0], value, 0)
}

// ttl is TTL or PTTL. It rounds down, because the end of a lease was rounded up.
func ttl(unit time.Duration) func(*tx, []string) (reply, error) {
	return func(t *tx, args []string) (reply, error) {
		value, err := t.get(args[0])
		if err != nil || value == nil {
			return integer(-2), err
		}
		lease := t.entries[args[0]].lease
		if lease == 0 {
			return integer(-1), nil
		}
		end, err := t.end(args[0], lease)
		return integer(int64(max(time.Until(end), 0) / unit)), err
	}
}

// end returns when the lease of a key ends. It asks the server about a lease that another frontend has attached.
func (t *tx) end(key string, lease int64) (time.Time, error) {
	if end, ours := endOf(lease); ours {
		return end, nil
	}
	replies, err := t.tree.CallAll(t.ctx, sdk.Op{Kind: sdk.OpGetLease, Lease: lease})
	if err != nil {
		return time.Time{}, err
	}
	switch m := replies[0]; m.Code {
	case sdk.OK:
		return time.UnixMilli(m.Result.Stat.Mtime + m.Result.Attributes.TTL), nil
	case sdk.CodeNoLease:
		return time.Time{}, errAgain
	default:
		return time.Time{}, refused(key, &m)
	}
}

// options are what SET may say after the value.
type options struct {
	nx, xx, get, keep bool
	lease             int64
}

var errSyntax = refusal("ERR syntax error")

func optionsOf(words []string) (o options, err error) {
	for i := 0; i < len(words); i++ {
		switch word := strings.ToUpper(words[i]); word {
		case "NX":
			o.nx = true
		case "XX":
			o.xx = true
		case "GET":
			o.get = true
		case "KEEPTTL":
			o.keep = true
		case "EX", "PX":
			if i++; i == len(words) || o.lease > 0 {
				return o, errSyntax
			}
			if o.lease, err = leaseIn(words[i], map[string]time.Duration{"EX": time.Second, "PX": time.Millisecond}[word]); err != nil {
				return o, err
			}
		default:
			return o, errSyntax
		}
	}
	if o.nx && o.xx || o.keep && o.lease > 0 {
		return o, errSyntax
	}
	return o, nil
}
