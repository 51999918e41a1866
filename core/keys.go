package core

import (
	"context"
	"errors"
	"fmt"
	"math"
	"slices"
	"time"

	"github.com/grove-coordination/grove/core/auth/accounts"
	"github.com/grove-coordination/grove/core/keys"
	"github.com/grove-coordination/grove/core/keys/keywait"
	"github.com/grove-coordination/grove/core/keys/revisions"
	"github.com/grove-coordination/grove/core/state/deletedkeys"
	"github.com/grove-coordination/grove/core/state/fsm"
	"github.com/grove-coordination/grove/core/state/store"
	"github.com/grove-coordination/grove/core/state/tree"
	"github.com/grove-coordination/grove/sdk"
	"github.com/grove-coordination/grove/sdk/budget"
)

// ReadKeys implements sdk.Host.
func (n *Node) ReadKeys(ctx context.Context, root sdk.KeyRoot, revision int64, txn *sdk.KeyTxn) (*sdk.KeyResult, error) {
	if err := n.mayAnswer(ctx, needData); err != nil {
		return nil, err
	}
	return n.keys.read(ctx, keyRead{root: root, revision: revision, txn: txn})
}

// KeyEvents implements sdk.Host.
func (n *Node) KeyEvents(ctx context.Context, root sdk.KeyRoot, span sdk.KeySpan, from int64) (sdk.KeyEvents, error) {
	if err := n.mayAnswer(ctx, needData); err != nil {
		return sdk.KeyEvents{}, err
	}
	return n.revisions.Events(ctx, root, span, from)
}

// KeyEventPage implements sdk.Host.
func (n *Node) KeyEventPage(ctx context.Context, root sdk.KeyRoot, span sdk.KeySpan, from, offset int64) (sdk.KeyEventPage, error) {
	if err := n.mayAnswer(ctx, needData); err != nil {
		return sdk.KeyEventPage{}, err
	}
	return n.revisions.EventPage(ctx, root, span, from, offset)
}

// KeyStatus implements sdk.Host.
func (n *Node) KeyStatus(ctx context.Context, root sdk.KeyRoot) (sdk.KeyStatus, error) {
	if err := n.mayAnswer(ctx, needAccounts); err != nil {
		return sdk.KeyStatus{}, err
	}
	return n.keys.status(root)
}

// keyReader reads the keys of counted subtrees.
type keyReader struct {
	store     *store.Store
	revisions *revisions.Archive
	memory    *memoryGuard
	waits     keywait.Table
	turn      chan struct{} // held by the one large read that has an image: the tree frees no deleted node while images overlap
}

func newKeyReader(s *store.Store, earlier *revisions.Archive, memory *memoryGuard) *keyReader {
	return &keyReader{store: s, revisions: earlier, memory: memory, turn: make(chan struct{}, 1)}
}

// smallRead is the number of keys that a read may visit while it holds the state.
const smallRead = 2048

func (r *keyReader) status(root sdk.KeyRoot) (sdk.KeyStatus, error) {
	state, lock := r.store.Shared()
	lock.RLock()
	defer lock.RUnlock()
	view := tree.Keys(state.Tree, root)
	if view == nil {
		return sdk.KeyStatus{}, sdk.CodeNoNode
	}
	status := view.Status()
	status.Floor, status.HistoryBytes = r.revisions.Status(root, status.Revision)
	status.Zxid, status.Evaluates, status.Accounts = state.Zxid, true, state.Accounts.Version()
	status.FeatureLevel = int(state.Level)
	return status, nil
}

// keyRead is one call of ReadKeys or GetKeys.
type keyRead struct {
	root     sdk.KeyRoot
	revision int64
	txn      *sdk.KeyTxn
	earlier  *revisions.Reading // nil if the call names no revision
	memory   resultMemory
	client   *keyGet // nil if the call ignores roles and ACLs
}

func (r *keyReader) read(ctx context.Context, call keyRead) (result *sdk.KeyResult, err error) {
	if !call.txn.Valid() {
		return nil, sdk.CodeBadArguments
	}
	meter := budget.MeterOf(ctx)
	meter.Limit(r.maxResult(call.txn))
	call.memory.meter = meter
	if call.revision > 0 || namesRevision(call.txn) {
		call.earlier = r.revisions.Read(call.root, call.txn)
		call.earlier.Meter, call.earlier.CheckData = meter, call.memory.checkLimit
		defer call.earlier.Close()
	}
	for attempt := 0; ; attempt++ {
		if result, err = nil, nil; attempt < 2 { // the first may have to load events; after that, there are too many
			result, err = r.readSmall(&call)
		}
		if result == nil && err == nil {
			result, err = r.readLarge(ctx, &call)
		}
		if call.earlier != nil {
			err = call.earlier.Finish(ctx, result, err)
		}
		if err == nil {
			err = call.memory.reserve(valueBytes(result), 0) // the reply copies them
		}
		if err == nil {
			return result, nil
		} else if !errors.Is(err, revisions.ErrAgain) {
			return nil, err
		}
		if err := call.memory.discard(); err != nil {
			return nil, err
		}
	}
}

// maxResult returns the bytes that the result of a transaction may take. A delete can copy half of its values into the
// history, and a put all of the value that it replaces, while the reply still keeps them.
func (r *keyReader) maxResult(txn *sdk.KeyTxn) int {
	bytes := r.memory.maxRead()
	withHistory := bytes
	for step := range txn.Steps {
		if step.Kind == sdk.KeyDelete {
			withHistory = min(withHistory, bytes/3*2)
		} else if step.Kind == sdk.KeyPut {
			withHistory = bytes / 2
		}
	}
	if withHistory < bytes && store.Get(r.store, (*fsm.State).HasHistory) {
		return withHistory
	}
	return bytes
}

func namesRevision(txn *sdk.KeyTxn) bool {
	for step := range txn.Steps {
		if step.Query.Revision > 0 {
			return true
		}
	}
	return false
}

// readSmall evaluates a transaction while it holds the state. It returns nothing if that would hold up the writes.
func (r *keyReader) readSmall(call *keyRead) (*sdk.KeyResult, error) {
	state, lock := r.store.Shared()
	lock.RLock()
	defer lock.RUnlock()
	if err := call.authorize(state); err != nil {
		return nil, err
	}
	view := tree.Keys(state.Tree, call.root)
	if view == nil {
		return nil, sdk.CodeNoNode
	}
	if call.visits(view) > smallRead {
		return nil, nil
	}
	if call.earlier != nil {
		call.earlier.BeginLocked(view.Revision())
	}
	return call.evaluate(view, state.Zxid, state)
}

// readLarge evaluates a transaction in an image, while the writes continue.
func (r *keyReader) readLarge(ctx context.Context, call *keyRead) (*sdk.KeyResult, error) {
	select {
	case r.turn <- struct{}{}:
		defer func() { <-r.turn }()
	case <-ctx.Done():
		return nil, ctx.Err()
	}
	var image *tree.KeyImage
	var zxid int64
	_, lock := r.store.Shared()
	r.store.Update(func(m *fsm.Machine) {
		if view := tree.Keys(m.Tree, call.root); view != nil {
			if image, zxid = view.Capture(lock.RLocker()), m.Zxid; call.earlier != nil {
				call.earlier.Begin(ctx, view.Revision())
			}
		}
	})
	if image == nil {
		return nil, sdk.CodeNoNode
	}
	defer r.store.Update(func(*fsm.Machine) { image.Release() })
	if err := store.Get(r.store, call.authorize); err != nil {
		return nil, err
	}
	return call.evaluate(image, zxid, nil)
}

// authorize checks the rights of the client, if the call has a client. The caller holds the state.
func (c *keyRead) authorize(s *fsm.State) error {
	if c.client == nil {
		return nil
	}
	return c.client.authorize(s)
}

// visits returns about how many keys the call visits at most. ACLs may hide any number of keys before a limit is reached.
func (c *keyRead) visits(view keys.View) int64 {
	if c.client == nil {
		return keys.Visits(view, c.txn)
	}
	return keys.Visits(view, &sdk.KeyTxn{Then: []sdk.KeyStep{{Span: c.client.Span}}})
}

// evaluate evaluates the transaction at its revision, or with 0 at that of the newest view. Held is the state if the
// caller holds it.
func (c *keyRead) evaluate(newest keys.View, zxid int64, held *fsm.State) (result *sdk.KeyResult, err error) {
	view, options := c.client.filter(newest, held), keys.Options{Memory: &c.memory}
	if earlier := c.earlier; earlier != nil {
		options.Older = func(revision int64) (keys.View, error) {
			older, err := earlier.At(newest, revision)
			return c.client.filter(older, held), err
		}
	}
	if c.revision > newest.Revision() {
		err = sdk.CodeFuture
	} else if c.revision > 0 && c.revision < newest.Revision() {
		view, err = options.Older(c.revision)
	}
	if err == nil {
		result, _, err = keys.Evaluate(view, c.txn, options)
	}
	if err == nil {
		result.Zxid = zxid
	}
	return result, err
}

// GetKeys implements sdk.Host.
func (n *Node) GetKeys(ctx context.Context, who []sdk.Identity, root sdk.KeyRoot, request sdk.KeyRequest) (none sdk.KeyStepResult, err error) {
	if err := n.mayAnswer(ctx, needData); err != nil {
		return none, err
	}
	if request.After < 0 || request.MaxBytes < 0 {
		return none, fmt.Errorf("%w: After and MaxBytes must not be negative", sdk.CodeBadArguments)
	}
	release := n.chores.tokens.use.hold(who)
	defer release()
	get := &keyGet{KeyRequest: request, root: root, reader: n.keys, login: n.logins.newReader(who), outage: n.feeds.outage}
	if !request.Stale {
		err = n.Sync(ctx)
	}
	if err == nil && request.After > 0 && request.Wait > 0 {
		err = get.wait(ctx)
	}
	if err != nil {
		return none, err
	}
	result, err := get.read(ctx)
	if err == nil && request.Query.Revision > 0 {
		err = get.checkUnknownDeletions(ctx)
	}
	if err != nil {
		return none, err
	}
	return result, nil
}

// keyGet is one call of GetKeys.
type keyGet struct {
	sdk.KeyRequest
	root   sdk.KeyRoot
	reader *keyReader
	login  *readerLogin
	outage *sdk.OutageSignal
	parts  []sdk.KeySpan // that the client's roles allowed at the last call of authorize

	onlySpaces bool // the client may not list the node above the range, which is only the way to its spaces
}

// authorize brings the client's rights up to date, and returns the error that ends the call. The caller holds the state.
func (g *keyGet) authorize(s *fsm.State) error {
	if err := g.login.refresh(s); err != nil {
		return err
	}
	who := g.login.who
	parts, all := accounts.AllowedKeys(s.Accounts, who, g.root, g.Span, sdk.PermRead)
	if len(parts) == 0 && !all {
		return fmt.Errorf("%w: the client's roles do not let it read these keys", sdk.CodeNoAuth)
	}
	g.parts = parts
	var span sdk.KeySpan
	if len(parts) > 0 {
		span = sdk.KeySpan{Start: parts[0].Start, End: parts[len(parts)-1].End}
	}
	g.onlySpaces = len(parts) > 0 && !fsm.ShowsSpan(s, who, g.root, span)
	if g.onlySpaces && (span.Single() || !tree.LeadsToSpace(s.Tree, who, g.root.Parent(span.Prefix()))) {
		return fmt.Errorf("%w: an ACL does not let the client read these keys", sdk.CodeNoAuth)
	}
	g.reader.waits.Track(s.Tree, g.root)
	if g.Query.Revision <= 0 || sdk.IsSuper(who) {
		return nil
	}
	if floor := accounts.KeysHiddenAt(s.Accounts, s.Tree, g.root, g.Query.Revision).Floor(g.Span); floor > 0 {
		return &sdk.KeysCompactedError{Floor: floor}
	}
	return nil
}

// wait returns when the result may differ from the result at the revision After, or when the time is up.
func (g *keyGet) wait(ctx context.Context) (err error) {
	timeout := time.NewTimer(g.Wait)
	defer timeout.Stop()
	waits := &g.reader.waits
	for after, first, expired := g.After, true, false; !expired && err == nil; first = false {
		rightsChanged := g.login.all.changed.wait()
		outage, outageChanged := g.outage.Current()
		if outage != sdk.NoOutage && (!g.Stale || refusesReaders(outage)) {
			return outage
		}
		var waiter *keywait.Waiter
		g.reader.store.View(func(s *fsm.State) {
			before := g.parts
			err = g.authorize(s)
			if err == nil && (first || slices.Equal(before, g.parts)) {
				waiter = waits.Wait(g.root, g.Span, after, func(key string) bool { return g.shows(s, key) })
			}
		})
		if waiter == nil {
			return err
		}
		select {
		case <-waiter.Woken:
		case <-rightsChanged:
		case <-outageChanged:
		case <-timeout.C:
			expired = true
		case <-ctx.Done():
			err = ctx.Err()
		}
		g.reader.store.View(func(*fsm.State) { after = waits.Stop(waiter) })
	}
	return err
}

// shows reports whether the client may read a key, which may have been deleted. The caller holds the state.
func (g *keyGet) shows(s *fsm.State, key string) bool {
	if g.onlySpaces && s.Accounts.SpaceOf(g.root.Path(key)) == nil {
		return false
	}
	return fsm.ShowsKey(s, g.login.who, g.root.Path(key), true) && (g.Query.Revision <= 0 || g.ignoresACLs(s) ||
		!s.CheckDeletedKeys(g.login.who, g.root, sdk.KeyRead{Span: sdk.KeySpan{Start: key}, Revision: g.Query.Revision}).Refused)
}

// ignoresACLs reports whether roles alone decide what the client reads. The caller holds the state.
func (g *keyGet) ignoresACLs(s *fsm.State) bool {
	return sdk.IsSuper(g.login.who) || accounts.Listed(nil).IgnoresACLs(s.Accounts, g.login.who, g.root)
}

// checkUnknownDeletions returns the error of revisions.Archive.CheckUndeleted for the keys that the call has read.
func (g *keyGet) checkUnknownDeletions(ctx context.Context) error {
	var needed []revisions.Undeleted
	g.reader.store.View(func(s *fsm.State) {
		for _, part := range g.parts {
			read := sdk.KeyRead{Span: part, Revision: g.Query.Revision}
			if until := s.CheckDeletedKeys(g.login.who, g.root, read).UnknownUntil; until > 0 && !g.ignoresACLs(s) {
				needed = append(needed, revisions.Undeleted{Span: part, After: g.Query.Revision, Until: until})
			}
		}
	})
	return g.reader.revisions.CheckUndeleted(ctx, g.root, needed)
}

func (g *keyGet) read(ctx context.Context) (sdk.KeyStepResult, error) {
	result, err := g.reader.read(ctx, keyRead{
		root: g.root, txn: &sdk.KeyTxn{Then: []sdk.KeyStep{{Span: g.Span, Query: g.Query}}},
		client: g, memory: resultMemory{limit: g.MaxBytes},
	})
	if err != nil {
		return sdk.KeyStepResult{}, err
	}
	if !g.Query.CountOnly {
		result.Steps[0].Count = 0 // see keys.Filtered.Count
	}
	return result.Steps[0], nil
}

// filter returns the part of a view that the client may read. The caller passes the state if it holds the state, or nil.
// Without a client, filter returns the view itself.
func (g *keyGet) filter(view keys.View, held *fsm.State) keys.View {
	if g == nil || sdk.IsSuper(g.login.who) {
		return view
	}
	return keys.Filtered{View: view, Parts: g.parts, Query: g.Query, Shows: func(key string) (shown bool) {
		if held != nil {
			return g.shows(held, key)
		}
		g.reader.store.View(func(s *fsm.State) { shown = g.shows(s, key) })
		return shown
	}}
}

// CheckKeys implements sdk.Host.
func (n *Node) CheckKeys(ctx context.Context, root sdk.KeyRoot, who []sdk.Identity, reads []sdk.KeyRead) error {
	if err := n.mayAnswer(ctx, needData); err != nil {
		return err
	}
	check := keyCheck{store: n.store, revisions: n.revisions, root: root, who: n.logins.complete(who), listed: n.cfg.ListedFor}
	if len(check.who) == 0 && len(who) > 0 {
		return sdk.ErrRevoked
	}
	return check.run(ctx, reads)
}

// keyCheck is one call of CheckKeys. It holds the state for smallRead keys at a time.
type keyCheck struct {
	store     *store.Store
	revisions *revisions.Archive
	root      sdk.KeyRoot
	who       []sdk.Identity
	listed    accounts.Listed
}

func (c keyCheck) run(ctx context.Context, reads []sdk.KeyRead) error {
	if sdk.IsSuper(c.who) {
		return nil
	}
	if err := c.checkRevisions(reads); err != nil {
		return err
	}
	ignoresACLs := func(s *fsm.State) bool { return c.listed.IgnoresACLs(s.Accounts, c.who, c.root) }
	if err := c.checkRoles(reads); err != nil || store.Get(c.store, ignoresACLs) {
		return err
	}
	if tree.IsAnonymousKeyClient(c.who) {
		c.who = tree.Without(c.who, tree.KeyClients)
	}
	for _, read := range reads {
		if !read.CountOnly && !read.Span.Single() && !c.showsKeys(read.Span) {
			return sdk.CodeNoAuth
		}
	}
	for part := range slices.Chunk(reads, smallRead) {
		if !store.Get(c.store, func(s *fsm.State) bool { return c.showsNodes(s, part) }) {
			return sdk.CodeNoAuth
		}
	}
	return c.checkDeleted(ctx, reads) // last, so that it finds the keys that were deleted meanwhile
}

// checkDeleted refuses unless the client could read the keys that were deleted after the revision of each read.
func (c keyCheck) checkDeleted(ctx context.Context, reads []sdk.KeyRead) error {
	var needed []revisions.Undeleted
	for _, read := range reads {
		if read.Revision <= 0 {
			continue
		}
		var verdict deletedkeys.Verdict
		c.store.View(func(s *fsm.State) { verdict = s.CheckDeletedKeys(c.who, c.root, read) })
		if verdict.Refused {
			return sdk.CodeNoAuth
		}
		if verdict.UnknownUntil > 0 {
			needed = append(needed, revisions.Undeleted{Span: read.Span, After: read.Revision, Until: verdict.UnknownUntil})
		}
	}
	return c.revisions.CheckUndeleted(ctx, c.root, needed)
}

// checkRevisions refuses the revisions of removed spaces.
func (c keyCheck) checkRevisions(reads []sdk.KeyRead) error {
	oldest := int64(math.MaxInt64)
	for _, read := range reads {
		if read.Revision > 0 {
			oldest = min(oldest, read.Revision)
		}
	}
	if oldest == math.MaxInt64 {
		return nil
	}
	hidden := store.Get(c.store, func(s *fsm.State) accounts.HiddenKeys {
		return accounts.KeysHiddenAt(s.Accounts, s.Tree, c.root, oldest)
	})
	floor := int64(0)
	for _, read := range reads {
		if first := hidden.Floor(read.Span); read.Revision > 0 && read.Revision < first {
			floor = max(floor, first)
		}
	}
	if floor > 0 {
		return &sdk.KeysCompactedError{Floor: floor}
	}
	return nil
}

// checkRoles refuses unless the client's roles let it read every key that the spans can have. The etcd frontend checks the
// roles of its clients itself, and chooses the errors after which they log in again.
func (c keyCheck) checkRoles(reads []sdk.KeyRead) (err error) {
	if slices.Contains(c.who, tree.KeyClients) {
		return nil
	}
	for i := 0; i < len(reads) && err == nil; i++ {
		c.store.View(func(s *fsm.State) {
			if !s.Accounts.Valid(c.who) {
				err = sdk.ErrRevoked
			} else if _, all := accounts.AllowedKeys(s.Accounts, c.who, c.root, reads[i].Span, sdk.PermRead); !all {
				err = sdk.CodeNoAuth
			}
		})
	}
	return err
}

// showsNodes reports whether the client may read the node of each single key, and the node above each other span.
func (c keyCheck) showsNodes(s *fsm.State, reads []sdk.KeyRead) bool {
	for _, read := range reads {
		if !c.showsNode(s, read) {
			return false
		}
	}
	return true
}

func (c keyCheck) showsNode(s *fsm.State, read sdk.KeyRead) bool {
	span := read.Span
	if span.Single() && span.Start != "" {
		return s.ACLsShow(c.who, c.root.Path(span.Start), read.Revision > 0)
	}
	hides := func(bound string) bool { // otherwise counts would tell the names beside a bound
		above := c.root.Parent(bound)
		return len(above) > len(c.root.Parent(span.Prefix())) && !s.ACLsShow(c.who, above, false)
	}
	return accounts.ShowsRange(s.Accounts, s.Tree, c.who, c.root, span) && !(read.CountOnly && (hides(span.Start) || hides(span.End)))
}

// showsKeys reports whether the client may read all keys that a span has now.
func (c keyCheck) showsKeys(span sdk.KeySpan) bool {
	for readable := true; !span.Empty(); {
		next := ""
		c.store.View(func(s *fsm.State) {
			if view := tree.Keys(s.Tree, c.root); view != nil {
				readable, next = view.Readable(c.who, span, smallRead)
			}
		})
		if next == "" {
			return readable
		}
		span.Start = next
	}
	return true
}

// keyBytes is about the memory that a key takes in a result and in the reply made of it, beside its name and its value.
const keyBytes = 240

// resultMemory reserves the memory of one result of ReadKeys, and of one encoded copy of it.
type resultMemory struct {
	meter         *budget.Meter
	bytes, copies int
	limit         int64 // sdk.KeyRequest.MaxBytes
}

// Reserve implements keys.Options.Memory.
func (m *resultMemory) Reserve(keys, nameBytes int) error {
	return m.reserve(keys*keyBytes+nameBytes, nameBytes) // the reply copies the names
}

// reserve reserves bytes of the result, and copies that do not count for the limit of the request.
func (m *resultMemory) reserve(bytes, copies int) error {
	if err := m.checkLimit(bytes); err != nil {
		return err
	}
	m.bytes, m.copies = m.bytes+bytes, m.copies+copies
	return m.meter.Add(bytes + copies)
}

// checkLimit returns an error if the result would exceed the limit of the request with some more bytes.
func (m *resultMemory) checkLimit(more int) error {
	if m.limit > 0 && int64(m.bytes+more) > m.limit {
		return fmt.Errorf("%w: the keys take more than the limit of %d bytes", sdk.CodeTooLarge, m.limit)
	}
	return nil
}

// discard gives the memory of a failed attempt back. It returns an error if the read must be given up.
func (m *resultMemory) discard() error { return m.reserve(-m.bytes, -m.copies) }

// valueBytes returns the size of the values in a result, which may be nil.
func valueBytes(result *sdk.KeyResult) (bytes int) {
	for i := 0; result != nil && i < len(result.Steps); i++ {
		step := &result.Steps[i]
		bytes += valueBytes(step.Txn)
		for j := range step.Keys {
			bytes += len(step.Keys[j].Data)
		}
	}
	return bytes
}

// maxRead returns the bytes that one read may take: the memory that the data and the snapshots leave. The capacity is two
// fifths of it all.
func (g *memoryGuard) maxRead() int {
	capacity := g.own.Load().Steady
	if capacity <= 0 {
		return math.MaxInt
	}
	return int(min(capacity/2*5-min(g.gate.Data(), capacity)-min(g.imaged.Load(), capacity), math.MaxInt))
}
