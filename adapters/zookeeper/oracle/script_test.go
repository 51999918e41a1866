//go:build oracle

package oracle

import (
	"encoding/binary"
	"fmt"
	"math/rand/v2"
	"strings"

	"github.com/grove-coordination/grove/sdk"
	"github.com/grove-coordination/grove/sdk/shared/digest"
	"github.com/grove-coordination/grove/sdk/shared/wire"
)

// act is what one step does besides asking.
type act uint8

const (
	talk     act = iota // nothing
	hangUp              // drops the connection and takes the session up on a new one before it asks
	sayBye              // ends the session and opens another
	misspeak            // sends raw bytes
	steal               // takes the session up on a new connection while the old one is open
)

// step is what happens on one session before everything is compared.
type step struct {
	act     act
	session int
	ops     []sdk.Op
	raw     []byte // frames of misspeak; ops then has what is answered
	ends    bool   // the server closes the connection
	since   int    // of setWatches: 0 for all, 1 for nothing, else what was seen at that many writes back
}

// script makes steps. All its choices come from its seed and from what the servers answered alike.
type script struct {
	*rand.Rand
	algorithm digest.Algorithm // of passwords
	root      string
	paths     []string         // made so far
	version   map[string]int32 // of the data, last seen
	lasting   bool             // the session at hand has watches that last
}

func newScript(seed uint64) *script {
	return &script{
		Rand: rand.New(rand.NewPCG(seed, 0)), root: fmt.Sprintf("/oracle%d", seed),
		version: map[string]int32{},
	}
}

// first makes the node that all others lie below.
func (s *script) first() step {
	return step{ops: []sdk.Op{{Kind: sdk.OpCreate, Path: s.root, ACL: sdk.OpenACL()}}}
}

// next makes the next step.
func (s *script) next() step {
	at := step{session: oneOf(s, all...)}
	s.lasting = at.session%2 == 1
	switch x := s.IntN(1000); {
	case x < 820:
		at.ops = []sdk.Op{s.op()}
	case x < 900:
		at.ops = s.pipeline()
	case x < 925:
		at.ops = []sdk.Op{s.auth()}
	case x < 945:
		at.ops, at.ends = []sdk.Op{s.badAuth()}, true
	case x < 960:
		at.act, at.ops = hangUp, []sdk.Op{s.setWatches()}
	case x < 963:
		at.act, at.ops = steal, []sdk.Op{s.setWatches()}
	case x < 970:
		at.act, at.ops, at.ends = sayBye, []sdk.Op{{Kind: sdk.OpCloseSession}}, true
	default:
		return s.misspoken(at)
	}
	if at.since = 1; !s.lasting { // see differences
		at.since = s.IntN(20)
	}
	return at
}

// pipeline is some requests in one go. A change of an ACL is not among them: see differences.
func (s *script) pipeline() []sdk.Op {
	ops := make([]sdk.Op, 2+s.IntN(8))
	for i := range ops {
		for ops[i] = s.op(); ops[i].Kind == sdk.OpSetACL; {
			ops[i] = s.op()
		}
	}
	return ops
}

// op is any operation that is answered and does not end the connection.
func (s *script) op() sdk.Op {
	switch x := s.IntN(100); {
	case x < 24:
		return s.create()
	case x < 34:
		return s.remove()
	case x < 45:
		return s.set()
	case x < 48:
		return s.setACL()
	case x < 58:
		return s.multi()
	case x < 88:
		return s.read()
	}
	return s.watch()
}

func (s *script) read() sdk.Op {
	op := sdk.Op{Path: s.path(), Kind: oneOf(s,
		sdk.OpExists, sdk.OpExists, sdk.OpGetData, sdk.OpGetData, sdk.OpGetData, sdk.OpGetChildren, sdk.OpGetChildren, sdk.OpGetChildren2,
		sdk.OpGetChildren2, sdk.OpGetACL, sdk.OpSync, sdk.OpMultiRead, sdk.OpGetEphemerals, sdk.OpGetAllChildrenNumber, sdk.OpWhoAmI,
	)}
	switch op.Kind {
	case sdk.OpExists:
		op.Watch = s.chance(60)
	case sdk.OpGetData, sdk.OpGetChildren, sdk.OpGetChildren2:
		op.Watch = s.chance(50)
	case sdk.OpMultiRead:
		op.Path = ""
		for range s.IntN(5) {
			op.Ops = append(op.Ops, sdk.Op{Kind: oneOf(s, sdk.OpGetData, sdk.OpGetChildren), Path: s.path(), Watch: s.chance(30)})
		}
	case sdk.OpGetEphemerals:
		op.Path = oneOf(s, op.Path, op.Path, "", "/", s.root, "nothing")
	}
	return op
}

// watch is an operation about watches.
func (s *script) watch() sdk.Op {
	known := s.ofWatches(s.path(), oneOf(s, sdk.WatchAny, sdk.WatchType(1+s.IntN(5))))
	if !s.lasting {
		return oneOf(s, s.setWatches(), known)
	}
	add := sdk.Op{Kind: sdk.OpAddWatch, Path: s.path(), Type: oneOf(s, sdk.WatchPersistent, sdk.WatchRecursive)}
	return oneOf(s, s.setWatches(), known, add, add)
}

func (s *script) ofWatches(path string, what sdk.WatchType) sdk.Op {
	return sdk.Op{Kind: oneOf(s, sdk.OpCheckWatches, sdk.OpRemoveWatches), Path: path, Type: what}
}

func (s *script) create() sdk.Op {
	op := sdk.Op{Kind: oneOf(s, sdk.OpCreate, sdk.OpCreate, sdk.OpCreate2), Path: s.fresh(), Data: s.data()}
	op.Mode = oneOf[sdk.CreateMode](s, 0, 0, 0, 0, 1, 1, 2, 2, 3)
	switch {
	case s.chance(12):
		op.Path = s.existing()
	case s.chance(4):
		op.Path = s.badPath()
	case op.Mode.Sequential() && s.chance(30):
		op.Path = s.existing() + "/"
	case s.chance(2):
		op.Mode = oneOf[sdk.CreateMode](s, 4, 5, 6, 7, -1, 100)
	}
	switch {
	case s.chance(7):
		op.Kind, op.Mode = sdk.OpCreateContainer, sdk.CreateMode(oneOf(s, 4, 4, 4, 0, 1, 2))
	case s.chance(7):
		op.Kind, op.Mode = sdk.OpCreateTTL, oneOf(s, sdk.ModeTTL, sdk.ModeTTLSequential)
		op.TTL = oneOf[int64](s, 3_000_000, 1_000_000_000, 1<<40-1, 1<<40, 0, -5)
	}
	op.ACL = s.acl()
	return op
}

func (s *script) remove() sdk.Op {
	path := s.belowRoot()
	return sdk.Op{Kind: sdk.OpDelete, Path: path, Version: s.expected(path)}
}

func (s *script) setACL() sdk.Op {
	path := s.belowRoot()
	return sdk.Op{Kind: sdk.OpSetACL, Path: path, ACL: s.acl(), Version: s.expected("")}
}

func (s *script) set() sdk.Op {
	path := s.path()
	return sdk.Op{Kind: sdk.OpSetData, Path: path, Data: s.data(), Version: s.expected(path)}
}

func (s *script) multi() sdk.Op {
	op := sdk.Op{Kind: sdk.OpMulti, Ops: make([]sdk.Op, oneOf(s, 0, 1, 1, 2, 2, 2, 3, 4, 5))}
	for i := range op.Ops {
		switch s.IntN(10) {
		case 0, 1, 2, 3:
			op.Ops[i] = s.create()
		case 4, 5:
			op.Ops[i] = s.remove()
		case 6, 7, 8:
			op.Ops[i] = s.set()
		default:
			path := s.path()
			op.Ops[i] = sdk.Op{Kind: sdk.OpCheck, Path: path, Version: s.expected(path)}
		}
	}
	return op
}

func (s *script) setWatches() sdk.Op {
	list := func() (paths []string) {
		for range s.IntN(4) {
			paths = append(paths, s.path())
		}
		return paths
	}
	op := sdk.Op{Kind: oneOf(s, sdk.OpSetWatches, sdk.OpSetWatches2), Watches: &sdk.Watches{Data: list(), Exist: list(), Child: list()}}
	if s.lasting {
		op.Kind, op.Watches.Persistent, op.Watches.Recursive = sdk.OpSetWatches2, list(), list()
	}
	return op
}

// learn takes in what both servers answered.
func (s *script) learn(h *heard) {
	path := h.op.Path
	switch {
	case h.header.Code == sdk.OK && h.op.Mode.Sequential(), h.header.Code == sdk.OK && len(h.op.ACL) > 0:
		s.made(h.reply.Result.Path)
	case h.header.Code == sdk.OK && (h.op.Kind == sdk.OpSetData || h.op.Kind == sdk.OpGetData || h.op.Kind == sdk.OpExists):
		s.version[path] = h.reply.Result.Stat.Version
	case h.op.Kind == sdk.OpMulti && h.header.Code == sdk.OK:
		for _, r := range h.reply.Result.Multi {
			s.made(r.Path)
		}
	}
}

func (s *script) made(path string) {
	if strings.HasPrefix(path, s.root+"/") {
		s.paths = append(s.paths, path)
		s.version[path] = 0
	}
}

// misspoken is a step with bytes that are no good request, or none at all.
func (s *script) misspoken(at step) step {
	at.act = misspeak
	switch s.IntN(3) {
	case 0: // a frame that cannot be
		at.ends = true
		at.raw = oneOf(s, []byte{0xff, 0xff, 0xff, 0xff}, []byte{0x7f, 0xff, 0xff, 0xff}, []byte{0, 0x10, 0, 0}, []byte{0, 0, 0, 0}, []byte{0, 0, 0, 4, 0, 0, 0, 9})
	case 1: // a request that nobody knows
		at.ends = true
		at.ops = []sdk.Op{{Kind: oneOf[sdk.OpKind](s, 10, sdk.OpCheck, 23, 99, 108, 200, 1<<31-1)}}
		at.raw = binary.BigEndian.AppendUint32([]byte{0, 0, 0, 12, 0, 0, 0, 0}, uint32(at.ops[0].Kind))
		at.raw = append(at.raw, 0, 0, 0, 1)
	default: // one that is too short, or goes on
		op := s.op()
		for op.Kind == sdk.OpMulti || op.Kind == sdk.OpMultiRead || op.Watches != nil || op.Kind == sdk.OpWhoAmI {
			op = s.op()
		}
		at.ops, at.raw = []sdk.Op{op}, s.broken(&op)
	}
	return at
}

func (s *script) broken(op *sdk.Op) []byte {
	frame, err := wire.AppendRequest(nil, 0, op)
	if err != nil {
		panic(err)
	}
	if body := len(frame) - 12; s.chance(60) {
		frame = frame[:12+s.IntN(body)]
	} else {
		frame = append(frame, "garbage"...)
	}
	binary.BigEndian.PutUint32(frame, uint32(len(frame)-4))
	return frame
}
