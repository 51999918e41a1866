package nodes

import (
	"context"
	"errors"

	"github.com/grove-coordination/grove/sdk"
)

// emptyObject is the data of a parent that a validator refuses without data, as one for JSON does.
const emptyObject = "{}"

// creator creates nodes; *client.Client does it.
type creator interface {
	Create(ctx context.Context, path string, data []byte, mode sdk.CreateMode, acl []sdk.ACL) (string, error)
}

// createParents creates a node and the parents that are missing. They have no data, or an empty JSON object if a validator
// refuses a node without data. Parents that were made stay when a later step fails.
func createParents(ctx context.Context, k creator, path string, data []byte, mode sdk.CreateMode, acl []sdk.ACL) (string, error) {
	for {
		name, err := k.Create(ctx, path, data, mode, acl)
		parent, _ := sdk.SplitPath(path)
		if !errors.Is(err, sdk.CodeNoNode) || parent == "" || parent == "/" {
			return name, err
		}
		if err := createParent(ctx, k, parent); err != nil {
			return "", err
		}
	}
}

func createParent(ctx context.Context, k creator, path string) error {
	_, err := createParents(ctx, k, path, nil, sdk.ModePersistent, nil)
	if errors.Is(err, sdk.CodeBadArguments) {
		if _, again := createParents(ctx, k, path, []byte(emptyObject), sdk.ModePersistent, nil); !errors.Is(again, sdk.CodeBadArguments) {
			err = again
		}
	}
	if errors.Is(err, sdk.CodeNodeExists) { // another client was faster
		return nil
	}
	return err
}
