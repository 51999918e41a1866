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
	return w.who.Session == 0 && sdk.IsSuper(w.who.Identities) ||
		w.spaceAffords(path, g) && (len(w.tree.quotas.byPath) == 0 || w.subtreesAfford(path, g)) && w.fits(path, g.amount)
}

// subtreesAfford reports whether all quotas on path and above it have room for the growth. It counts in w.passed those whose
// limits the growth exceeds and may exceed.
func (w *write) subtreesAfford(path string, g growth) bool {
	t := &w.tree.quotas
	for governed := range line(path) {
		q, ok := t.byPath[governed]
		if !ok {
			continue
		}
		there := t.nodes.extent(t.nodes.find(governed))
		hard := q.hard.passed(there, g) || t.complete && q.totalPassed(there, g)
		if hard && !t.lenient {
			return w.refuse(path, w.whyOverQuota(path, governed, there, g))
		}
		if hard || q.soft.passed(there, g) {
			w.passed++
		}
	}
	return true
}

// whyOverQuota says which limit of the quota of a subtree a growth would exceed. A client that may not read the quota learns
// neither its path nor its numbers.
func (w *write) whyOverQuota(path, governed string, there amount, g growth) string {
	t, reason := w.tree, sdk.ReasonQuota
	if root, nodes, bytes := t.roles.Quota(path); nodes != 0 || bytes != 0 {
		reason = "quota exceeded: in the space " + t.spaceName(root) + ", the subtree"
	}
	limits := quotaPath + governed + "/" + limitsName
	if at := t.nodes.find(limits); at == 0 || !w.may(t.nodes.at(at), limits, sdk.PermRead) {
		return reason + " has a quota that you may not read; delete data, or ask an administrator to raise the quota"
	}
	q := t.quotas.byPath[governed]
	there.add(g.amount)
	amount, unit, limit, flag := there.meta, "bytes of names and ACLs", q.hard.bytes+ordinaryMeta*there.nodes+spareMeta, "--data SIZE"
	switch {
	case g.nodes > 0 && q.hard.nodes >= 0 && there.nodes > q.hard.nodes:
		amount, unit, limit, flag = there.nodes, "nodes", q.hard.nodes, "--nodes NUMBER"
	case g.bytes > 0 && q.hard.bytes >= 0 && there.bytes > q.hard.bytes:
		amount, unit, limit = there.bytes, "bytes of data", q.hard.bytes
	case q.total >= 0:
		amount, unit, limit, flag = there.total(), "bytes", q.total, "--total SIZE"
	}
	word := "PATH" // for a path that a shell would not take as it is
	if len(governed) <= 300 && !strings.ContainsFunc(governed, isSpecialInShell) {
		word = governed
	}
	return fmt.Sprintf("%s %.300q would have %d %s, and the limit is %d; "+askToRaise, reason, governed, amount, unit, limit, "quota set "+word+" "+flag)
}

func isSpecialInShell(r rune) bool {
	return (r < 'a' || r > 'z') && (r < 'A' || r > 'Z') && !strings.ContainsRune("0123456789_@%+=:,./-", r)
}

// askToRaise ends the refusal of a quota. It takes the arguments of a command.
const askToRaise = "delete data, or ask an administrator to run 'grove %s'"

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
