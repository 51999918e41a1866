package storage

import "fmt"

// leaseBytesByUser returns the memory of the leases of each user that has some.
func (m Meter) leaseBytesByUser() map[string]int64 {
	bytes := map[string]int64{}
	for use := range m.Holdings.Users() {
		if use.LeaseBytes > 0 {
			bytes[use.User] = use.LeaseBytes
		}
	}
	return bytes
}

// WhyNoLease returns why the reserve refuses a user one more lease, or "". All leases have one part of the reserve, so a
// user may add no more than it leaves to the others. Package holdings counts a lease as at least twice its weight.
func (m Meter) WhyNoLease(user string) string {
	if !m.divided() {
		return ""
	}
	held := m.Holdings.Of(user).LeaseBytes
	limit := m.Reserve.leaseBases[user] + 2*max(m.Limit(leases)-m.Stored(leases), 0)
	if held <= limit {
		return ""
	}
	return fmt.Sprintf("little memory: the leases of %s may store %d bytes, and have %d; the rest of the capacity is reserved for others",
		user, limit, held)
}
