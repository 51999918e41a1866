//go:build slow

package embedded

import (
	"math/rand/v2"
	"path/filepath"
	"testing"

	"github.com/nats-io/nats.go/jetstream"
)

func TestRaftLogOfAnAccountStreamHasSmallBlocks(t *testing.T) {
	leader, follower := startPair(t)
	defer leader.Stop()
	defer follower.Stop()
	_, err := follower.StreamAccounts().Open(1)
	noError(t, err)
	account, err := leader.StreamAccounts().Open(1)
	noError(t, err)
	await(t, "the stream exists on this server", func() bool {
		_, err := account.JetStream.CreateStream(t.Context(), jetstream.StreamConfig{Name: "S", Replicas: 2})
		return err == nil && leader.NATS.JetStreamIsStreamCurrent(account.Name, "S")
	})
	setBlockSize(account.account, accountBlockBytes)
	random, data := rand.NewChaCha8([32]byte{}), make([]byte, 100_000) // the Raft log is compressed
	for range 30 {
		_, _ = random.Read(data) // it never fails
		await(t, "the stream has the message", func() bool {
			_, err := account.JetStream.Publish(t.Context(), "S", data)
			return err == nil
		})
	}
	checkBlocks(t, filepath.Join(leader.storeDir, "*", "$SYS", "_js_", "S-*"))
}
