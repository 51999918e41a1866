package gate

import (
	"github.com/grove-coordination/grove/core/state/feature"
	"github.com/grove-coordination/grove/sdk"
)

// checkLevel refuses an operation that the log may have only at a higher feature level than that of the cluster.
func (s *Session) checkLevel(_ []sdk.Identity, op *sdk.Op) *sdk.Rejection {
	if level := feature.Level(op.Kind.Info().Level); level > feature.Floor && level > s.cfg.Store.Level() {
		return &sdk.Rejection{Op: -1, Code: sdk.CodeUnimplemented}
	}
	return nil
}
