package zookeeper_test

import (
	"context"
	"go/ast"
	"go/parser"
	"go/token"
	"go/types"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/grove-coordination/grove/adapters/zookeeper"
	"github.com/grove-coordination/grove/sdk"
	"github.com/grove-coordination/grove/sdk/shared/simtest"
	"github.com/grove-coordination/grove/sdk/shared/wire"
)

// The codes in the sources of the clients, as far as Grove has them. go-zookeeper and the C client pass any code on.
var (
	knownToAll        = []sdk.Code{0, -1, -2, -4, -5, -6, -7, -8, -101, -102, -103, -108, -110, -111, -112, -114, -115, -119} // Java 3.4, kazoo 2.8
	knownToClickHouse = append([]sdk.Code{-121}, knownToAll...)                                                               // 26.9
)

// decisions has each code that some client does not know: what ClickHouse gets, and why the other clients may get the code.
var decisions = map[sdk.Code]struct {
	clickHouse sdk.Code
	others     string
}{
	sdk.CodeNewConfigNoQuorum:  {sdk.CodeBadArguments, "only reconfig gets it, as from ZooKeeper"},
	sdk.CodeReconfigInProgress: {sdk.CodeBadArguments, "only reconfig gets it, as from ZooKeeper"},
	sdk.CodeReconfigDisabled:   {sdk.CodeBadArguments, "only reconfig gets it, as from ZooKeeper"},
	sdk.CodeNoWatcher:          {sdk.CodeNoWatcher, "a client that checks or removes watches knows it"},
	sdk.CodeAuthRequired:       {sdk.CodeNoAuth, "ZooKeeper sends it too, and no request tells the version of a client"},
	sdk.CodeQuotaExceeded:      {sdk.CodeBadArguments, "ZooKeeper sends it too, and no request tells the version of a client"},
	sdk.CodeNoLease:            {sdk.CodeBadArguments, "only Grove's own operations get it"},
	sdk.CodeTooLarge:           {sdk.CodeBadArguments, "only Grove's own operations and Keeper's get it"},
	sdk.CodeNoKey:              {sdk.CodeBadArguments, "only Grove's own operations get it"},
	sdk.CodeFuture:             {sdk.CodeBadArguments, "only Grove's own operations get it"},
}

// declared returns the constants of a type in package sdk, by name.
func declared(t *testing.T, kind string) map[string]int {
	files, _ := filepath.Glob("../../sdk/*.go")
	constants := make(map[string]int)
	for _, name := range files {
		file, err := parser.ParseFile(token.NewFileSet(), name, nil, parser.SkipObjectResolution)
		if err != nil {
			t.Fatal(err)
		}
		for node := range ast.Preorder(file) {
			if spec, ok := node.(*ast.ValueSpec); ok && len(spec.Values) == 1 && spec.Type != nil && types.ExprString(spec.Type) == kind {
				if constants[spec.Names[0].Name], err = strconv.Atoi(types.ExprString(spec.Values[0])); err != nil {
					t.Fatalf("%s needs a plain number: %v", spec.Names[0], err)
				}
			}
		}
	}
	if len(constants) == 0 {
		t.Fatalf("package sdk has no constant of the type %s", kind)
	}
	return constants
}

// failingHost gives each operation on a path such as /-125 that code. A multi gets it for its operation, or as a whole if it
// has several.
type failingHost struct{ *fakeHost }

func (failingHost) Level() int { return 4 }

func (h failingHost) Open(ctx context.Context, login sdk.Login) (sdk.Session, error) {
	session, err := h.fakeHost.Open(ctx, login)
	if err != nil {
		return nil, err
	}
	return failingSession{session.(*fakeSession)}, nil
}

type failingSession struct{ *fakeSession }

// slowMulti is the number of operations from which a reply comes late, so that a shared writer sends it and not the reader.
const slowMulti = 6000

func (s failingSession) Submit(ctx context.Context, cookie uint64, op *sdk.Op) error {
	first := op
	if len(op.Ops) > 0 {
		first = &op.Ops[0]
	}
	code, err := strconv.Atoi(strings.TrimPrefix(first.Path, "/"))
	if err != nil {
		return s.fakeSession.Submit(ctx, cookie, op)
	}
	reply := sdk.Message{Cookie: cookie, Kind: op.Kind, Code: sdk.Code(code)}
	if len(op.Ops) == 1 {
		reply.Code, reply.Result.Multi = sdk.OK, []sdk.OpResult{{Kind: sdk.OpError, Code: sdk.Code(code)}}
		if op.Kind == sdk.OpKeeperMultiRead {
			reply.Result.Multi[0].Kind = first.Kind
		}
	}
	answer := func() {
		s.host.mu.Lock()
		defer s.host.mu.Unlock()
		s.outbox = append(s.outbox, reply)
		s.rouse()
	}
	if len(op.Ops) >= slowMulti {
		time.AfterFunc(time.Second, answer)
	} else {
		answer()
	}
	return nil
}

func TestEachClientGetsOnlyCodesThatItKnows(t *testing.T) {
	codes := declared(t, "Code")
	simtest.Run(t, func(t *testing.T) {
		host := failingHost{newFakeHost()}
		address, _ := serve(t, host, zookeeper.Config{})
		plain, clickHouse, own := connected(t, address), connected(t, address).asClickHouse(), connected(t, address)
		own.do(wire.XidGrove, getOf(wire.KeeperFlagsPath))
		address, _ = serve(t, struct{ sdk.Host }{host}, zookeeper.Config{}) // as in a plugin
		withoutFlags := connected(t, address)
		withoutFlags.must(sdk.CodeNoNode, getOf(wire.KeeperFlagsPath))

		for name, number := range codes {
			code := sdk.Code(number)
			decision, decided := decisions[code]
			if slices.Contains(knownToAll, code) {
				decision.clickHouse = code
			} else if !decided || decision.others == "" || !slices.Contains(knownToClickHouse, decision.clickHouse) {
				t.Errorf("some clients crash on sdk.%s: decide what they get, and write that into decisions and the manual", name)
				continue
			}
			remove := sdk.Op{Kind: sdk.OpDelete, Path: "/" + strconv.Itoa(number)}
			for c, want := range map[*client]sdk.Code{plain: code, own: code, clickHouse: decision.clickHouse, withoutFlags: decision.clickHouse} {
				read := sdk.Op{Kind: sdk.OpMultiRead, Ops: []sdk.Op{getOf(remove.Path)}}
				if c == clickHouse || c == own {
					read.Kind = sdk.OpKeeperMultiRead
				}
				for _, op := range []sdk.Op{remove, together(remove), together(remove, remove), read} {
					c.ends(want, op)
				}
			}
		}
	})
}

// Java's client drops the connection on an unknown type of event or state.
func TestAllClientsKnowAllEvents(t *testing.T) {
	const syncConnected = "\x00\x00\x00\x03"
	for name, kind := range declared(t, "EventKind") {
		// Only a client that asks gets eventsLost, as TestWatcherIsToldAroundAServerThatKnowsNoMarker shows.
		if (kind < 1 || kind > 4) && name != "eventsLost" {
			t.Errorf("Java 3.4, kazoo and ClickHouse do not know sdk.%s: decide what they get", name)
		}
		if frame := wire.AppendEvent(nil, &sdk.Event{Kind: sdk.EventKind(kind)}); string(frame[24:28]) != syncConnected {
			t.Errorf("sdk.%s has the state %x", name, frame[24:28])
		}
	}
}

// The disk is full, so the server refuses each multi as a whole. ClickHouse looks for the operation that has failed.
func TestClickHouseFindsTheFailedOperation(t *testing.T) {
	simtest.Run(t, func(t *testing.T) {
		address, _ := serve(t, failingHost{newFakeHost()}, zookeeper.Config{})
		c, full := connected(t, address).asClickHouse(), tryRemove("/-1", -1)
		if m := c.must(sdk.OK, together(slices.Repeat([]sdk.Op{full}, slowMulti)...)); len(m.Result.Multi) != slowMulti {
			t.Errorf("a long multi gets %d results", len(m.Result.Multi))
		}
		sizes := []int{3, 50, 2}
		for _, size := range sizes {
			c.ask(7, together(slices.Repeat([]sdk.Op{full}, size)...))
			c.ask(7, full)
		}
		for _, size := range sizes {
			m, _ := c.reply(7, sdk.OpMulti)
			if r := m.Result.Multi; len(r) != size || r[0].Code != sdk.CodeSystemError || r[size-1].Code != sdk.CodeRuntimeInconsistency {
				t.Fatalf("a multi of %d operations gets %v and %d results", size, m.Code, len(r))
			}
			c.reply(7, full.Kind)
		}
		c.must(sdk.CodeOperationTimeout, together(tryRemove("/-7", -1), full)) // ClickHouse tries again
		connected(t, address).must(sdk.CodeSystemError, together(sdk.Op{Kind: sdk.OpDelete, Path: "/-1"}, sdk.Op{Kind: sdk.OpDelete, Path: "/a"}))
	})
}
