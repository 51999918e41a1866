//go:build slow

package server

import (
	"context"
	"testing"
)

// Nobody reads the banner or the log. The server stops all the same.
func TestServerStopsWithoutReaders(t *testing.T) {
	ctx, stop := context.WithCancel(t.Context())
	blocked := writerFunc(func(string) { <-t.Context().Done() })
	banner := writerFunc(func(text string) { stop(); blocked(text) })
	if err := Run(ctx, testConfig(t), Options{Out: banner, Log: blocked}); err != nil {
		t.Error(err)
	}
}
