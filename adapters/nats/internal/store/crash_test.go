package store

import (
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/nats-io/nats.go/jetstream"
)

// A client updates its consumer, and the server is killed between the configuration and its checksum. That is no damage.
func TestKillDuringAnUpdateKeepsTheConsumer(t *testing.T) {
	f := newFolder(t, "")
	sum := f.file("obs/mine/meta.sum")
	before, err := os.ReadFile(sum)
	check(t, err)
	f.serve("", func(js jetstream.JetStream) {
		_, err := js.UpdateConsumer(patient(t), "S", jetstream.ConsumerConfig{Durable: "mine", FilterSubject: "s.path.>", MaxAckPending: 7})
		check(t, err)
	})
	check(t, os.WriteFile(sum, before, 0o600))
	check(t, os.Chtimes(sum, time.Time{}, time.Unix(1, 0)))
	if n, got := f.prepare(Keys{}), f.read(""); n != 0 || got != whole {
		t.Errorf("%d files were damaged, and the server finds %+v", n, got)
	}
}

// A power cut leaves the configuration of a new raft group empty. Only that group is deleted.
func TestUnsyncedGroupCostsNothingElse(t *testing.T) {
	for _, key := range []string{"", "a"} {
		f := newFolder(t, key)
		group := filepath.Join(f.root(), "$SYS/_js_/C-R3F-new")
		check(t, os.MkdirAll(group, 0o700))
		check(t, os.WriteFile(filepath.Join(group, metaFile), nil, 0o600))
		if n, got := f.prepare(Keys{Current: key}), f.read(key); n != 0 || got != whole || exists(group) {
			t.Errorf("key %q: %d files were damaged, and the server finds %+v", key, n, got)
		}
	}
}
