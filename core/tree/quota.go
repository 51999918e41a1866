package tree

import (
	"fmt"
	"iter"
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

// quota is what the text of a limits node asks for. A negative number is no limit.
type quota struct {
	soft amount // may be passed, which is counted
	hard amount // may not
}

// maxLimits bounds the text of a limits node; ZooKeeper's clients write less than a hundred bytes.
const maxLimits = 1 << 10

// parseQuota reads a text such as "count=5,bytes=-1=;byteHardLimit=1000;countHardLimit=7". What it cannot read is no limit;
// the error names the first such part.
func parseQuota(data []byte) (q quota, first error) {
	q = quota{soft: amount{-1, -1}, hard: amount{-1, -1}}
	if len(data) > maxLimits {
		return q, fmt.Errorf("the limits of a quota are longer than %d bytes", maxLimits)
	}
	limits := map[string]*int64{
		"count": &q.soft.nodes, "bytes": &q.soft.bytes, "countHardLimit": &q.hard.nodes, "byteHardLimit": &q.hard.bytes,
	}
	seen := map[string]bool{}
	for pair := range strings.FieldsFuncSeq(string(data), func(r rune) bool { return r == ',' || r == ';' }) {
		key, value, _ := strings.Cut(pair, "=")
		value = strings.TrimSuffix(value, "=")
		n, err := strconv.ParseInt(value, 10, 64)
		switch {
		case first != nil:
		case limits[key] == nil:
			first = fmt.Errorf("a quota has no limit %.40q, only count, bytes, countHardLimit and byteHardLimit", key)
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
	if _, ok := quotaNode(path); !ok || !strings.HasSuffix(path, "/"+limitsName) {
		return nil
	}
	_, err := parseQuota(data)
	return err
}

// passed reports whether growth takes what is there beyond the limit. What does not grow passes nothing.
func (limit amount) passed(there, growth amount) bool {
	return growth.nodes > 0 && limit.nodes >= 0 && there.nodes+growth.nodes > limit.nodes ||
		growth.bytes > 0 && limit.bytes >= 0 && there.bytes+growth.bytes > limit.bytes
}

// quotaTable holds what the limits nodes and the setting say. It is no part of a snapshot, because the nodes are.
type quotaTable struct {
	nodes   *nodeTable
	byPath  map[string]quota // by the path that they limit
	lenient bool             // hard limits are soft ones
	passed  int64            // see Tree.SoftQuotaPassed
}

// affords reports whether the quotas allow a write. They stop clients, and not what the server itself writes as super, such
// as history, which has bounds of its own and would end unseen.
func (w *write) affords(path string, growth amount) bool {
	quotas := &w.tree.quotas
	return len(quotas.byPath) == 0 || w.who.Session == 0 && sdk.IsSuper(w.who.Identities) || quotas.allow(path, growth, &w.passed)
}

// allow reports whether all quotas on path and above it have room for the growth. It counts in passed those whose limits
// the growth exceeds and may exceed.
func (t *quotaTable) allow(path string, growth amount, passed *int64) bool {
	for governed := range line(path) {
		q, ok := t.byPath[governed]
		if !ok {
			continue
		}
		there := t.nodes.extent(t.nodes.find(governed))
		hard := q.hard.passed(there, growth)
		if hard && !t.lenient {
			return false
		}
		if hard || q.soft.passed(there, growth) {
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
	for i := range effects {
		path := effects[i].Path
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
			set(at, fmt.Appendf(nil, "count=%d,bytes=%d", there.nodes, there.bytes), t.nodes.revision(t.nodes.at(at)))
		}
	}
}
