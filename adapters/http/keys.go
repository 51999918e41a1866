package http

import (
	"cmp"
	"context"
	"errors"
	"math"
	"net/http"
	"slices"
	"strconv"
	"strings"
	"unicode/utf8"

	"github.com/grove-coordination/grove/adapters/internal/jsonop"
	"github.com/grove-coordination/grove/sdk"
	"github.com/grove-coordination/grove/sdk/budget"
	"github.com/grove-coordination/grove/sdk/shared/granted"
)

const (
	mostKeys     = 1000 // in one answer
	previewBytes = 100  // of a value
	mostKeyReads = 20   // of searchNodes keys each, for one answer
)

// keys lists, creates and deletes the keys of etcd's clients.
type keys struct {
	host sdk.Host
	root sdk.KeyRoot
}

func (k keys) routes() []route {
	return []route{
		{"GET /v1/keys", "prefix path after limit", plain, k.list},
		{"POST /v1/keys", "", plain, withBody(k.create)},
		{"DELETE /v1/keys", "key mod_revision", plain, k.delete},
	}
}

var (
	errEscape = bad(`in a key, write a backslash as \\ and any byte as \xff`)
	errNoKeys = &failure{http.StatusNotImplemented, "Unimplemented", "this server does not serve the keys of etcd's clients"}
)

// newKey is the body of a request that creates a key.
type newKey struct {
	Key string `json:"key"`
	jsonop.Content
}

func (k keys) create(c *call, wanted *newKey) (any, error) {
	data, err := wanted.Bytes()
	if err != nil {
		return nil, err
	}
	exists := &failure{http.StatusConflict, "NodeExists", "the key " + wanted.Key + " exists"}
	done, err := k.write(c, wanted.Key, 0, sdk.KeyStep{Kind: sdk.KeyPut, Data: data}, exists)
	return created{done}, err
}

func (k keys) delete(c *call) (any, error) {
	revision, err := c.query.number("mod_revision", 0, 1, math.MaxInt64)
	if err == nil && revision == 0 {
		err = bad("the parameter mod_revision is missing; GET /v1/keys has it")
	}
	if err != nil {
		return nil, err
	}
	name := c.query.Get("key")
	changed := &failure{http.StatusPreconditionFailed, "BadVersion", "the key " + name + " has another mod_revision, or is deleted"}
	return k.write(c, name, revision, sdk.KeyStep{Kind: sdk.KeyDelete}, changed)
}

// write applies a step to one key if that has a mod_revision, which is 0 for a missing key.
func (k keys) write(c *call, escaped string, revision int64, step sdk.KeyStep, otherwise error) (*written, error) {
	name, valid := unescapeBytes(escaped)
	switch {
	case !valid:
		return nil, errEscape
	case name == "":
		return nil, bad("key is missing, such as /app/color")
	case k.root == "":
		return nil, errNoKeys
	}
	step.Span.Start = name
	txn := &sdk.KeyTxn{If: []sdk.KeyComparison{{Span: step.Span, Field: sdk.KeyModified, Number: revision}}, Then: []sdk.KeyStep{step}}
	m, err := c.do(sdk.Op{Kind: sdk.OpKeys, Path: string(k.root), Keys: txn})
	if m.Code == sdk.CodeNoNode {
		return nil, &failure{http.StatusNotFound, "NoNode", "this cluster has no keys of etcd's clients; the setting etcd.listen starts that port"}
	} else if err == nil && !m.Result.Keys.Held {
		return nil, otherwise
	}
	return &written{Path: k.root.Path(name), Zxid: m.Zxid}, err
}

// key is a key in an answer. Its name and its value are written by escapeBytes.
type key struct {
	Key      string `json:"key"`
	Path     string `json:"path"`
	Preview  string `json:"preview"`
	Size     int    `json:"size"`
	Created  int64  `json:"create_revision"`
	Modified int64  `json:"mod_revision"`
	Version  int64  `json:"version"`
	Lease    string `json:"lease,omitempty"`
	TTL      int64  `json:"ttl,omitempty"` // only if the caller may use the lease
}

// keyPage is the answer to one request for keys.
type keyPage struct {
	Keys     []key  `json:"keys"`
	Revision int64  `json:"revision"`
	Next     string `json:"next,omitempty"`
	Complete bool   `json:"complete"` // false: too many hidden keys follow

	Key *string `json:"key,omitempty"` // of the parameter path; "" for the root of the keys
}

// list answers with the keys of a prefix that the caller may find and read.
func (k keys) list(c *call) (any, error) {
	limit, err := c.query.number("limit", usualMatches, 1, mostKeys)
	if err != nil {
		return nil, err
	}
	prefix, ok1 := unescapeBytes(c.query.Get("prefix"))
	after, ok2 := unescapeBytes(c.query.Get("after"))
	if !ok1 || !ok2 {
		return nil, errEscape
	}
	if k.root == "" {
		return nil, errNoKeys
	}
	page, span := keyPage{Keys: []key{}, Complete: true}, sdk.KeyPrefix(prefix)
	if path := c.query.Get("path"); c.query.Has("path") {
		name, isKey := k.root.Key(path)
		if isKey {
			prefix, span = name, sdk.KeySpan{Start: name, End: name + afterSlash}
		} else if path != k.root.Parent(afterSlash) && !sdk.Below(string(k.root), path) {
			return page, nil
		}
		if sdk.Below(path, string(k.root)) {
			page.Key = new(escapeBytes(prefix))
		}
	}
	reach, err := newKeyReach(c, k.root, k.root.Parent(prefix))
	if err != nil {
		return nil, err
	}
	l := &keyLister{keyPage: page, host: k.host, call: c, reach: reach, ttls: map[int64]int64{}}
	top, err := c.do(sdk.Op{Kind: sdk.OpGetData, Path: reach.top})
	if top.Code == sdk.CodeNoNode {
		return l.keyPage, nil
	} else if err != nil && (top.Code != sdk.CodeNoAuth || len(reach.starts) == 0) {
		return nil, err
	}
	span.Start = max(span.Start, after+"\x00")
	more, err := l.fill(span, int(limit))
	if more && len(l.Keys) > 0 {
		l.Next = l.Keys[len(l.Keys)-1].Key // never a hidden key, whose name is secret
	} else if more {
		l.Complete = false
	}
	return l.keyPage, err
}

// keyLister makes a page of keys with the rights of one caller.
type keyLister struct {
	keyPage
	host  sdk.Host
	call  *call
	reach *keyReach
	ttls  map[int64]int64 // by the lease
}

// fill adds the keys of a span to the page. It reports whether it has stopped at a limit before the span's end.
func (l *keyLister) fill(span sdk.KeySpan, limit int) (more bool, _ error) {
	visited := 0
	for range mostKeyReads {
		result, err := l.readNames(span)
		if errors.Is(err, sdk.CodeNoNode) { // the root is an ordinary node
			return false, nil
		} else if err != nil {
			return false, err
		}
		l.Revision = cmp.Or(l.Revision, result.Revision)
		batch := result.Steps[0].Keys
		for i := range batch {
			if batch[i].Key < span.Start {
				continue
			}
			if len(l.Keys) == limit || visited == searchNodes {
				return true, nil
			}
			visited++
			span.Start, err = l.visit(&batch[i])
			if err != nil || span.Start == "" || span.Empty() {
				return false, err
			}
		}
		if !result.Steps[0].More {
			return false, nil
		}
	}
	return true, nil
}

// readNames returns the first keys of a span, in the memory of the request. If they do not fit, it asks for fewer.
func (l *keyLister) readNames(span sdk.KeySpan) (result *sdk.KeyResult, err error) {
	for limit := int64(searchNodes); ; limit = max(limit/8, 1) {
		get := sdk.KeyStep{Kind: sdk.KeyGet, Span: span, Query: sdk.KeyQuery{Limit: limit, NoData: true}}
		err = budget.Do(l.call.ctx, l.call.account, func(ctx context.Context) (err error) {
			result, err = l.host.ReadKeys(ctx, l.reach.root, 0, &sdk.KeyTxn{Then: []sdk.KeyStep{get}})
			return err
		})
		_, refused := errors.AsType[*failure](err)
		if !refused || limit == 1 || l.call.ctx.Err() != nil {
			return result, err
		}
	}
}

// visit adds a key to the page if the caller may find and read it. It returns the next key to look at, or "".
func (l *keyLister) visit(k *sdk.Key) (next string, err error) {
	next, err = l.reach.from(k.Key)
	if err != nil || next != k.Key {
		return next, err
	}
	shown, err := l.show(k)
	if shown != nil {
		l.Keys = append(l.Keys, *shown)
	}
	return k.Key + "\x00", err
}

// show returns a key as the caller sees it, or nil.
func (l *keyLister) show(k *sdk.Key) (*key, error) {
	path := l.reach.root.Path(k.Key)
	node, err := l.read(sdk.Op{Kind: sdk.OpGetData, Path: path})
	if node == nil {
		return nil, err
	}
	if _, known := l.ttls[k.Lease]; !known && k.Lease != 0 {
		found, err := l.read(sdk.Op{Kind: sdk.OpGetLease, Lease: k.Lease, Limit: -1, Version: sdk.AnyVersion})
		if l.ttls[k.Lease] = 0; err != nil {
			return nil, err
		} else if found != nil {
			l.ttls[k.Lease] = found.Attributes.TTL
		}
	}
	end := min(len(node.Data), previewBytes)
	for end < len(node.Data) && end > previewBytes-utf8.UTFMax+1 && !utf8.RuneStart(node.Data[end]) {
		end--
	}
	preview := escapeBytes(string(node.Data[:end]))
	return &key{escapeBytes(k.Key), path, preview, len(node.Data), k.Created, k.Modified, k.Writes, leaseID(k.Lease), l.ttls[k.Lease]}, nil
}

// read returns the result of an operation, or nil if its subject is hidden or gone.
func (l *keyLister) read(op sdk.Op) (*sdk.Result, error) {
	m, err := l.call.do(op)
	if isHiddenOrGone(m.Code) {
		return nil, nil
	} else if err != nil {
		return nil, err
	}
	return &m.Result, nil
}

// escapeBytes returns any bytes as visible text: a backslash, and what cannot be printed, are escaped as in Go.
func escapeBytes(raw string) string {
	quoted := strconv.Quote(raw)
	return strings.ReplaceAll(quoted[1:len(quoted)-1], `\"`, `"`)
}

// unescapeBytes reverses escapeBytes, and reports whether all escapes are valid.
func unescapeBytes(text string) (string, bool) {
	var raw []byte
	for text != "" {
		r, multibyte, rest, err := strconv.UnquoteChar(text, 0)
		if text = rest; err != nil {
			return "", false
		} else if multibyte {
			raw = utf8.AppendRune(raw, r)
		} else {
			raw = append(raw, byte(r))
		}
	}
	return string(raw), true
}

// keyReach decides which keys a caller may find: those in the ranges of its roles, and those to which readable nodes lead
// from the top or from one of its grants.
type keyReach struct {
	call   *call
	root   sdk.KeyRoot
	top    string // the node above all keys of the request
	grants granted.Paths
	ranges []sdk.KeyPerm
	starts []string        // the sorted keys at which grants and ranges begin
	open   map[string]bool // whether the caller may read a node
}

// afterSlash is the lowest key above those that begin with a slash.
const afterSlash = "0"

func newKeyReach(c *call, root sdk.KeyRoot, top string) (*keyReach, error) {
	grants, err := grantsOf(c)
	if err != nil {
		return nil, err
	}
	view, err := viewOf(c)
	if err != nil {
		return nil, err
	}
	r := &keyReach{call: c, root: root, top: top, grants: grants, ranges: view.ranges, open: map[string]bool{}}
	for _, path := range grants.Below(top) {
		if key, ok := root.Key(path); ok {
			r.starts = append(r.starts, key, key+"/")
		} else if path == root.Parent(afterSlash) {
			r.starts = append(r.starts, afterSlash)
		}
	}
	for _, keys := range r.ranges {
		if keys.Root == root && keys.Perms&sdk.PermRead != 0 {
			r.starts = append(r.starts, keys.Span.Start)
		}
	}
	slices.Sort(r.starts)
	return r, nil
}

// from returns a key itself if the caller may find it. Otherwise it returns the next key that is worth a look, or "" if
// there is none. So the keys of other teams cost one step, however many they are.
func (r *keyReach) from(key string) (string, error) {
	private, err := r.privateAbove(r.root.Path(key))
	if err != nil || private == "" {
		return key, err
	}
	end := "" // of the keys below the private node
	if parent, ok := r.root.Key(private); ok {
		end = parent + afterSlash
	} else if private != string(r.root) && key < "/" { // the parent of the keys without a leading slash
		end = "/"
	}
	next, _ := slices.BinarySearch(r.starts, key+"\x00")
	if next < len(r.starts) && (end == "" || r.starts[next] < end) {
		return r.starts[next], nil
	}
	return end, nil
}

// privateAbove returns the highest node that hides a path from the caller, or "".
func (r *keyReach) privateAbove(path string) (string, error) {
	if sdk.KeyPermsAt(r.ranges, path)&sdk.PermRead != 0 {
		return "", nil
	}
	var above []string
	for len(path) > len(r.top) && !r.grants.Has(path) {
		path, _ = sdk.SplitPath(path)
		above = append(above, path)
	}
	for _, node := range slices.Backward(above) {
		if _, known := r.open[node]; !known {
			m, err := r.call.do(sdk.Op{Kind: sdk.OpGetData, Path: node})
			if err != nil && !isHiddenOrGone(m.Code) {
				return "", err
			}
			r.open[node] = err == nil
		}
		if !r.open[node] {
			return node, nil
		}
	}
	return "", nil
}
