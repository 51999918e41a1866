package conform

import (
	"context"
	"errors"
	"fmt"
	"path"
	"slices"
	"strings"
	"sync/atomic"

	"github.com/grove-coordination/grove/sdk"
)

// Seed is a node that exists before the program starts.
type Seed struct {
	Path string
	Data []byte
}

// ParseSeed parses PATH=DATA, or PATH for a node without data.
func ParseSeed(text string) (Seed, error) {
	name, data, _ := strings.Cut(text, "=")
	if !strings.HasPrefix(name, "/") || name == "/" || path.Clean(name) != name {
		return Seed{}, fmt.Errorf("%q is not the path of a node: write /app/name=data", name)
	}
	return Seed{name, []byte(data)}, nil
}

// plant creates the seeds and their parents, which inherit the ACL of the root.
func plant(ctx context.Context, host sdk.Host, seeds []Seed) error {
	caller := sdk.NewReopeningCaller(host, sdk.Login{Timeout: patience})
	defer caller.Close()
	for _, seed := range seeds {
		if _, err := sdk.NewNodes(caller).Put(ctx, seed.Path, seed.Data); err != nil {
			return fmt.Errorf("--seed: %w", err)
		}
	}
	return nil
}

// findings notes whether the program has had any data for its clients.
type findings struct {
	seeds []Seed
	asked atomic.Bool // the program has read or written nodes or keys
	began atomic.Bool // the first client has started
	found atomic.Bool // since then, the program has read or written data, created a node, or asked for a seed or its siblings
	early atomic.Bool // it had data before the first client
}

func (f *findings) note(found bool) {
	f.asked.Store(true)
	switch {
	case found && f.began.Load():
		f.found.Store(true)
	case found:
		f.early.Store(true)
	}
}

// noteWrite counts a node without data too, such as a lock. A parent that the program creates at its start does not count.
func (f *findings) noteWrite(kind sdk.OpKind, code sdk.Code) {
	creates := []sdk.OpKind{sdk.OpCreate, sdk.OpCreate2, sdk.OpCreateContainer, sdk.OpCreateTTL, sdk.OpPut}
	if code == sdk.OK && slices.Contains(creates, kind) && f.began.Load() {
		f.note(true)
	}
}

func (f *findings) noteOp(op *sdk.Op) {
	for i := range op.Ops {
		f.noteOp(&op.Ops[i])
	}
	if op.Path == "" {
		return
	}
	lists := op.Kind == sdk.OpGetChildren || op.Kind == sdk.OpGetChildren2
	seeded := slices.ContainsFunc(f.seeds, func(s Seed) bool { return s.Path == op.Path || lists && path.Dir(s.Path) == op.Path })
	f.note(seeded || len(op.Data) > 0 || op.Keys != nil && slices.ContainsFunc(slices.Concat(op.Keys.Then, op.Keys.Else), isPut))
}

func isPut(step sdk.KeyStep) bool { return step.Kind == sdk.KeyPut }

func (f *findings) noteReply(reply *sdk.Message) {
	result := &reply.Result
	f.noteWrite(reply.Kind, reply.Code)
	if len(result.Data) > 0 || hasKeys(result.Keys) {
		f.note(true)
	}
	for _, part := range result.Multi {
		f.noteWrite(part.Kind, part.Code)
		if len(part.Data) > 0 {
			f.note(true)
		}
	}
}

func hasKeys(result *sdk.KeyResult) bool {
	return result != nil && slices.ContainsFunc(result.Steps, func(s sdk.KeyStepResult) bool { return len(s.Keys) > 0 || hasKeys(s.Txn) })
}

// noteSnapshot leaves out the nodes that every server has.
func (f *findings) noteSnapshot(nodes []sdk.Change) {
	f.note(slices.ContainsFunc(nodes, func(node sdk.Change) bool {
		builtIn := strings.HasPrefix(node.Path, "/zookeeper/") || strings.HasPrefix(node.Path, sdk.GroveRoot+"/")
		return len(node.Data) > 0 && !builtIn || slices.ContainsFunc(f.seeds, func(s Seed) bool { return s.Path == node.Path })
	}))
}

// nodes: the clients so far have made the program find a node. Otherwise a program that answers "not found" to every request
// would pass all checks.
func nodes(_ context.Context, t *trial) error {
	seen := &t.witness.findings
	switch {
	case len(t.subject.Client) == 0:
		return none("no check has seen an answer; that needs --client, and --seed for a program that only reads")
	case seen.found.Load():
		return nil
	case seen.early.Load():
		return none("the program had data only before its first client, so it may answer from a copy")
	case !seen.asked.Load() && len(t.witness.followed(0)) > 0:
		return none("the program only follows changes")
	case !seen.asked.Load() && t.subject.grantsAny("backup", "reconfig", "leader", "tokens", "streams"):
		return none("the program uses no nodes")
	case len(seen.seeds) > 0:
		return errors.New("the client has succeeded, but the program has found none of the nodes from --seed")
	}
	return errors.New("the client has succeeded, but the program has neither read nor written any data; " +
		"create the nodes that the client reads with --seed PATH=DATA")
}
