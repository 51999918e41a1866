package store

import (
	"context"
	"errors"
	"slices"

	"github.com/grove-coordination/grove/sdk"
)

// prepareRoot creates the root if it is missing, has its revisions counted, and returns its Stat. It acts as a superuser,
// because the parent may be closed; the grant of the plugin confines that to the root.
func prepareRoot(ctx context.Context, host sdk.Host, config Config) (sdk.Stat, error) {
	ctx, cancel := context.WithTimeout(ctx, Timeout)
	defer cancel()
	super := sdk.NewReopeningCaller(host, sdk.Login{Identities: []sdk.Identity{sdk.Super}})
	defer super.Close()
	path := string(config.Root)
	if _, err := super.Do(ctx, sdk.Op{Kind: sdk.OpSync, Path: path}); err != nil {
		return sdk.Stat{}, err
	}
	for {
		node, err := super.Do(ctx, sdk.Op{Kind: sdk.OpGetNode, Path: path})
		switch {
		case errors.Is(err, sdk.CodeNoNode):
			err = createRoot(ctx, super, config)
		case err == nil && node.Attributes.Revision == 1 && !config.Reopened:
			return node.Stat, skipRevisions(ctx, host, super, config)
		case err == nil && node.Attributes.Revision > 0:
			return node.Stat, nil
		case err == nil:
			err = adoptRoot(ctx, super, path, &node)
		}
		if err != nil {
			return sdk.Stat{}, err
		}
	}
}

var ownEntry = sdk.ACL{Perms: sdk.PermAll, Identity: Identity}

// createRoot creates the root, unless another member is quicker. A root that is not private gets the ACL of its parent.
func createRoot(ctx context.Context, super *sdk.ReopeningCaller, config Config) error {
	put := sdk.Op{Kind: sdk.OpPut, Path: string(config.Root)}
	if config.Private {
		put.ACL = []sdk.ACL{ownEntry}
	}
	result, err := super.Do(ctx, sdk.Op{Kind: sdk.OpMulti, Ops: []sdk.Op{{Kind: sdk.OpCheckAbsent, Path: put.Path}, put}})
	if err != nil {
		return err
	}
	if result.Refusal != nil {
		return result.Refusal
	}
	if code, _ := Outcome(&sdk.Message{Result: result}); code != sdk.CodeNodeExists {
		return code.Err()
	}
	return nil
}

// adoptRoot gives the frontend all permissions on the root, and starts to count its revisions.
func adoptRoot(ctx context.Context, super *sdk.ReopeningCaller, path string, node *sdk.Result) error {
	if !slices.Contains(node.ACL, ownEntry) && !slices.Contains(node.ACL, sdk.OpenACL()[0]) {
		acl := append(slices.Clip(node.ACL), ownEntry)
		_, err := super.Do(ctx, sdk.Op{Kind: sdk.OpSetACL, Path: path, ACL: acl, Version: node.Stat.Aversion})
		if errors.Is(err, sdk.CodeBadVersion) { // the caller looks again
			return nil
		}
		return err
	}
	_, err := super.Do(ctx, sdk.Op{Kind: sdk.OpCountRevisions, Path: path})
	if errors.Is(err, sdk.CodeBadArguments) {
		return errors.New("the root must be a persistent node, and neither above nor below the root of another frontend")
	}
	return err
}
