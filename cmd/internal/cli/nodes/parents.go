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

// parentCreator creates a node and its missing parents.
type parentCreator struct {
	client  nodeCreator
	acl     []sdk.ACL // of the parents; nil leaves them open
	created []string  // the parents that it has created, from the top down
}

// create creates a node and its missing parents. The parents have no data, or an empty JSON object if a validator refuses a
// node without data. Parents that it has created remain if a later step fails.
func (p *parentCreator) create(ctx context.Context, path string, data []byte, mode sdk.CreateMode, acl []sdk.ACL) (string, error) {
	for {
		name, err := p.client.Create(ctx, path, data, mode, acl)
		parent, _ := sdk.SplitPath(path)
		if !errors.Is(err, sdk.CodeNoNode) || parent == "" || parent == "/" {
			return name, err
		}
		if err := p.createParent(ctx, parent); err != nil {
			return "", err
		}
	}
}

func (p *parentCreator) createParent(ctx context.Context, path string) error {
	_, err := p.create(ctx, path, nil, sdk.ModePersistent, p.acl)
	if errors.Is(err, sdk.CodeBadArguments) {
		if _, again := p.create(ctx, path, []byte(emptyObject), sdk.ModePersistent, p.acl); !errors.Is(again, sdk.CodeBadArguments) {
			err = again
		}
	}
	if err == nil {
		p.created = append(p.created, path)
	}
	if errors.Is(err, sdk.CodeNodeExists) { // another client was faster
		return nil
	}
	return err
}
