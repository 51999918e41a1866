package tree

import (
	"fmt"
	"strconv"
	"strings"
)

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

// SetsTotal reports whether data at a path would set a limit for all stored bytes, which needs feature level 4.
func SetsTotal(path string, data []byte) bool {
	if !isLimitsNode(path) {
		return false
	}
	q, _ := parseQuota(data)
	return q.total >= 0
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
