package core

import (
	"fmt"
	"math"

	"github.com/grove-coordination/grove/sdk"
	"github.com/grove-coordination/grove/sdk/budget"
)

// keyBytes is about the memory that a key takes in a result and in the reply made of it, beside its name and its value.
const keyBytes = 240

// resultMemory reserves the memory of one result of ReadKeys, and of one encoded copy of it.
type resultMemory struct {
	meter *budget.Meter
	bytes int
	limit int64 // sdk.KeyRequest.MaxBytes
}

// Reserve implements keys.Options.Memory.
func (m *resultMemory) Reserve(keys, nameBytes int) error {
	bytes := keys*keyBytes + nameBytes
	if err := m.checkLimit(bytes); err != nil {
		return err
	}
	m.bytes += bytes
	return m.meter.Add(bytes)
}

// checkLimit returns an error if the result would exceed the limit of the request with some more bytes.
func (m *resultMemory) checkLimit(more int) error {
	if m.limit > 0 && int64(m.bytes+more) > m.limit {
		return fmt.Errorf("%w: the keys take more than the limit of %d bytes", sdk.CodeTooLarge, m.limit)
	}
	return nil
}

// discard gives the memory of a failed attempt back. It returns an error if the read must be given up.
func (m *resultMemory) discard() error { return m.Reserve(0, -m.bytes) }

// valueBytes returns the size of the values in a result, which may be nil.
func valueBytes(result *sdk.KeyResult) (bytes int) {
	for i := 0; result != nil && i < len(result.Steps); i++ {
		step := &result.Steps[i]
		bytes += valueBytes(step.Txn)
		for j := range step.Keys {
			bytes += len(step.Keys[j].Data)
		}
	}
	return bytes
}

// maxRead returns the bytes that one read may take: the memory that the data leaves. The capacity is two fifths of it all.
func (g *memoryGuard) maxRead() int {
	capacity := g.own.Load().Steady
	if capacity <= 0 {
		return math.MaxInt
	}
	return int(min(capacity/2*5-min(g.gate.Data(), capacity), math.MaxInt))
}
