package tree

import (
	"fmt"
	"iter"
	"strings"

	"github.com/grove-coordination/grove/sdk"
)

// A quota on /a/b is the node /zookeeper/quota/a/b/zookeeper_limits; how much is used stands in zookeeper_stats beside it,
// if a client has made that node, as ZooKeeper's clients do.
const (
	limitsName = "zookeeper_limits"
	statsName  = "zookeeper_stats"
)

// settingPath is the node that says whether hard limits are enforced, and softSetting what it holds if they are not. All
// else in it, and no such node, leaves them enforced.
const (
	settingPath = sdk.GroveRoot + "/settings/quota"
	softSetting = "soft"
	hardSetting = "hard" // the same as no data
)

// quotaTable holds what the limits nodes and the setting say. It is no part of a snapshot, because the nodes are.
type quotaTable struct {
	nodes    *nodeTable
	byPath   map[string]quota // by the path that they limit
	lenient  bool             // hard limits are soft ones
	complete bool             // see CountEverything
	passed   int64            // see Tree.SoftQuotaPassed
}

// CountEverything turns on what feature level 4 adds to quotas; see the package comment. A snapshot does not record that,
// so the caller repeats the call for a tree that it has loaded.
func CountEverything(t *Tree) { t.quotas.complete = true }

// affords reports whether the quotas allow a write. They stop clients, and not what the server itself writes as super, such
// as history, which has bounds of its own and would end unseen.
func (w *write) affords(path string, g growth) bool {
	quotas := &w.tree.quotas
	return w.who.Session == 0 && sdk.IsSuper(w.who.Identities) ||
		w.tree.spaceAffords(path, g) && (len(quotas.byPath) == 0 || quotas.allow(path, g, &w.passed)) && w.fits(path, g.amount)
}

// allow reports whether all quotas on path and above it have room for the growth. It counts in passed those whose limits
// the growth exceeds and may exceed.
func (t *quotaTable) allow(path string, g growth, passed *int64) bool {
	for governed := range line(path) {
		q, ok := t.byPath[governed]
		if !ok {
			continue
		}
		there := t.nodes.extent(t.nodes.find(governed))
		hard := q.hard.passed(there, g) || t.complete && q.totalPassed(there, g)
		if hard && !t.lenient {
			return false
		}
		if hard || q.soft.passed(there, g) {
			*passed++
		}
	}
	return true
}

// line gives the paths of the nodes on the way down to path, itself included, the root not.
func line(path string) iter.Seq[string] {
	return func(yield func(string) bool) {
		for i := 1; i < len(path); i++ {
			if path[i] == '/' && !yield(path[:i]) {
				return
			}
		}
		yield(path)
	}
}

// SoftQuotaPassed is how often a write that was done has gone beyond a soft limit, or a hard one while those are not
// enforced, since the tree was made or loaded: once for each op and each quota. It is for those who watch over the server,
// and no part of the state.
func (t *Tree) SoftQuotaPassed() int64 { return t.quotas.passed }

// quotaNode is the path that a limits or stats node is for. The root has no quota, and the tree's own nodes have none, or
// somebody could lock up what limits are written with.
func quotaNode(path string) (governed string, ok bool) {
	rest, ok := strings.CutPrefix(path, quotaPath)
	if !ok || !strings.HasPrefix(rest, "/") {
		return "", false
	}
	governed, name := sdk.SplitPath(rest)
	if governed == "" || governed == rootPath || sdk.Below(governed, systemPath) {
		return "", false
	}
	return governed, name == limitsName || name == statsName
}

// reload reads the limits or the setting again, if path is their node.
func (t *quotaTable) reload(path string) {
	if path == settingPath {
		at := t.nodes.find(path)
		t.lenient = at != 0 && string(t.nodes.data(t.nodes.at(at))) == softSetting
	} else if governed, ok := quotaNode(path); ok {
		if at := t.nodes.find(quotaPath + governed + "/" + limitsName); at != 0 {
			t.byPath[strings.Clone(governed)], _ = parseQuota(t.nodes.data(t.nodes.at(at)))
		} else {
			delete(t.byPath, governed)
		}
	}
}

// settle reloads the limits that a transaction has changed, and calls set for each stats node that it has outdated. That is
// no write of a client: only the data changes, and no watch fires.
func (t *quotaTable) settle(effects []Effect, set func(at number, data []byte, rev revision)) {
	for i := range effects {
		t.reload(effects[i].Path)
	}
	if len(t.byPath) == 0 {
		return
	}
	touched := map[string]struct{}{}
	for e := range All(effects) {
		path := e.Path
		if governed, ok := quotaNode(path); ok {
			path = governed // whatever was written into its stats does not stay
		}
		for above := range line(path) {
			if _, ok := t.byPath[above]; ok {
				touched[above] = struct{}{}
			}
		}
	}
	for governed := range touched {
		if at := t.nodes.find(quotaPath + governed + "/" + statsName); at != 0 {
			there := t.nodes.extent(t.nodes.find(governed))
			text := fmt.Appendf(nil, "count=%d,bytes=%d", there.nodes, there.bytes)
			if t.complete && t.byPath[governed].total >= 0 {
				text = fmt.Appendf(text, "=;total=%d", there.total()) // ZooKeeper adds keys so, for its older clients
			}
			set(at, text, t.nodes.revision(t.nodes.at(at)))
		}
	}
}
