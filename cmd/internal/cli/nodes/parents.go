package nodes

import (
	"context"
	"errors"

	"github.com/grove-coordination/grove/sdk"
)

// emptyObject becomes the data of a parent if a validator, such as one for JSON, refuses a node without data.
const emptyObject = "{}"

// nodeCreator creates nodes. *client.Client implements it.
type nodeCreator interface {
	Create(ctx context.Context, path string, data []byte, mode sdk.CreateMode, acl []sdk.ACL) (string, error)
}

// createWithParents creates a node and its missing parents. The parents have no data, or an empty JSON object if a
// validator refuses a node without data. Parents that it has created remain if a later step fails.
func createWithParents(ctx context.Context, c nodeCreator, path string, data []byte, mode sdk.CreateMode, acl []sdk.ACL) (string, error) {
	for {
		name, err := c.Create(ctx, path, data, mode, acl)
		parent, _ := sdk.SplitPath(path)
		if !errors.Is(err, sdk.CodeNoNode) || parent == "" || parent == "/" {
			return name, err
		}
		if err := createParent(ctx, c, parent); err != nil {
			return "", err
		}
	}
}

func createParent(ctx context.Context, c nodeCreator, path string) error {
	_, err := createWithParents(ctx, c, path, nil, sdk.ModePersistent, nil)
	if errors.Is(err, sdk.CodeBadArguments) {
		if _, again := createWithParents(ctx, c, path, []byte(emptyObject), sdk.ModePersistent, nil); !errors.Is(again, sdk.CodeBadArguments) {
			err = again
		}
	}
	if errors.Is(err, sdk.CodeNodeExists) { // another client was faster
		return nil
	}
	return err
}
