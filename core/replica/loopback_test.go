package replica_test

import (
	"errors"
	"io"
	"log/slog"
	"strings"
	"testing"

	"github.com/grove-coordination/grove/core/replica"
	"github.com/grove-coordination/grove/core/replica/cluster"
)

// stateless is a machine that ignores its log.
type stateless struct{}

func (stateless) Apply([]replica.Entry) error         { return nil }
func (stateless) Members([]cluster.Member)            {}
func (stateless) Lead(uint64)                         {}
func (stateless) Follow(string, uint64)               {}
func (stateless) Lost(error)                          {}
func (stateless) Report(string, []byte)               {}
func (stateless) Snapshot() (replica.Snapshot, error) { return nil, errors.ErrUnsupported }
func (stateless) Restore(io.Reader) error             { return errors.ErrUnsupported }

func TestLogWithoutAddressIsOnLoopback(t *testing.T) {
	l, err := replica.Open(replica.Config{ID: "n1", Dir: t.TempDir(), SegmentSize: 1 << 20, Logger: slog.New(slog.DiscardHandler)}, stateless{})
	if err != nil {
		t.Fatal(err)
	}
	if members := l.Status().Members; len(members) != 1 || !strings.HasPrefix(members[0].Addr, "127.0.0.1:") {
		t.Errorf("the members are %v, want one on loopback", members)
	}
	if err := l.Close(); err != nil {
		t.Error(err)
	}
}
