package maintenance

import (
	"context"

	"github.com/grove-coordination/grove/adapters/etcd/internal/mirror"
	"github.com/grove-coordination/grove/sdk"
)

// KeyStatus returns what this member has of the keys.
func (s *Service) KeyStatus(context.Context) (keys sdk.KeyStatus, _ error) {
	s.Store.Mirror.Read(func(view mirror.View) {
		usage := view.Usage()
		keys = sdk.KeyStatus{Revision: view.Revision(), Floor: view.Floor(), Keys: usage.Keys, Bytes: usage.Bytes, HistoryBytes: usage.History}
	})
	return keys, nil
}
