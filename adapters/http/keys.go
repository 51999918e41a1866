package http

import (
	"errors"
	"net/http"
	"strconv"
	"strings"
	"unicode/utf8"

	"github.com/grove-coordination/grove/sdk"
)

const (
	mostKeys     = 1000 // in one answer
	previewBytes = 100  // of a value
)

// keys lists the keys of etcd's clients.
type keys struct {
	host sdk.Host
	root sdk.KeyRoot
}

func (k keys) routes() []route {
	return []route{{"GET /v1/keys", "prefix after limit sync", plain, k.list}}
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
}

// list answers with the keys of a prefix whose nodes a search from the prefix's parent would find and read.
func (k keys) list(c *call) (any, error) {
	limit, err := c.query.number("limit", usualMatches, 1, mostKeys)
	if err != nil {
		return nil, err
	}
	prefix, ok1 := unescapeBytes(c.query.Get("prefix"))
	after, ok2 := unescapeBytes(c.query.Get("after"))
	if !ok1 || !ok2 {
		return nil, bad(`in a key, write a backslash as \\ and any byte as \xff`)
	}
	if k.root == "" {
		return nil, &failure{http.StatusNotImplemented, "Unimplemented", "this server does not list the keys of etcd's clients"}
	}
	if err := c.syncOnce(); err != nil {
		return nil, err
	}
	l := &keyLister{call: c, root: k.root, top: k.root.Parent(prefix), open: map[string]bool{}, ttls: map[int64]int64{}}
	if m, err := c.do(sdk.Op{Kind: sdk.OpGetData, Path: l.top}); m.Code == sdk.CodeNoNode {
		return keyPage{Keys: []key{}, Complete: true}, nil
	} else if err != nil {
		return nil, err
	}
	span := sdk.KeyPrefix(prefix)
	span.Start = max(span.Start, after+"\x00")
	get := sdk.KeyStep{Kind: sdk.KeyGet, Span: span, Query: sdk.KeyQuery{Limit: searchNodes, NoData: true}}
	result, err := sdk.Complete(k.host).ReadKeys(c.ctx, k.root, 0, &sdk.KeyTxn{Then: []sdk.KeyStep{get}})
	if errors.Is(err, sdk.CodeNoNode) { // the root is an ordinary node
		return keyPage{Keys: []key{}, Complete: true}, nil
	} else if err != nil {
		return nil, err
	}
	page := keyPage{Keys: []key{}, Revision: result.Revision, Complete: true}
	rest := result.Steps[0].Keys
	for ; len(rest) > 0 && len(page.Keys) < int(limit); rest = rest[1:] {
		if shown, err := l.show(&rest[0]); err != nil {
			return nil, err
		} else if shown != nil {
			page.Keys = append(page.Keys, *shown)
		}
	}
	if more := len(rest) > 0 || result.Steps[0].More; more && len(page.Keys) > 0 {
		page.Next = page.Keys[len(page.Keys)-1].Key // never a hidden key, whose name is secret
	} else if more {
		page.Complete = false
	}
	return page, nil
}

// keyLister shows keys with the rights of one caller.
type keyLister struct {
	call *call
	root sdk.KeyRoot
	top  string // the node above all keys, which the caller may read
	open map[string]bool
	ttls map[int64]int64 // by the lease
}

// show returns a key as the caller sees it, or nil.
func (l *keyLister) show(k *sdk.Key) (*key, error) {
	path := l.root.Path(k.Key)
	if open, err := l.mayReach(path); !open {
		return nil, err
	}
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
	preview := escapeBytes(string(node.Data[:min(len(node.Data), previewBytes)]))
	return &key{escapeBytes(k.Key), path, preview, len(node.Data), k.Created, k.Modified, k.Writes, leaseID(k.Lease), l.ttls[k.Lease]}, nil
}

// mayReach reports whether the caller may read all nodes between the top and a path.
func (l *keyLister) mayReach(path string) (bool, error) {
	for end := len(l.top) + 1; end < len(path); end++ {
		if path[end] != '/' {
			continue
		}
		if _, known := l.open[path[:end]]; !known {
			node, err := l.read(sdk.Op{Kind: sdk.OpGetData, Path: path[:end]})
			if err != nil {
				return false, err
			}
			l.open[path[:end]] = node != nil
		}
		if !l.open[path[:end]] {
			return false, nil
		}
	}
	return true, nil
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
