package service

import (
	"errors"

	"github.com/grove-coordination/grove/sdk"
)

const maxNewParents = 512 << 10 // bytes of the paths of the parents that one request creates

// checkNewParents returns an error if a put would create a parent outside nats.writes. The host judges a put only by its
// own path, and does not reveal the grant. So checkNewParents names the missing parents in a transaction that always fails.
func (h *handler) checkNewParents(ops []sdk.Op) error {
	missing, err := h.missingParents(ops)
	if err != nil || len(missing) == 0 {
		return err
	}
	probe := []sdk.Op{{Kind: sdk.OpCheck, Path: missing[0], Version: sdk.AnyVersion}, {Kind: sdk.OpCheckAbsent, Path: missing[0]}}
	for _, path := range missing {
		probe = append(probe, sdk.Op{Kind: sdk.OpPut, Path: path})
	}
	result, err := h.session.Do(h.ctx, sdk.Op{Kind: sdk.OpMulti, Ops: probe})
	if len(result.Multi) > 0 { // the host has passed it on
		return nil
	}
	return err
}

// missingParents returns the parents that the puts would create, as far as the session may read them.
func (h *handler) missingParents(ops []sdk.Op) (missing []string, err error) {
	seen, size := map[string]bool{"/": true}, 0
	for i := range ops {
		if ops[i].Kind != sdk.OpPut {
			continue
		}
		for path := parentOf(ops[i].Path); !seen[path]; path = parentOf(path) {
			seen[path] = true
			_, err := h.session.Do(h.ctx, sdk.Op{Kind: sdk.OpExists, Path: path})
			if err == nil || errors.Is(err, sdk.CodeNoAuth) {
				break
			}
			if !errors.Is(err, sdk.CodeNoNode) {
				return nil, err
			}
			size += len(path)
			if size > maxNewParents {
				return nil, sdk.CodeTooLarge
			}
			missing = append(missing, path)
		}
	}
	return missing, nil
}

// parentOf returns the parent of a path, which ends with a slash if the name of a sequential node is only its number.
func parentOf(path string) string {
	parent, _ := sdk.SplitPath(path + "0")
	return parent
}
