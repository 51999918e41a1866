package zookeeper_test

import (
	"encoding/binary"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/grove-coordination/grove/adapters/zookeeper"
	"github.com/grove-coordination/grove/core"
	"github.com/grove-coordination/grove/sdk"
	"github.com/grove-coordination/grove/sdk/simtest"
	"github.com/grove-coordination/grove/sdk/wire"
)

// frameStart returns the length and the header of a request.
func frameStart(length int, kind sdk.OpKind) []byte {
	start := binary.BigEndian.AppendUint32(nil, uint32(length))
	return binary.BigEndian.AppendUint32(append(start, 0xff, 0xff, 0xff, 0xf8), uint32(kind))
}

// patientCore keeps silent sessions for longer than a test runs.
var patientCore = core.Config{MinTimeout: 5 * time.Minute, MaxTimeout: 5 * time.Minute}

// patientClient connects a client that leaves a busy machine time for megabytes of requests.
func patientClient(t *testing.T, address string) *client {
	c := connected(t, address)
	if err := c.socket.SetDeadline(time.Now().Add(2 * time.Minute)); err != nil {
		t.Fatal(err)
	}
	return c
}

// A client sets 9,000 watches again in one request of 1.4 or 3.6 MB, more often than the port reads such requests at a time.
// The first watch and the last one fire.
func TestLongSetWatches(t *testing.T) {
	simtest.Run(t, func(t *testing.T) {
		for cut, lengths := range map[bool][]int{false: {150, 400, 400, 400, 400, 400}, true: {150}} {
			address := serving(t, patientCore, zookeeper.Config{CutOversized: cut})
			writer := patientClient(t, address)
			for round, length := range lengths {
				paths := make([]string, 9000)
				for i := range paths {
					paths[i] = fmt.Sprintf("/%d-%d-%s", round, i, strings.Repeat("x", length))
				}
				op := sdk.Op{Kind: sdk.OpSetWatches, Watches: &sdk.Watches{Exist: paths}}
				if round%2 == 1 {
					op = sdk.Op{Kind: sdk.OpSetWatches2, Watches: &sdk.Watches{Exist: paths[:4000], Recursive: paths[4000:]}}
				}
				c := patientClient(t, address)
				if reply, _ := c.do(wire.XidSetWatches, op); reply.Code != sdk.OK {
					t.Fatalf("round %d: %v", round, reply.Code)
				}
				want := []string{writer.create(paths[0], sdk.ModePersistent), writer.create(paths[8999], sdk.ModePersistent)}
				if got := c.events(); !slices.EqualFunc(got, want, func(e sdk.Event, path string) bool { return e.Path == path }) {
					t.Errorf("round %d: %d events", round, len(got))
				}
			}
		}
	})
}

// The server closes the connection after the header of these requests, and does not wait for the rest.
func TestOnlySetWatchesMayBeLong(t *testing.T) {
	for name, test := range map[string]struct {
		require []string
		start   []byte
	}{
		"another request":  {nil, frameStart(3<<20, sdk.OpSetData)},
		"beyond the limit": {nil, frameStart(16<<20+1, sdk.OpSetWatches)},
		"before the login": {[]string{"sasl"}, frameStart(3<<20, sdk.OpSetWatches)},
	} {
		t.Run(name, func(t *testing.T) {
			simtest.Run(t, func(t *testing.T) {
				address := serving(t, patientCore, zookeeper.Config{Require: test.require})
				c := connected(t, address)
				c.write(test.start)
				c.expectClosed()
			})
		})
	}
}

// Short paths take many times their length in memory, so a long request has a limit for their number too.
func TestLongSetWatchesLimitsItsPaths(t *testing.T) {
	simtest.Run(t, func(t *testing.T) {
		c := patientClient(t, serving(t, patientCore, zookeeper.Config{}))
		half := slices.Repeat([]string{"/a"}, 1<<17)
		if reply, _ := c.do(wire.XidSetWatches, sdk.Op{Kind: sdk.OpSetWatches2, Watches: &sdk.Watches{Exist: half, Persistent: half}}); reply.Code != sdk.OK {
			t.Fatal(reply.Code)
		}
		c.ask(wire.XidSetWatches, sdk.Op{Kind: sdk.OpSetWatches2, Watches: &sdk.Watches{Exist: half, Persistent: half, Recursive: half[:1]}})
		c.expectAnswer(wire.XidSetWatches, sdk.CodeBadArguments)
		c.expectClosed()
	})
}

// Clients that die in the middle of a long request free their places.
func TestUnfinishedLongSetWatches(t *testing.T) {
	simtest.Run(t, func(t *testing.T) {
		address := serving(t, patientCore, zookeeper.Config{})
		for range 8 {
			c := connected(t, address)
			c.write(frameStart(3<<20, sdk.OpSetWatches))
			c.socket.Close()
		}
		long := &sdk.Watches{Exist: slices.Repeat([]string{"/" + strings.Repeat("x", 1000)}, 3000)}
		if reply, _ := patientClient(t, address).do(wire.XidSetWatches, sdk.Op{Kind: sdk.OpSetWatches, Watches: long}); reply.Code != sdk.OK {
			t.Error(reply.Code)
		}
	})
}
