package tree

import (
	"fmt"
	"iter"
	"slices"
	"strconv"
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

// quota is what the text of a limits node asks for. A negative number is no limit.
type quota struct {
	soft  limit // may be passed, which is counted
	hard  limit // may not
	total int64 // a hard limit for amount.total, which only Grove has
}

// limit has ZooKeeper's two counts: nodes, and bytes of data.
type limit struct{ nodes, bytes int64 }

// maxLimits bounds the text of a limits node; ZooKeeper's clients write less than a hundred bytes.
const maxLimits = 1 << 10

// parseQuota reads a text such as "count=5,bytes=-1=;byteHardLimit=1000;countHardLimit=7". An unreadable part sets no limit;
// the error names the first such part.
func parseQuota(data []byte) (q quota, first error) {
	q = quota{soft: limit{-1, -1}, hard: limit{-1, -1}, total: -1}
	if len(data) > maxLimits {
		return q, fmt.Errorf("the limits of a quota are longer than %d bytes", maxLimits)
	}
	limits := map[string]*int64{
		"count": &q.soft.nodes, "bytes": &q.soft.bytes, "countHardLimit": &q.hard.nodes, "byteHardLimit": &q.hard.bytes,
		"totalHardLimit": &q.total,
	}
	seen := map[string]bool{}
	for pair := range strings.FieldsFuncSeq(string(data), func(r rune) bool { return r == ',' || r == ';' }) {
		key, value, _ := strings.Cut(pair, "=")
		value = strings.TrimSuffix(value, "=")
		n, err := strconv.ParseInt(value, 10, 64)
		switch {
		case first != nil:
		case limits[key] == nil:
			first = fmt.Errorf("a quota has no limit %.40q, only count, bytes, countHardLimit, byteHardLimit and totalHardLimit", key)
		case seen[key]:
			first = fmt.Errorf("the limit %s is there twice", key)
		case value != "" && err != nil:
			first = fmt.Errorf("%s: %.40q is not a number", key, value)
		}
		if seen[key] = true; limits[key] != nil && err == nil {
			*limits[key] = n
		}
	}
	return q, first
}

// CheckSetting returns an error if a write to path would put data there that the tree does not understand: limits that
// are none, or a word for the setting of quotas that has no meaning. For all other nodes it returns nil. The tree itself
// accepts such data, without effect, because what is in the log cannot be refused.
func CheckSetting(path string, data []byte) error {
	if path == settingPath {
		if word := string(data); word != "" && word != softSetting && word != hardSetting {
			return fmt.Errorf("%.40q is neither %s nor %s", word, softSetting, hardSetting)
		}
		return nil
	}
	if !isLimitsNode(path) {
		return nil
	}
	_, err := parseQuota(data)
	return err
}

func isLimitsNode(path string) bool {
	_, ok := quotaNode(path)
	return ok && strings.HasSuffix(path, "/"+limitsName)
}

// These numbers decide which writes Apply refuses, so they can change only with a feature level.
const (
	nodeCost     = 64       // what a node counts in a total, beside its name, data and ACL
	ordinaryMeta = 2 << 10  // the bytes of name and ACL that a node may always have under byteHardLimit
	spareMeta    = 16 << 10 // what the nodes under byteHardLimit may have together beyond that, however small the limit is
)

// total returns all the bytes that an amount stands for.
func (a amount) total() int64 { return a.bytes + a.meta + nodeCost*a.nodes }

// growth is what a write adds to one node.
type growth struct {
	amount
	nodeMeta int64 // the bytes of the node's name and ACL afterwards, if the write changes them
}

// passed reports whether a growth takes what is there beyond the limit. A write without growth passes nothing.
func (l limit) passed(there amount, g growth) bool {
	return g.nodes > 0 && l.nodes >= 0 && there.nodes+g.nodes > l.nodes ||
		g.bytes > 0 && l.bytes >= 0 && there.bytes+g.bytes > l.bytes
}

// totalPassed is passed for the limit of all stored bytes. A quota that has none but limits the data gets a loose bound for
// names and ACLs, so that a client cannot move its data there.
func (q quota) totalPassed(there amount, g growth) bool {
	there.add(g.amount)
	if q.total >= 0 {
		return g.total() > 0 && there.total() > q.total
	}
	return q.hard.bytes >= 0 && g.meta > 0 && g.nodeMeta > ordinaryMeta && there.meta-ordinaryMeta*there.nodes-spareMeta > q.hard.bytes
}

// LimitsAbove returns the paths of the nodes whose hard limits can refuse a new child of a node.
func LimitsAbove(t *Tree, path string) (found []string) {
	for ; path != "/"; path, _ = sdk.SplitPath(path) {
		limits := quotaPath + path + "/" + limitsName
		data, _, _, _ := t.Get(limits)
		if q, _ := parseQuota(data); max(q.hard.nodes, q.hard.bytes, q.total) >= 0 {
			found = append(found, limits)
		}
	}
	return found
}

// ZooKeeper's setquota gives the nodes of a quota the open ACL, with which the client that it limits could lift it. So the
// open ACL has another meaning there: the nearest node above that is not open decides.

// MayChangeQuotas reports whether a client may make one write, as far as the write concerns quotas or their setting. The
// server asks before the write enters the log. Write still checks the ACL of the node itself.
func MayChangeQuotas(t *Tree, who []sdk.Identity, op *sdk.Op) bool {
	switch info := op.Kind.Info(); {
	case !info.Modifies || !ConcernsQuotas(op.Path):
		return true
	case op.Path == settingPath:
	case info.OnParent:
		parent, _ := sdk.SplitPath(op.Path)
		return t.quotas.permits(parent, who, info.Perm)
	default:
		return t.quotas.permits(op.Path, who, info.Perm)
	}
	for governed := range t.quotas.byPath { // the setting can lift all of them
		if !t.quotas.permits(quotaPath+governed+"/"+limitsName, who, sdk.PermWrite) {
			return false
		}
	}
	return t.quotas.permits(quotaPath, who, sdk.PermWrite)
}

// BypassesSuperuser reports whether a write would lift a superuser's quota without the permission to write its nodes: it
// deletes them through their parent, or it changes the setting while the root is not closed. Only a server that has a
// superuser asks, because elsewhere nobody could make such a write.
func BypassesSuperuser(t *Tree, who []sdk.Identity, op *sdk.Op) bool {
	quotas := &t.quotas
	switch {
	case sdk.IsSuper(who) || !op.Kind.Info().Modifies:
	case op.Path == settingPath:
		return quotas.complete && !quotas.rootIsClosed()
	case op.Kind == sdk.OpDelete: // the server refuses every deleteTree below /zookeeper
		_, ok := quotaNode(op.Path)
		return ok && t.nodes.find(op.Path) != 0 && !quotas.permits(op.Path, who, sdk.PermWrite)
	}
	return false
}

// rootIsClosed reports whether only superusers may do more than read "/". Otherwise a client may have given itself the
// nodes below /zookeeper/quota, or the root itself, so their ACLs do not show whom a superuser trusts.
func (t *quotaTable) rootIsClosed() bool {
	acl := t.nodes.entries(t.nodes.at(t.nodes.root))
	return len(acl) > 0 && !slices.ContainsFunc(acl, func(entry sdk.ACL) bool { return entry.Perms&^sdk.PermRead != 0 })
}

// ConcernsQuotas reports whether a path is at or below /zookeeper/quota, or is that of the setting for all quotas.
func ConcernsQuotas(path string) bool { return path == settingPath || sdk.Below(path, quotaPath) }

// permits asks the deepest node on the way to path whose ACL does not give the permission to everybody.
func (t *quotaTable) permits(path string, who []sdk.Identity, perm sdk.Perm) bool {
	at := t.nodes.root
	decisive := t.nodes.entries(t.nodes.at(at))
	for name := range strings.SplitSeq(path[1:], "/") {
		if at = t.nodes.child(at, name); at == 0 {
			break
		}
		if acl := t.nodes.entries(t.nodes.at(at)); !Permits(acl, nil, perm) {
			decisive = acl
		}
	}
	return Permits(decisive, who, perm)
}

// aclFor returns the ACL that a new child of parent gets. Unless the root is closed, no node above can protect the
// quota of a superuser, so its nodes become read-only instead of open.
func (t *quotaTable) aclFor(parent string, who []sdk.Identity, acl []sdk.ACL) []sdk.ACL {
	if t.complete && sdk.Below(parent, quotaPath) && sdk.IsSuper(who) && slices.Equal(acl, sdk.OpenACL()) && !t.rootIsClosed() {
		return []sdk.ACL{readable}
	}
	return acl
}
