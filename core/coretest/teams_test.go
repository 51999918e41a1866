package coretest

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"github.com/grove-coordination/grove/core/state/history"
	"github.com/grove-coordination/grove/sdk"
)

// team is the owner of a space. It sends one request at a time, and runs on the virtual time of testing/synctest.
type team struct {
	*secured
	name  string
	rand  *rand.Rand
	login atomic.Pointer[teamLogin] // its watchers and the other teams read it

	node   int         // that it uses
	conn   *connection // nil: none
	values int         // how many it has made
	spaces int         // how many names it has used
	unsure bool        // a change of its account or space may still take effect, so it needs new ones

	password    int              // index of the last one in passwords
	endedTokens []string         // that must not log in
	written     []teamWrite      // that were acknowledged
	counter     sdk.Key          // as it has seen that key last
	revisions   map[int64]string // the values that it has given that key in its present space
}

// teamWrite is a change that the cluster has committed.
type teamWrite struct {
	zxid       int64
	path, data string
}

// valuePrefix begins every value of a team, and the name of the team follows.
const valuePrefix = `{"team":"`

// value returns a value that no other write has.
func (t *team) value() string {
	t.values++
	return fmt.Sprintf(`%s%s","n":%d}`, valuePrefix, t.name, t.values)
}

func (t *team) path(below string) string { return t.login.Load().root + below }

func put(path, value string) sdk.Op { return sdk.Op{Kind: sdk.OpPut, Path: path, Data: []byte(value)} }

func (t *team) run(ctx context.Context) {
	defer t.disconnect()
	steps := []func(context.Context){t.configure, t.swapKey, t.swapKey, t.useKeeper, t.grow, t.prune, t.readOthers, t.replaceSomething}
	for ; ctx.Err() == nil; time.Sleep(time.Duration(t.rand.Int64N(int64(400 * time.Millisecond)))) {
		whole := context.WithoutCancel(ctx) // a step that is cut short leaves less to check
		if t.conn != nil || t.connect(whole) {
			steps[t.rand.IntN(len(steps))](whole)
		}
		if t.unsure || t.rand.IntN(10) == 0 {
			t.disconnect()
		}
	}
}

// connect logs in at a random member.
func (t *team) connect(ctx context.Context) bool {
	t.node = t.rand.IntN(t.cluster.Size())
	if t.unsure && !t.found(ctx) {
		return false
	}
	var err error
	login := t.login.Load()
	t.conn, err = login.open(ctx, t.cluster, t.node)
	if errors.Is(err, sdk.ErrWrongLogin) && login.expires {
		t.addToken(ctx, *login, 0)
	}
	return err == nil
}

func (t *team) disconnect() {
	if t.conn != nil {
		_ = t.conn.Close() // never fails
		t.conn = nil
	}
}

// call sends a request, and reports whether it has succeeded. Besides the expected codes, only an ended login or session, a
// quota or a full store may refuse it.
func (t *team) call(ctx context.Context, op sdk.Op, expected ...sdk.Code) (sdk.Message, bool) {
	if t.conn == nil {
		return sdk.Message{}, false
	}
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	replies := exchange(ctx, t.conn, []sdk.Op{op})
	if len(replies) == 0 {
		t.disconnect()
		return sdk.Message{}, false
	}
	m := replies[0]
	switch code := codeOf(m); {
	case code == sdk.OK:
		return m, true
	case slices.Contains(expected, code), code == sdk.CodeSystemError:
	case code == sdk.CodeQuotaExceeded:
		t.counts.add(quotaRefusals, 1)
	case code == sdk.CodeSessionExpired, code == sdk.CodeConnectionLoss, code == sdk.CodeNoAuth && (t.login.Load().expires || t.wasAhead.Load()):
		t.disconnect()
	default:
		t.violates("a valid request fails: %v %s of the team %s: %v, %v", op.Kind, op.Path, t.name, code, m.Result.Refusal)
	}
	return m, false
}

// codeOf returns the outcome of a request, which for a multi is that of the operation that has failed.
func codeOf(m sdk.Message) sdk.Code {
	for _, result := range m.Result.Multi {
		if m.Kind == sdk.OpMulti && result.Code != sdk.OK {
			return result.Code
		}
	}
	return m.Code
}

// configure writes a value into which the rule fills a default, and finds it in the history. It also sends a value that
// the rule must refuse.
func (t *team) configure(ctx context.Context) {
	path, value := t.path("/config"), t.value()
	m, ok := t.call(ctx, set(path, value))
	if !ok {
		return
	}
	filled := strings.TrimSuffix(value, "}") + filledEnd
	t.written = append(t.written, teamWrite{m.Zxid, path, filled})
	t.findInHistory(ctx, path, filled)
	t.call(ctx, set(path, `{"port":1}`), sdk.CodeBadArguments)
}

// findInHistory checks that the history of a node has a value. The entries of an earlier space are closed to the team.
func (t *team) findInHistory(ctx context.Context, path, value string) {
	list, ok := t.call(ctx, sdk.Op{Kind: sdk.OpGetChildren, Path: history.EntriesPath(path)})
	if !ok {
		return
	}
	read := sdk.Op{Kind: sdk.OpMultiRead}
	for _, number := range list.Result.Children {
		read.Ops = append(read.Ops, sdk.Op{Kind: sdk.OpGetData, Path: history.EntriesPath(path) + "/" + number})
	}
	m, ok := t.call(ctx, read)
	if ok && !slices.ContainsFunc(m.Result.Multi, func(entry sdk.OpResult) bool { return bytes.HasSuffix(entry.Data, []byte(value)) }) {
		t.violates("the history lacks a change: none of the entries %v of %s has %s", list.Result.Children, path, value)
	}
	t.counts.add(historyReads, len(m.Result.Multi))
}

// filledEnd ends a value that has got the default of portRule.
const filledEnd = `,"port":80}`

const counterKey = "/counter"

func keysAt(root string, txn sdk.KeyTxn) sdk.Op {
	return sdk.Op{Kind: sdk.OpKeys, Path: root, Keys: &txn}
}

// swapKey replaces a key unless it has changed, as etcd's clients do. Sometimes it names a revision that is too old.
func (t *team) swapKey(ctx context.Context) {
	span, value := sdk.KeySpan{Start: counterKey, End: counterKey + "\x00"}, t.value()
	read, known := []sdk.KeyStep{{Span: span}}, t.counter.Modified-int64(t.rand.IntN(4)/3)
	m, ok := t.call(ctx, keysAt(t.path("/keys"), sdk.KeyTxn{
		If:   []sdk.KeyComparison{{Span: span, Field: sdk.KeyModified, Number: known}},
		Then: slices.Concat(read, putKey(counterKey, value)), Else: read,
	}))
	if !ok {
		return
	}
	result := m.Result.Keys
	if before := result.Steps[0].Keys; len(before) > 0 {
		t.counter = before[0]
	}
	if result.Held != (t.counter.Modified == known) {
		t.violates("a comparison of keys is wrong: revision %d equals %d: %v", t.counter.Modified, known, result.Held)
	}
	if result.Held {
		t.counter.Modified, t.revisions[result.Revision] = result.Revision, value
		t.written = append(t.written, teamWrite{m.Zxid, t.path("/keys" + counterKey), value})
	}
}

// useKeeper replaces a node with a multi of Keeper's operations, as ClickHouse commits a part.
func (t *team) useKeeper(ctx context.Context) {
	parent, part := create(t.path("/parts")), create(t.path(fmt.Sprint("/parts/", t.rand.IntN(3))))
	parent.Kind, part.Kind, part.Data = sdk.OpCreateIfNotExists, sdk.OpCreateIfNotExists, []byte(t.value())
	m, ok := t.call(ctx, sdk.Op{Kind: sdk.OpMulti, Ops: []sdk.Op{
		parent,
		{Kind: sdk.OpTryRemove, Path: part.Path, Version: sdk.AnyVersion},
		{Kind: sdk.OpCheckNotExists, Path: part.Path, Version: sdk.AnyVersion},
		part,
	}})
	if ok {
		t.written = append(t.written, teamWrite{m.Zxid, part.Path, string(part.Data)})
	}
}

// bulkKeys is the parent of the keys that are deleted together.
const bulkKeys = "/bulk"

// grow adds many keys. The quota has room for them once or twice.
func (t *team) grow(ctx context.Context) {
	var steps []sdk.KeyStep
	for range quotaNodes/3 + t.rand.IntN(quotaNodes/3) {
		value := t.value()
		steps = append(steps, putKey(fmt.Sprint(bulkKeys, "/", t.values), value)...)
	}
	m, ok := t.call(ctx, keysAt(t.path("/keys"), sdk.KeyTxn{Then: steps}))
	if !ok {
		return
	}
	for _, step := range steps {
		t.written = append(t.written, teamWrite{m.Zxid, t.path("/keys" + step.Span.Start), string(step.Data)})
	}
}

// bulkDeletes returns the requests of etcd, Keeper and Grove that delete all of bulkKeys in a root.
func bulkDeletes(root string) []sdk.Op {
	return []sdk.Op{
		keysAt(root, sdk.KeyTxn{Then: []sdk.KeyStep{{Kind: sdk.KeyDelete, Span: sdk.KeyPrefix(bulkKeys + "/")}}}),
		{Kind: sdk.OpRemoveRecursive, Path: root + bulkKeys, Limit: sdk.MaxTransactionNodes},
		{Kind: sdk.OpDeleteTree, Path: root + bulkKeys},
	}
}

// prune deletes what grow has added.
func (t *team) prune(ctx context.Context) {
	ways := bulkDeletes(t.path("/keys"))
	m, ok := t.call(ctx, ways[t.rand.IntN(len(ways))], sdk.CodeNoNode)
	if ok {
		t.counts.add(deletedSubtrees, 1)
	} else if m.Code == sdk.CodeSystemError || m.Code == sdk.CodeQuotaExceeded {
		t.violates("a delete makes no room: %v of the team %s gets %v", m.Kind, t.name, m.Code)
	}
}

// readOthers asks for the values of another team with each kind of read.
func (t *team) readOthers(ctx context.Context) {
	other := t.teams[(slices.Index(t.teams, t)+1+t.rand.IntN(len(t.teams)-1))%len(t.teams)]
	get := sdk.Op{Kind: sdk.OpGetData, Path: other.path("/config")}
	list := sdk.Op{Kind: sdk.OpListWithData, Path: other.path("/keys"), WithData: true}
	for _, op := range []sdk.Op{
		get, list,
		{Kind: sdk.OpListWithData, Path: history.EntriesPath(get.Path), WithData: true},
		{Kind: sdk.OpMultiRead, Ops: []sdk.Op{get}},
		{Kind: sdk.OpKeeperMultiRead, Ops: []sdk.Op{get, list}},
		{Kind: sdk.OpListRecursive, Path: teamsRoot, Limit: 1000},
	} {
		m, _ := t.call(ctx, op, sdk.CodeNoAuth, sdk.CodeNoNode)
		if m.Code == sdk.CodeNoAuth {
			t.counts.add(foreignReads, 1)
		}
		for _, path := range m.Result.Children {
			t.sees(op.Kind.String(), path)
		}
		for _, result := range append([]sdk.OpResult{{Data: m.Result.Data, Details: m.Result.Details}}, m.Result.Multi...) {
			t.sees(op.Kind.String(), "", result.Data)
			if result.Details != nil {
				t.sees(op.Kind.String(), "", result.Details.Data...)
			}
		}
	}
}

// sees checks a path and values that the team has received. Any goroutine may call it.
func (t *team) sees(how, path string, values ...[]byte) {
	if space := spaceAbove(path); space != "" && !strings.HasPrefix(space, teamsRoot+"/"+t.name) {
		t.violates("a team sees another's node: %s gives %s the path %s", how, t.name, path)
	}
	for _, value := range values {
		if _, owner, found := strings.Cut(string(value), valuePrefix); found && !strings.HasPrefix(owner, t.name) {
			t.violates("a team sees another's value: %s gives %s %q", how, t.name, value)
		}
	}
}

// spaceAbove returns the root of the space that a path lies below, or "".
func spaceAbove(path string) string {
	rest, inTeams := strings.CutPrefix(path, teamsRoot+"/")
	name, _, below := strings.Cut(rest, "/")
	if !inTeams || !below {
		return ""
	}
	return teamsRoot + "/" + name
}
