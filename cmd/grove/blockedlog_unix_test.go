//go:build unix

package main

import (
	"io"
	"testing"
	"testing/synctest"
)

// A server that cannot start exits, although nobody reads why.
func TestFailedServerExitsWithoutAReader(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		reader, stderr := io.Pipe()
		defer reader.Close()
		if status := run(t.Context(), []string{"serve", "--timeout=1s"}, nil, io.Discard, stderr); status == 0 {
			t.Error("the status is 0")
		}
	})
}
