package client

import (
	"bytes"
	"errors"
	"testing"
	"time"

	"github.com/grove-coordination/grove/sdk"
	"github.com/grove-coordination/grove/sdk/shared/wire"
)

// A call and a ping come after the request that closes the session. The connection sends neither.
func TestNothingFollowsTheLastRequest(t *testing.T) {
	c := newConn(nil, nil, time.Minute)
	if _, err := c.send(t.Context(), &sdk.Op{Kind: sdk.OpCloseSession}, nil); err != nil {
		t.Fatal(err)
	}
	last := bytes.Clone(c.out)
	if _, err := c.send(t.Context(), &sdk.Op{Kind: sdk.OpExists, Path: "/"}, nil); !errors.Is(err, ErrClosed) {
		t.Errorf("a later call: %v", err)
	}
	c.prime(wire.XidPing, &sdk.Op{Kind: sdk.OpPing})
	if !bytes.Equal(c.out, last) {
		t.Errorf("%d bytes follow the last request", len(c.out)-len(last))
	}
}
