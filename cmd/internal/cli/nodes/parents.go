package nodes

import (
	"context"
	"errors"
	"fmt"
	"strings"

	"github.com/grove-coordination/grove/cmd/internal/data/subtree"
	"github.com/grove-coordination/grove/sdk"
)

// emptyObject becomes the data of a parent if a validator, such as one for JSON, refuses a node without data.
const emptyObject = "{}"

// parentCreator creates a node and its missing parents.
type parentCreator struct {
	client  sdk.Doer
	acl     []sdk.ACL // of the parents; nil gives them that of the node above
	created []string  // the parents that it has created, from the top down
}

// create carries out a create, and creates the missing parents. They have no data, or an empty JSON object if a validator
// refuses a node without data. Parents that it has created remain if a later step fails.
func (p *parentCreator) create(ctx context.Context, op sdk.Op) (string, error) {
	for {
		result, err := createNode(ctx, p.client, op)
		if !errors.Is(err, sdk.CodeNoNode) || strings.LastIndexByte(op.Path, '/') <= 0 {
			return result.Path, err
		}
		missing, err := sdk.MissingParents(ctx, p.client, op.Path)
		if err == nil {
			err = checkParentBytes(missing)
		}
		for i := 0; i < len(missing) && err == nil; i++ {
			err = p.createParent(ctx, missing[i])
		}
		if err != nil && !errors.Is(err, sdk.CodeNoNode) { // another client may have deleted a parent meanwhile
			return "", err
		}
	}
}

// checkParentBytes refuses parents whose paths are too long together.
func checkParentBytes(parents []string) error {
	size := 0
	for _, parent := range parents {
		if size += len(parent); size > subtree.MaxParentBytes {
			return fmt.Errorf("create: %w", subtree.ErrTooDeep)
		}
	}
	return nil
}

func (p *parentCreator) createParent(ctx context.Context, path string) error {
	op := sdk.Op{Kind: sdk.OpCreate, Path: path, ACL: p.acl}
	_, err := createNode(ctx, p.client, op)
	if errors.Is(err, sdk.CodeBadArguments) {
		op.Data = []byte(emptyObject)
		if _, again := createNode(ctx, p.client, op); !errors.Is(again, sdk.CodeBadArguments) {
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

// adviseCreate extends the error of a command that changes only nodes that exist.
func adviseCreate(err error) error {
	if errors.Is(err, sdk.CodeNoNode) {
		return fmt.Errorf("%w; 'grove create -p' creates it with its parents", err)
	}
	return err
}
