package server

import (
	"errors"
	"log/slog"
	"slices"
	"strings"
	"testing"
)

type closerFunc func() error

func (f closerFunc) Close() error { return f() }

// The core writes to the audit log until it is closed, so the order matters, also when a part fails to close.
func TestBackendClosesInReverseOrder(t *testing.T) {
	var logged strings.Builder
	b := backend{log: slog.New(slog.NewTextHandler(&logged, nil))}
	var closed []string
	b.closeLater("audit log", closerFunc(func() error { closed = append(closed, "audit log"); return nil }))
	b.closeLater("node", closerFunc(func() error { closed = append(closed, "node"); return errors.New("no disk") }))
	b.close()
	if !slices.Equal(closed, []string{"node", "audit log"}) {
		t.Errorf("closed %q", closed)
	}
	if !strings.Contains(logged.String(), `msg="close failed" what=node error="no disk"`) {
		t.Errorf("logged %q", logged.String())
	}
}
