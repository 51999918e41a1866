package core

import (
	"testing"

	"github.com/grove-coordination/grove/sdk"
)

// A member of release 0.3.0 cannot decode the writes of ClickHouse Keeper, but the reads need no log.
func TestKeepersWritesNeedLevel4(t *testing.T) {
	simulate(t, func(t *testing.T) {
		n := openNode(t, Config{ID: "n1"})
		awaitLevel(t, n)
		n.sessions.lock.Lock()
		n.sessions.state.Level = 3
		n.sessions.lock.Unlock()
		c := openClient(t, n, sdk.Login{})
		c.must(create("/a", ""))
		for _, kind := range requestKinds() {
			if op := sampleRequest(t, kind); kind.Info().Keeper && kind.Writes() {
				c.gets(sdk.CodeUnimplemented, op)
				c.gets(sdk.CodeUnimplemented, multiOf(sdk.Op{Kind: sdk.OpCheckAbsent, Path: "/b"}, op))
			} else if kind.Info().Keeper {
				c.must(op)
			}
		}
	})
}
