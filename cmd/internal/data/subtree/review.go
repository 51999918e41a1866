package subtree

import (
	"crypto/sha256"
	"fmt"
	"hash"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"github.com/grove-coordination/grove/sdk"
)

// Review gives a plan its ID, and compares a plan with the ID from a dry run. No server stores a plan, so the ID has two
// parts: the last zxid of the nodes that the plan has read, and a hash of the writes with the versions that they replace.
// Only the hash decides. The zxid shows which nodes have changed since.
type Review struct {
	sum   hash.Hash
	zxid  int64
	paths []string
	stats []*sdk.Stat
}

// NewReview returns the review of a plan without writes.
func NewReview() *Review { return &Review{sum: sha256.New()} }

// AddRead notes a node on which the plan depends. live may be nil.
func (r *Review) AddRead(path string, live *Live) {
	if live != nil && !live.IsTransient() {
		r.zxid, r.paths, r.stats = max(r.zxid, live.Stat.Mzxid, live.Stat.Pzxid), append(r.paths, path), append(r.stats, &live.Stat)
	}
}

// AddWrite notes the operations that change a node. replaced is nil for a new node. Its time is part of the hash, so that
// an ID fits only one cluster, and does not confirm a guess of the data to a reader who knows nothing else.
func (r *Review) AddWrite(do string, replaced *Live, ops []sdk.Op) {
	fmt.Fprintln(r.sum, do)
	if replaced != nil {
		fmt.Fprintln(r.sum, replaced.Stat.Mzxid, replaced.Stat.Mtime, replaced.Stat.Aversion)
	}
	for i := range ops {
		op := &ops[i]
		fmt.Fprintf(r.sum, "%d %q %d %d %#v %t %d\n", op.Kind, op.Path, op.TTL, op.Sequence, op.ACL, op.Data == nil, len(op.Data))
		r.sum.Write(op.Data)
	}
}

// AddParent notes the node whose ACL a new node inherits.
func (r *Review) AddParent(stat sdk.Stat) {
	fmt.Fprintln(r.sum, "below", stat.Czxid, stat.Ctime, stat.Aversion)
}

// Zxid returns the zxid of the last change of the nodes that the plan has read.
func (r *Review) Zxid() int64 { return r.zxid }

// ID returns a text whose hash two plans share only if they make the same writes onto the same versions of the nodes.
func (r *Review) ID() string { return fmt.Sprintf("%x-%x", r.zxid, r.sum.Sum(nil)[:16]) }

var planID = regexp.MustCompile(`^([0-9a-f]{1,16})-([0-9a-f]{32})$`)

// IsPlanID reports whether a text has the form of an ID.
func IsPlanID(text string) bool { return planID.MatchString(text) }

// Check returns a [*PlanChangedError] unless the plan is the reviewed plan.
func (r *Review) Check(reviewed string) error {
	changed := &PlanChangedError{}
	parts := planID.FindStringSubmatch(reviewed)
	if parts == nil {
		return changed
	} else if strings.HasSuffix(r.ID(), parts[2]) {
		return nil
	}
	zxid, _ := strconv.ParseInt(parts[1], 16, 64) // the greatest number on overflow
	for i, stat := range r.stats {
		switch {
		case stat.Czxid > zxid:
			changed.Nodes = append(changed.Nodes, r.paths[i]+" is new")
		case stat.Mzxid > zxid:
			changed.Nodes = append(changed.Nodes, r.paths[i]+" has other data")
		case stat.Pzxid > zxid:
			changed.Nodes = append(changed.Nodes, r.paths[i]+" has other children")
		}
	}
	slices.Sort(changed.Nodes)
	changed.Nodes = slices.Compact(changed.Nodes)
	return changed
}

// PlanChangedError reports that a plan is not the reviewed plan. It wraps [sdk.CodeBadVersion].
type PlanChangedError struct {
	Nodes []string // a sentence for each node that has changed since the dry run
}

// Error names the first nodes that have changed.
func (e *PlanChangedError) Error() string {
	const named = 10
	cause := strings.Join(e.Nodes[:min(len(e.Nodes), named)], ", ")
	if len(e.Nodes) == 0 {
		cause = "the source, an option or an ACL differs, or a node is gone"
	} else if len(e.Nodes) > named {
		cause += fmt.Sprintf(", and %d more nodes have changed", len(e.Nodes)-named)
	}
	return "the plan has changed since its dry run: " + cause
}

// Unwrap returns sdk.CodeBadVersion.
func (e *PlanChangedError) Unwrap() error { return sdk.CodeBadVersion }
