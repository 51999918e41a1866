package sdk

import (
	"context"
	"errors"
	"slices"
)

// DoInheriting is c.Do, except that a create without an ACL, alone or in a multi, gives the node the ACL of its parent, as
// [OpPut] does. It reads that ACL first. If the server hides a part of it, DoInheriting creates a persistent node with a
// put, which Grove has from feature level 3 on. For other nodes and servers it uses [InheritedACL], and fails as that does.
func DoInheriting(ctx context.Context, c Doer, op Op) (Result, error) {
	if !lacksACL(op) {
		return c.Do(ctx, op)
	}
	w := inheritingWrite{client: c}
	result, err := w.do(ctx, op)
	if w.usesPut && (errors.Is(err, CodeUnimplemented) || slices.ContainsFunc(result.Multi, isUnimplemented)) {
		w = inheritingWrite{client: c, lacksPut: true} // the feature level is too low
		return w.do(ctx, op)
	}
	return result, err
}

func createsNode(op *Op) bool {
	return op.Kind == OpCreate || op.Kind == OpCreate2 || op.Kind == OpCreateContainer || op.Kind == OpCreateTTL
}

func lacksACL(op Op) bool {
	return createsNode(&op) && len(op.ACL) == 0 || op.Kind == OpMulti && slices.ContainsFunc(op.Ops, lacksACL)
}

func isUnimplemented(r OpResult) bool { return r.Code == CodeUnimplemented }

// inheritingWrite collects the operations that DoInheriting sends.
type inheritingWrite struct {
	client  Doer
	ops     []Op
	origins []int // for each of them, the index of the caller's operation

	known map[string]parentACL // the parents that it has read, and the nodes that the operations so far create
	puts  map[string][]ACL     // the nodes that the puts so far create if they are missing, with the ACL of the put

	usesPut, lacksPut bool // both are false until it has asked the server
}

// do sends a write, and returns its result as if the server had got the caller's operations.
func (w *inheritingWrite) do(ctx context.Context, op Op) (Result, error) {
	parts := op.Ops
	if op.Kind != OpMulti {
		parts = []Op{op}
	}
	w.known, w.puts = make(map[string]parentACL), make(map[string][]ACL)
	for i, part := range parts {
		if err := w.add(ctx, i, part); err != nil {
			return Result{}, &opError{what: "create " + part.Path, cause: err}
		}
	}
	if op.Kind != OpMulti && len(w.ops) == 1 {
		return w.client.Do(ctx, w.ops[0])
	}
	result, err := w.client.Do(ctx, Op{Kind: OpMulti, Ops: w.ops})
	w.explainCheck(ctx, &result, parts)
	w.renumber(&result, parts)
	if op.Kind == OpMulti || err != nil {
		return result, err
	}
	if err = result.Multi[0].Code.Err(); result.Refusal != nil {
		err = result.Refusal
	}
	if err != nil {
		return Result{Refusal: result.Refusal}, &opError{what: "create " + op.Path, cause: err}
	}
	return Result{Path: result.Multi[0].Path, Stat: result.Multi[0].Stat, Warnings: result.Warnings}, nil
}

// add appends the operations that stand for one of the caller's.
func (w *inheritingWrite) add(ctx context.Context, origin int, op Op) (err error) {
	ops := []Op{op}
	switch {
	case op.Kind == OpPut:
		for path, n := op.Path, 0; len(path) > 1 && n <= MaxPutParents; path, n = parentOfNew(path), n+1 {
			if _, earlier := w.puts[path]; !earlier {
				w.puts[path] = op.ACL
			}
		}
	case createsNode(&op) && len(op.ACL) > 0:
		w.known[op.Path] = parentACL{path: op.Path, shown: op.ACL}
	case createsNode(&op):
		above, err := w.above(ctx, op.Path)
		if err != nil {
			return err
		}
		if ops, err = w.inherit(ctx, op, above); err != nil {
			return err
		}
		if !op.Mode.Sequential() {
			w.known[op.Path] = parentACL{path: above.path, shown: above.shown}
		}
	}
	w.ops, w.origins = append(w.ops, ops...), append(w.origins, slices.Repeat([]int{origin}, len(ops))...)
	return nil
}

// above returns the ACL that the parent of a path has after the operations so far.
func (w *inheritingWrite) above(ctx context.Context, path string) (above parentACL, err error) {
	parent := parentOfNew(path)
	above, known := w.known[parent]
	if known {
		return above, nil
	}
	if above, err = nearestParent(ctx, w.client, path); err != nil {
		return above, err
	}
	if acl, put := w.puts[parent]; put && above.gap && len(acl) > 0 {
		above = parentACL{path: parent, shown: acl}
	} else if put && above.gap {
		above, err = w.above(ctx, parent)
		above.gap = false
	}
	w.known[parent] = above
	return above, err
}

// inherit returns the operations that create a node with the ACL of its parent.
func (w *inheritingWrite) inherit(ctx context.Context, op Op, above parentACL) (ops []Op, err error) {
	persistent := (op.Kind == OpCreate || op.Kind == OpCreate2) && (op.Mode == ModePersistent || op.Mode == ModePersistentSequential)
	serversOwn := Below(op.Path, GroveRoot) || Below(op.Path, ZooKeeperRoot) // a put cannot write there
	if above.isWhole() || !persistent || serversOwn || !w.hasPut(ctx) {
		op.ACL, err = above.copyFor(ctx, w.client)
		return []Op{op}, err
	}
	if above.gap { // a put would create the parent
		ops = append(ops, Op{Kind: OpCheck, Path: parentOfNew(op.Path), Version: AnyVersion})
	}
	if !op.Mode.Sequential() { // a put would set the node
		ops = append(ops, Op{Kind: OpCheckAbsent, Path: op.Path})
	}
	return append(ops, Op{Kind: OpPut, Path: op.Path, Data: op.Data, Mode: op.Mode}), nil
}

// hasPut reports whether the server knows OpPut. It asks with a read, because ZooKeeper closes the connection.
func (w *inheritingWrite) hasPut(ctx context.Context) bool {
	if !w.usesPut && !w.lacksPut {
		_, err := optional(ctx, w.client, Op{Kind: OpGetNode, Path: "/"})
		w.lacksPut = errors.Is(err, CodeUnimplemented)
		w.usesPut = !w.lacksPut
	}
	return w.usesPut
}

// explainCheck replaces the refusal of a check that inherit has added. A cluster with accounts refuses that check if the
// node exists, but also if the client has no role there. So explainCheck asks with a create, in a multi that always fails.
// It removes the refusal if the node exists.
func (w *inheritingWrite) explainCheck(ctx context.Context, result *Result, parts []Op) {
	r := result.Refusal
	if r == nil || r.Code != CodeNoAuth || r.Validator != "" || r.Op < 0 || r.Op >= len(w.ops) || len(result.Multi) != len(w.ops) {
		return
	}
	check, asked := w.ops[r.Op], parts[w.origins[r.Op]]
	if check.Kind != OpCheckAbsent || asked.Kind == OpCheckAbsent {
		return
	}
	asked.ACL = OpenACL()
	tried, err := w.client.Do(ctx, Op{Kind: OpMulti, Ops: []Op{asked, check}})
	switch {
	case err == nil && len(tried.Multi) == 2 && tried.Multi[0].Code == CodeNodeExists:
		result.Refusal = nil
	case tried.Refusal != nil && tried.Refusal.Op == 0 && tried.Refusal.Code == CodeNoAuth:
		r.Validator, r.Reason = tried.Refusal.Validator, tried.Refusal.Reason
	}
}

// renumber turns the result of the operations that were sent into that of the caller's.
func (w *inheritingWrite) renumber(result *Result, parts []Op) {
	if r := result.Refusal; r != nil && r.Op >= 0 && r.Op < len(w.origins) {
		r.Op = w.origins[r.Op]
	}
	for i := range result.Warnings {
		if op := &result.Warnings[i].Op; *op >= 0 && *op < len(w.origins) {
			*op = w.origins[*op]
		}
	}
	if len(result.Multi) != len(w.ops) {
		return
	}
	results := make([]OpResult, len(parts))
	for i, r := range result.Multi {
		if own := &results[w.origins[i]]; own.Code == OK { // otherwise a check before the put has failed
			*own = r
			if asked := parts[w.origins[i]].Kind; r.Kind == OpPut {
				own.Kind = asked
			} else if r.Code == CodeNoAuth && w.ops[i].Kind == OpCheckAbsent && asked != OpCheckAbsent && result.Refusal == nil {
				own.Code = CodeNodeExists // and the client may not read it
			}
		}
	}
	result.Multi = results
}
