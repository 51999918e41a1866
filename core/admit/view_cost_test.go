package admit

import (
	"fmt"
	"testing"

	"github.com/grove-coordination/grove/sdk"
)

// countedNodes has every node, and counts the reads.
type countedNodes struct {
	Nodes
	reads int
}

func (c *countedNodes) Get(string) sdk.Node {
	c.reads++
	return sdk.Node{Present: true}
}

// The view carries a node from one operation of a multi to the next. These reads do not count towards the limit.
func TestLargeMultiReadsEachNodeOnce(t *testing.T) {
	const size = 2 * maxReads
	for paths, want := range map[int]int{1: 1, maxReads: maxReads, size: size} {
		multi, write, at := &sdk.Op{Kind: sdk.OpMulti}, &sdk.Write{Multi: true}, []int{}
		for i := range size {
			op := sdk.Op{Kind: sdk.OpSetData, Path: fmt.Sprint("/n", i%paths)}
			multi.Ops, write.Ops, at = append(multi.Ops, op), append(write.Ops, writeOp(&op)), append(at, i)
		}
		nodes := new(countedNodes)
		v := view{nodes: openCluster{nodes}, guards: new(guardSet)}
		if v.showOld(write, multi, at); nodes.reads != want || v.err != nil {
			t.Fatalf("%d paths: %d reads, want %d; error %v", paths, nodes.reads, want, v.err)
		}
		if last := write.Ops[size-1].Old; v.err == nil && int(last.Stat.Version) != (size-1)/paths {
			t.Errorf("%d paths: the last operation meets version %d", paths, last.Stat.Version)
		}
	}
}
