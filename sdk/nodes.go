package sdk

import (
	"context"
	"errors"
)

// Nodes has the common operations on nodes, so that a frontend need not fill in an [Op]. No method expects a version unless
// it takes one, and a new node gets the ACL of its parent. Many goroutines may use it at once.
//
// An error names the operation, the path and the cause, and says what helps. Test it with errors.Is, such as for
// [CodeNoNode]; errors.As finds a [Refusal]. The result of a write has the warnings of rules.
type Nodes struct{ doer Doer }

// NewNodes returns the nodes as a session sees them, usually that of a [ReopeningCaller]. Its owner still closes it.
func NewNodes(session Doer) Nodes { return Nodes{session} }

// Get returns the Data and the Stat of a node.
func (n Nodes) Get(ctx context.Context, path string) (Result, error) {
	return n.do(ctx, "get", Op{Kind: OpGetData, Path: path})
}

// Children returns the names of the children of a node in ascending order.
func (n Nodes) Children(ctx context.Context, path string) ([]string, error) {
	result, err := n.do(ctx, "list", Op{Kind: OpGetChildren, Path: path})
	return result.Children, err
}

// ListChildren returns a page of children with their data, as [OpListChildren] describes. The first page comes after "".
func (n Nodes) ListChildren(ctx context.Context, path, after string) (Result, error) {
	return n.do(ctx, "list", Op{Kind: OpListChildren, Path: path, After: after})
}

// Put sets the data of a node, or creates the node and its missing parents. It detaches the node from its lease.
func (n Nodes) Put(ctx context.Context, path string, data []byte) (Result, error) {
	return n.do(ctx, "put", Op{Kind: OpPut, Path: path, Data: data})
}

// Create creates a persistent node below a parent that exists. It fails with [CodeNodeExists] if the node exists.
func (n Nodes) Create(ctx context.Context, path string, data []byte) (Result, error) {
	return n.do(ctx, "create", Op{Kind: OpCreate2, Path: path, Data: data})
}

// Set sets the data of a node that exists and has this Stat.Version, or any if version is [AnyVersion].
func (n Nodes) Set(ctx context.Context, path string, data []byte, version int32) (Result, error) {
	return n.do(ctx, "set", Op{Kind: OpSetData, Path: path, Data: data, Version: version})
}

// Delete deletes a node without children, whatever its version.
func (n Nodes) Delete(ctx context.Context, path string) (Result, error) {
	return n.do(ctx, "delete", Op{Kind: OpDelete, Path: path, Version: AnyVersion})
}

// DeleteTree deletes a node and all below it in one transaction.
func (n Nodes) DeleteTree(ctx context.Context, path string) (Result, error) {
	return n.do(ctx, "delete", Op{Kind: OpDeleteTree, Path: path})
}

// Do carries out any other operation, such as the create of an ephemeral node, as [DoInheriting] does. Unlike the other
// methods it takes Op.Version as it is: 0 matches only a node that was never changed, and [AnyVersion] matches all.
func (n Nodes) Do(ctx context.Context, op Op) (Result, error) { return n.do(ctx, op.Kind.String(), op) }

func (n Nodes) do(ctx context.Context, verb string, op Op) (Result, error) {
	if err := checkPath(&op); err != nil {
		return Result{}, &opError{verb, taggedError{err, CodeBadArguments}, "a path looks like /app/name"}
	}
	result, err := DoInheriting(ctx, n.doer, op)
	if err == nil {
		return result, nil
	}
	if inner, named := errors.AsType[*opError](err); named { // by DoInheriting
		err = inner.cause
	}
	if op.Path != "" {
		verb += " " + op.Path
	}
	return result, &opError{verb, err, remedy(&op, err)}
}

// checkPath returns an error if the operation takes a path, and has an invalid one.
func checkPath(op *Op) error {
	has := op.Kind.Info().Request
	if !has.Path || has.Mode && op.Mode.Sequential() && ValidatePath(op.Path+"0") == nil {
		return nil
	}
	return ValidatePath(op.Path)
}
