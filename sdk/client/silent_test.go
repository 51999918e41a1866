package client_test

import (
	"context"
	"errors"
	"net"
	"testing"
	"testing/synctest"
	"time"

	"github.com/grove-coordination/grove/sdk/client"
)

func TestDialNamesTheServerThatTookTheTime(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		silent := errors.New("the server is silent")
		dial := func(ctx context.Context, _, _ string) (net.Conn, error) {
			if ctx.Err() != nil {
				return nil, errors.New("the lookup has timed out")
			}
			<-ctx.Done()
			return nil, silent
		}
		ctx, cancel := context.WithTimeout(t.Context(), 100*time.Millisecond)
		defer cancel()
		_, err := client.Dial(ctx, client.Config{Servers: []string{"a:1", "b:1"}, Dial: dial})
		if !errors.Is(err, silent) {
			t.Errorf("the error is %v", err)
		}
	})
}
