package keys

import (
	"fmt"
	"math/bits"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/grove-coordination/grove/sdk"
)

// A transaction writes and asks for spans in turn. The order finds what a visit of all writes finds, in few runs.
func TestWriteOrderFindsTheWritesOfASpan(t *testing.T) {
	random := rand.New(rand.NewPCG(1, 2))
	key := func() string { return fmt.Sprintf("%03d", random.IntN(1000)) }
	var order writeOrder
	var writes []Write
	for range 1000 {
		for range random.IntN(4) {
			writes = append(writes, Write{Key: key()})
		}
		span := sdk.KeySpan{Start: key(), End: []string{key(), "", "\x00"}[random.IntN(3)]}
		var want []int
		for i := range writes {
			if span.Has(writes[i].Key) {
				want = append(want, i)
			}
		}
		if got := slices.Sorted(order.in(writes, span)); !slices.Equal(got, want) {
			t.Fatalf("the span %q has the writes %v, want %v", span, got, want)
		}
		if len(order.runs) > bits.Len(uint(len(writes))) {
			t.Fatalf("%d writes are in %d runs", len(writes), len(order.runs))
		}
	}
}
