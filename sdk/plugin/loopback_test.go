package plugin_test

import (
	"context"
	"net"
	"strings"
	"testing"
	"time"

	"github.com/grove-coordination/grove/sdk/plugin"
)

func TestListenerWithoutAddressIsOnLoopback(t *testing.T) {
	var l plugin.Listener
	ctx, stop := context.WithCancel(t.Context())
	defer stop()
	ended := make(chan error, 1)
	go func() { ended <- l.ListenAndServe(ctx, "test", "", func(context.Context, net.Conn) {}) }()
	where, err := l.Ready()
	for ; err != nil; where, err = l.Ready() {
		select {
		case err := <-ended:
			t.Fatal(err)
		case <-time.After(time.Millisecond):
		}
	}
	if !strings.HasPrefix(where, "test://127.0.0.1:") {
		t.Errorf("the frontend listens on %s", where)
	}
	stop()
	if err := <-ended; err != nil {
		t.Error(err)
	}
}
