package cli

import (
	"errors"
	"net"
	"testing"
	"testing/synctest"
	"time"
)

func TestRetryWaitsOnlyForAServerThatDoesNotListen(t *testing.T) {
	down := &net.OpError{Op: "dial", Err: errors.New("connection refused")}
	refused := &net.OpError{Op: "remote error", Err: errors.New("tls: bad certificate")}
	for name, story := range map[string]struct {
		retry   bool
		failure error
		lasts   time.Duration
		want    error
	}{
		"the server starts in time":   {true, down, 3 * time.Second, nil},
		"the server starts too late":  {true, down, time.Minute, down},
		"the server refuses a client": {true, refused, time.Second, refused},
		"the flag is not set":         {false, down, time.Second, down},
	} {
		synctest.Test(t, func(t *testing.T) {
			conn, end := Connection{Timeout: 10 * time.Second, retry: story.retry}, time.Now().Add(story.lasts)
			got := conn.AwaitStart(t.Context(), IsUnreachable, func() error {
				if time.Now().Before(end) {
					return story.failure
				}
				return nil
			})
			if !errors.Is(got, story.want) {
				t.Errorf("%s: %v, want %v", name, got, story.want)
			}
		})
	}
}
