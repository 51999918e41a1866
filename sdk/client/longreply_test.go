package client

import (
	"bytes"
	"encoding/binary"
	"errors"
	"net"
	"testing"
	"time"

	"github.com/grove-coordination/grove/sdk"
	"github.com/grove-coordination/grove/sdk/shared/wire"
)

// A read whose reply is too long fails for good. The outcome of a write stays unknown.
func TestReplyBeyondTheLimit(t *testing.T) {
	for kind, want := range map[sdk.OpKind]error{sdk.OpGetChildren: sdk.CodeMarshallingError, sdk.OpDelete: sdk.CodeConnectionLoss} {
		near, _ := net.Pipe()
		c := newConn(near, wire.NewReader(bytes.NewReader(binary.BigEndian.AppendUint32(nil, replyLimit+1)), replyLimit), time.Minute)
		call, err := c.send(t.Context(), &sdk.Op{Kind: kind, Path: "/a"}, nil)
		c.takeBatch(nil) // the request counts as written
		if err = errors.Join(err, c.serve(t.Context(), new(memory))); err != nil {
			t.Fatal(err)
		}
		if _, err := call.wait(); !errors.Is(err, want) {
			t.Errorf("%v: %v, want %v", kind, err, want)
		}
	}
}
