package revisions

import (
	"fmt"
	"testing"

	"github.com/grove-coordination/grove/sdk"
)

// BenchmarkDecode measures a block of 1,000 events.
func BenchmarkDecode(b *testing.B) {
	var p page
	for i := range int64(1000) {
		key := sdk.Key{Key: fmt.Sprint("/pods/", i), Data: make([]byte, 100)}
		key.Created, key.Modified, key.Writes = 100_000, 200_000+i, 2
		p.add(position{200_000 + i, 0}, &sdk.KeyEvent{Key: key, Previous: &key}, false)
	}
	for b.Loop() {
		if _, err := newPage(p.content, position{200_000, 0}); err != nil {
			b.Fatal(err)
		}
	}
}
