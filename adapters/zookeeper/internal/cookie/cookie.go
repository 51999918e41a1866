package cookie

import "time"

// The flags of a cookie.
const (
	Last   = 1 << 32 // the server closes the connection after the reply
	SASL   = 1 << 33 // the request was a step of a SASL login that failed
	Keeper = 1 << 34 // the outlet changes the reply for a client of ClickHouse Keeper
)

// Drained is the cookie of the operation that follows the last request when the server stops. No request has all flags.
const Drained = Last | SASL | Keeper

const (
	clockShift = 35
	clockMask  = 1<<(64-clockShift) - 1
)

// New returns the cookie of a request that arrived at clock.
func New(xid int32, flags, clock uint64) uint64 {
	return uint64(uint32(xid)) | flags | clock<<clockShift
}

// Xid returns the number that the client gave the request.
func Xid(cookie uint64) int32 { return int32(uint32(cookie)) }

// Age returns how long before clock the request arrived.
func Age(cookie, clock uint64) time.Duration {
	return time.Duration((clock-cookie>>clockShift)&clockMask) * time.Microsecond
}
