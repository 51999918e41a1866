package sdk

import (
	"context"
	"errors"
	"slices"
	"sort"
	"strings"
)

// Doer carries out one operation, as [Caller] and the client of sdk/client do. A multi that fails is no error.
type Doer interface {
	Do(ctx context.Context, op Op) (Result, error)
}

// HiddenACLError means that a client cannot copy the ACL of a parent, because the server hides all of it, or the password
// hashes of other users. It wraps [CodeNoAuth].
type HiddenACLError struct {
	Parent string
	Shown  []ACL // as the server shows it; nil if the client may not read the parent

	// Usable is the part that the client can send: the visible entries, and its own with the scheme auth. If Shown is nil, it
	// gives a client that has logged in all permissions. It may be empty.
	Usable []ACL
	// Omitted lists the entries of Shown whose users Usable leaves out.
	Omitted []ACL
}

// Error names the parent, and says what helps.
func (e *HiddenACLError) Error() string {
	return "not authorized to see the whole ACL of " + e.Parent + ", so a new node below it cannot get that ACL; give the node an ACL"
}

// LeftOut names the users that Usable leaves out, for a warning.
func (e *HiddenACLError) LeftOut() string {
	if e.Shown == nil {
		return "all other users"
	}
	var names []string
	for _, entry := range e.Omitted {
		name := entry.Scheme + ":" + entry.Shown().ID
		if i := slices.Index(names, name); i >= 0 {
			names[i] += " (who has several entries)"
		} else {
			names = append(names, name)
		}
	}
	return strings.Join(names, ", ")
}

// Unwrap returns CodeNoAuth.
func (e *HiddenACLError) Unwrap() error { return CodeNoAuth }

// MissingParents returns the parents of a path that do not exist, from the top down. The number of its requests grows with
// the logarithm of the depth.
func MissingParents(ctx context.Context, c Doer, path string) (missing []string, err error) {
	_, unsynced := c.Do(ctx, Op{Kind: OpSync, Path: "/"}) // this server may not have a new parent yet
	if errors.Is(unsynced, CodeNoAuth) {                  // the grant of a frontend may leave out the root
		_, unsynced = c.Do(ctx, Op{Kind: OpSync, Path: parentOfNew(path)})
	}
	if unsynced != nil {
		return nil, unsynced
	}
	var parents []string
	for i := 1; i < len(path); i++ {
		if path[i] == '/' {
			parents = append(parents, path[:i])
		}
	}
	first := sort.Search(len(parents), func(i int) bool {
		if err != nil {
			return true
		}
		_, failed := c.Do(ctx, Op{Kind: OpGetACL, Path: parents[i]})
		if failed != nil && !errors.Is(failed, CodeNoNode) && !errors.Is(failed, CodeNoAuth) {
			err = failed
		}
		return errors.Is(failed, CodeNoNode)
	})
	return parents[first:], err
}

// InheritedACL returns the ACL for a node that a client creates at path without choosing one: that of the nearest parent
// that exists. The scheme auth replaces the client's own password hash if the server hides it. If the server hides more, the
// error is a [HiddenACLError]; [DoInheriting] can create a persistent node even then.
func InheritedACL(ctx context.Context, c Doer, path string) ([]ACL, error) {
	above, err := nearestParent(ctx, c, path)
	if err != nil {
		return nil, err
	}
	return above.copyFor(ctx, c)
}

// parentACL holds the ACL of a parent as the server shows it.
type parentACL struct {
	path  string
	shown []ACL // nil if the client may not read it
	gap   bool  // parents are missing between it and the new node
}

// parentOfNew returns the parent of a node that is to be created. The path of a sequential one may end with a slash.
func parentOfNew(path string) string {
	parent, _ := SplitPath(path + "0")
	return parent
}

// nearestParent reads the ACL of the nearest parent that exists. For an invalid path it returns the open ACL, so that the
// server refuses the create in its own words.
func nearestParent(ctx context.Context, c Doer, path string) (parentACL, error) {
	if ValidatePath(path+"0") != nil {
		return parentACL{shown: OpenACL()}, nil
	}
	for parent := parentOfNew(path); ; {
		result, err := c.Do(ctx, Op{Kind: OpGetACL, Path: parent})
		if errors.Is(err, CodeNoAuth) {
			result.ACL, err = nil, nil
		}
		if !errors.Is(err, CodeNoNode) || parent == "/" {
			return parentACL{path: parent, shown: result.ACL, gap: parent != parentOfNew(path)}, err
		}
		missing, err := MissingParents(ctx, c, path)
		if err != nil {
			return parentACL{}, err
		}
		parent = parentOfNew(append(missing, path)[0])
	}
}

// isWhole reports whether the server shows all of the ACL.
func (p parentACL) isWhole() bool {
	return p.shown != nil && !slices.ContainsFunc(p.shown, hidesHash)
}

// copyFor returns the ACL as a client can send it.
func (p parentACL) copyFor(ctx context.Context, c Doer) ([]ACL, error) {
	if p.isWhole() {
		return p.shown, nil
	}
	me, err := optional(ctx, c, Op{Kind: OpWhoAmI})
	if err != nil && !errors.Is(err, CodeUnimplemented) { // ZooKeeper knows whoAmI from 3.7 on
		return nil, err
	}
	hidden := &HiddenACLError{Parent: p.path, Shown: p.shown}
	if p.shown == nil && slices.ContainsFunc(me.Who, isLogin) {
		hidden.Usable = []ACL{{Perms: PermAll, Identity: Identity{Scheme: "auth"}}}
	}
	entries := make(map[Identity]int)
	for _, entry := range p.shown {
		entries[entry.Identity]++
	}
	for _, entry := range p.shown {
		if !hidesHash(entry) {
			hidden.Usable = append(hidden.Usable, entry)
			continue
		}
		own := slices.Contains(me.Who, entry.Shown())
		if own {
			hidden.Usable = append(hidden.Usable, ACL{Perms: entry.Perms, Identity: Identity{Scheme: "auth"}})
		}
		if !own || entries[entry.Identity] > 1 { // a second entry of the user may have another password
			hidden.Omitted = append(hidden.Omitted, entry)
		}
	}
	switch {
	case p.shown != nil && hidden.Omitted == nil:
		return hidden.Usable, nil
	case slices.ContainsFunc(p.shown, isPublic):
		return OpenACL(), nil
	}
	return nil, hidden
}

func hidesHash(entry ACL) bool {
	return entry.Scheme == SchemeDigest && strings.HasSuffix(entry.ID, ":x")
}

// isLogin reports whether the scheme auth stands for an identity.
func isLogin(id Identity) bool {
	return id.Scheme == SchemeDigest || id.Scheme == "sasl" || id.Scheme == "x509"
}

// isPublic reports whether an entry lets everybody read a node and create its children. Such a parent is not private.
func isPublic(entry ACL) bool {
	const shared = PermRead | PermCreate
	return entry.Identity == Anyone && entry.Perms&shared == shared
}

// optional sends a read that the server may not know. Such a server closes the connection, so optional waits for the next
// one, lest a write is sent on the old one.
func optional(ctx context.Context, c Doer, op Op) (Result, error) {
	result, err := c.Do(ctx, op)
	if errors.Is(err, CodeUnimplemented) {
		if _, lost := c.Do(ctx, Op{Kind: OpGetACL, Path: "/"}); lost != nil && !errors.Is(lost, CodeNoAuth) {
			return result, lost
		}
	}
	return result, err
}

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
