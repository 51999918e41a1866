package budget

import (
	"context"
	"errors"
	"fmt"
	"math"

	"github.com/grove-coordination/grove/sdk"
)

// Reserver is the memory of one request at a frontend. It keeps what it has reserved until the reply is encoded.
type Reserver interface {
	// TryReserve reports whether the request may take so many bytes in all. It does not wait, and the caller may hold locks.
	TryReserve(bytes int) bool
	// Reserve waits until the request may take so many bytes.
	Reserve(ctx context.Context, bytes int) error
	// MaxReply returns the most bytes that the request can reserve.
	MaxReply() int
}

// TooLarge says that a read needs more memory than it can ever get. It wraps sdk.ErrOverwhelmed.
type TooLarge struct{ Bytes, Limit int }

// Error names the size and the limit.
func (e *TooLarge) Error() string {
	return fmt.Sprintf("the reply would take %d MiB, and the limit is %d MiB", max(e.Bytes>>20, e.Limit>>20+1), e.Limit>>20)
}

// Unwrap returns sdk.ErrOverwhelmed.
func (e *TooLarge) Unwrap() error { return sdk.ErrOverwhelmed }

var errNoRoom = errors.New("the read must wait for memory")

// Meter counts what one read allocates. One goroutine uses it at a time. A nil Meter allows everything.
type Meter struct {
	reserver              Reserver
	used, reserved, limit int
	err                   error
}

type meterKey struct{}

// Do calls read with a context that has a [Meter], through which a host in this process reserves memory before it allocates
// it. If the budget has no room, the host gives the read up. Do then waits for the room and calls read again, so a read that
// waits holds neither memory nor a lock. With a nil reserver the read never waits.
func Do(ctx context.Context, reserver Reserver, read func(context.Context) error) error {
	m := &Meter{reserver: reserver, reserved: small}
	if reserver == nil {
		m.reserved = math.MaxInt
	}
	for metered := context.WithValue(ctx, meterKey{}, m); ; {
		m.used, m.limit, m.err = 0, math.MaxInt, nil
		err := read(metered)
		if m.err == nil {
			return err
		}
		if !errors.Is(m.err, errNoRoom) {
			return m.err
		}
		step := max(m.reserved/2, min(3*m.reserved, 8<<20)) // a read that learns its size by and by needs few attempts
		m.reserved = min(max(m.used+m.used/8, m.reserved+step), m.limit)
		if err := reserver.Reserve(ctx, m.reserved); err != nil {
			return err
		}
	}
}

// MeterOf returns the meter that [Do] has put into a context, or nil.
func MeterOf(ctx context.Context) *Meter {
	m, _ := ctx.Value(meterKey{}).(*Meter)
	return m
}

// Limit lowers the bytes that the read may take.
func (m *Meter) Limit(bytes int) {
	if m != nil {
		m.limit = min(m.limit, bytes)
	}
}

// Add reserves bytes that the caller is about to allocate, or gives them back if they are negative. It does not wait.
// After an error all calls fail, and the caller must give the read up.
func (m *Meter) Add(bytes int) error {
	if m == nil || m.err != nil {
		return m.Err()
	}
	m.used += bytes
	if m.used <= m.reserved {
		return nil
	}
	m.Limit(m.reserver.MaxReply())
	switch ahead := min(m.used+m.used/32, m.limit); {
	case m.used > m.limit:
		m.err = &TooLarge{Bytes: m.used, Limit: m.limit}
	case m.reserver.TryReserve(ahead):
		m.reserved = ahead
	default:
		m.err = errNoRoom
	}
	return m.err
}

// Err returns the first error of Add.
func (m *Meter) Err() error {
	if m == nil {
		return nil
	}
	return m.err
}
