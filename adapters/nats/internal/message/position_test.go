package message

import (
	"testing"

	"github.com/nats-io/nats.go"
)

func FuzzPositionOf(f *testing.F) {
	f.Add("1", "0", "1")
	f.Add("-1", "1", "0")
	f.Add("9223372036854775807", "x", "")
	f.Fuzz(func(t *testing.T, zxid, index, size string) {
		at, err := PositionOf(nats.Header{HeaderZxid: {zxid}, HeaderIndex: {index}, HeaderSize: {size}})
		if err == nil && (at.Index < 0 || at.Index >= at.Size || at.EndsTransaction() != (at.Index == at.Size-1)) {
			t.Errorf("%q %q %q is %+v", zxid, index, size, at)
		}
	})
}
