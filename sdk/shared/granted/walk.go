package granted

import (
	"bytes"
	"cmp"
	"errors"
	"path"
	"slices"
	"strings"
	"sync"

	"github.com/grove-coordination/grove/sdk"
)

// A walk reads ahead until it holds or expects about so many nodes, or holds so many bytes.
const aheadNodes, aheadBytes = 4000, 4 << 20

// Walk visits a subtree depth first, siblings in the order of their names. Its memory grows only with the depth. It uses
// a client's ordinary reads, so it holds no lock of the server between two pages.
type Walk struct {
	// Read sends a request. Its error wraps the sdk.Code of a refusal.
	Read func(sdk.Op) (sdk.Result, error)
	// Private returns the sorted names of the children to visit below a node that the client may not read.
	Private func(path string) []string
	// Visit gets each node. A private node has CodeNoAuth and only a path. An error ends the walk.
	Visit func(*sdk.OpResult) error
	// InFlight is the most calls of Read at a time. Above 1, a subtree of many small directories needs few round trips.
	InFlight int
}

// step is the visit of a node, or without a node the read of a parent's next page.
type step struct {
	node          *sdk.OpResult
	parent, after string
	children      int  // how many are expected
	private       bool // the client may not list the parent
	unread        bool // the parent must be read itself first
}

func appendNode(steps []step, node *sdk.OpResult) []step {
	steps = append(steps, step{node: node})
	if node.Code == sdk.OK && node.Stat.NumChildren == 0 {
		return steps
	}
	return append(steps, step{parent: node.Path, children: int(node.Stat.NumChildren), private: node.Code != sdk.OK})
}

// Run visits root and all nodes below it. With after, it visits what follows that node: all below it, then the later
// children of each of its parents.
func (w Walk) Run(root, after string) (err error) {
	stack := []step{{parent: cmp.Or(after, root), unread: after == ""}}
	for node := stack[0].parent; node != root; {
		parent, name := sdk.SplitPath(node)
		node = cmp.Or(parent, "/")
		stack = append(stack, step{parent: node, after: name})
	}
	slices.Reverse(stack) // the next step is the last
	for width := 1; len(stack) > 0 && err == nil; {
		if next := stack[len(stack)-1]; next.node != nil {
			stack, err = slices.Delete(stack, len(stack)-1, len(stack)), w.Visit(next.node)
			continue
		}
		var size int
		stack, size, err = w.expand(stack, width)
		width = max(1, min(2*width, w.InFlight, width*aheadBytes/(size+1))) // the size of a page is unknown before it arrives
	}
	return err
}

// expand reads up to width of the next pages at once, and replaces their steps. It also returns the bytes of the pages.
func (w Walk) expand(stack []step, width int) (_ []step, size int, _ error) {
	var reads []int // indexes in the stack
	for i, nodes, held := len(stack)-1, 0, 0; i >= 0 && len(reads) < width && nodes < aheadNodes && held < aheadBytes; i-- {
		if s := stack[i]; s.node != nil {
			nodes, held = nodes+1, held+len(s.node.Path)+len(s.node.Data)
		} else {
			nodes, reads = nodes+min(s.children, sdk.MaxPage), append(reads, i)
		}
	}
	pages, errs := make([][]step, len(reads)), make([]error, len(reads))
	var others sync.WaitGroup
	for n := 1; n < len(reads); n++ {
		others.Go(func() { pages[n], errs[n] = w.page(stack[reads[n]]) })
	}
	pages[0], errs[0] = w.page(stack[reads[0]])
	others.Wait()
	for n, page := range pages {
		for _, s := range page {
			if s.node != nil {
				size += len(s.node.Path) + len(s.node.Data)
			}
		}
		slices.Reverse(page)
		stack = slices.Replace(stack, reads[n], reads[n]+1, page...)
	}
	return stack, size, cmp.Or(errs...)
}

// page returns the steps that replace a step without a node.
func (w Walk) page(s step) (steps []step, _ error) {
	if s.private {
		for _, name := range w.Private(s.parent) {
			if name > s.after {
				steps = append(steps, step{parent: sdk.JoinPath(s.parent, name), unread: true})
			}
		}
		return steps, nil
	}
	op := sdk.Op{Kind: sdk.OpListChildren, Path: s.parent, After: s.after}
	if s.unread {
		op.Kind = sdk.OpGetData
	}
	page, err := w.Read(op)
	switch s.private = errors.Is(err, sdk.CodeNoAuth); {
	case errors.Is(err, sdk.CodeNoNode):
		return nil, nil
	case s.private && s.unread:
		return appendNode(nil, &sdk.OpResult{Path: s.parent, Code: sdk.CodeNoAuth}), nil
	case s.private:
		return w.page(s)
	case err != nil:
		return nil, err
	case s.unread:
		return appendNode(nil, &sdk.OpResult{Path: s.parent, Data: page.Data, Stat: page.Stat}), nil
	}
	for i := range page.Multi {
		steps = appendNode(steps, &page.Multi[i])
		_, s.after = sdk.SplitPath(page.Multi[i].Path)
	}
	if s.children = int(page.Count); s.children > 0 {
		steps = append(steps, s)
	}
	return steps, nil
}

// Match reports whether the path and the data of a node contain two texts, which are in lower case, in any case of letters.
// The name may also be a pattern for the end of the path.
// It returns the data around the match, in its own case if that keeps its length.
func Match(node *sdk.OpResult, name, wanted string) (excerpt string, has bool) {
	const excerptReach = 60 // bytes on each side of a match
	has = matchesName(strings.ToLower(node.Path), name)
	if !has || wanted == "" {
		return "", has
	}
	data := node.Data
	lower := bytes.ToLower(data)
	at := bytes.Index(lower, []byte(wanted))
	if at < 0 {
		return "", false
	}
	if len(lower) != len(data) { // the offset is only right for the copy
		data = lower
	}
	return strings.ToValidUTF8(string(data[max(at-excerptReach, 0):min(at+len(wanted)+excerptReach, len(data))]), ""), true
}

// maxPattern limits the bytes of a pattern, whose cost grows with its length. A longer name is only a text.
const maxPattern = 255

// matchesName reports whether a path contains a text, or whether its last names match the text as a shell's pattern.
func matchesName(nodePath, name string) bool {
	if contains := strings.Contains(nodePath, name); contains || len(name) > maxPattern || !strings.ContainsAny(name, "*?[") {
		return contains
	}
	start := len(nodePath)
	for range strings.Count(name, "/") + 1 {
		start = strings.LastIndexByte(nodePath[:max(start, 0)], '/')
	}
	matches, _ := path.Match(strings.ReplaceAll(name, "[!", "[^"), nodePath[start+1:]) // a malformed pattern is only a text
	return matches
}
