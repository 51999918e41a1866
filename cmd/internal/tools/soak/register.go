package soak

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"strconv"
	"sync"
	"sync/atomic"
	"time"

	"github.com/anishathalye/porcupine"

	"github.com/grove-coordination/grove/sdk"
	"github.com/grove-coordination/grove/sdk/client"
	"github.com/grove-coordination/grove/sdk/shared/sleep"
)

// call is one write or read of a register.
type call struct {
	write bool
	value string
}

// register is a node that several clients write and read, and the history of that. The lock of registers guards it.
type register struct {
	path    string
	era     int64
	begun   int // calls
	ended   int
	history []porcupine.Operation
}

// registers hands out the calls of the clients. After callsFor calls it replaces a register by a new one, and its history is
// checked while the run continues. So each history is short, and a long run needs no more memory than a short one.
type registers struct {
	began    time.Time
	think    time.Duration  // between two calls of a client
	era      *atomic.Int64  // how often older data were restored
	finished chan *register // takes each register after its last call

	mu            sync.Mutex  // guards all below
	inUse         []*register // nil: not made yet
	made, values  int
	writes, reads int64 // that were answered
	unknown       int
}

const callsFor = 400 // one register

// newRegisters returns the registers for a number of clients. Few clients use one at a time, because the time for its check
// grows exponentially with their number.
func newRegisters(clients int, think time.Duration, era *atomic.Int64) *registers {
	return &registers{began: time.Now(), think: think, era: era, finished: make(chan *register, 64), inUse: make([]*register, max(4, clients/2))}
}

// next begins a call: it chooses a register and a value that no client has written before.
func (r *registers) next(random *rand.Rand) (*register, call) {
	r.mu.Lock()
	defer r.mu.Unlock()
	slot, era := random.IntN(len(r.inUse)), r.era.Load()
	if old := r.inUse[slot]; old != nil && old.era != era {
		r.retire(slot)
	}
	if r.inUse[slot] == nil {
		r.inUse[slot] = &register{path: fmt.Sprintf("/soak/register-%d", r.made), era: era}
		r.made++
	}
	reg := r.inUse[slot]
	if reg.begun++; reg.begun == callsFor {
		r.retire(slot)
	}
	r.values++
	return reg, call{write: random.IntN(2) == 0, value: strconv.Itoa(r.values)}
}

// retire gives the register of a slot no more calls. The caller holds mu.
func (r *registers) retire(slot int) {
	reg := r.inUse[slot]
	r.inUse[slot] = nil
	r.handOver(reg)
}

// handOver passes a register to the check if it is retired and its calls have ended. The caller holds mu.
func (r *registers) handOver(reg *register) {
	if reg != nil && reg.begun == reg.ended && !slices.Contains(r.inUse, reg) {
		r.finished <- reg
	}
}

// close passes the last registers to the check. All clients have ended.
func (r *registers) close() {
	r.mu.Lock()
	defer r.mu.Unlock()
	for slot := range r.inUse {
		r.retire(slot)
	}
	close(r.finished)
}

// play is one client until ctx ends. It always goes on: what it cannot know it notes as such.
func (r *registers) play(ctx context.Context, id int, servers client.Config) {
	random := rand.New(rand.NewPCG(uint64(id), 2))
	link := &link{servers: servers}
	defer link.close()
	for ctx.Err() == nil {
		k, err := link.client(ctx)
		if err != nil {
			continue
		}
		reg, c := r.next(random)
		if err = makeNode(ctx, k, reg.path); err != nil {
			r.note(reg, porcupine.Operation{Input: call{}}, err) // like a read without an answer, it says nothing
		} else {
			start := time.Since(r.began)
			err = c.do(ctx, k, reg.path)
			r.note(reg, porcupine.Operation{ClientId: id, Input: c, Call: int64(start), Return: int64(time.Since(r.began))}, err)
		}
		link.check(err)
		if r.think > 0 {
			sleep.For(ctx, r.think)
		}
	}
}

// callTime is what one call may take before its client gives up on it.
const callTime = 4 * time.Second

// do makes the call. A read is a sync and then a get: without it, it may be of the past, as ZooKeeper's.
func (c *call) do(ctx context.Context, k *client.Client, path string) error {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), callTime)
	defer cancel()
	if c.write {
		_, err := k.Set(ctx, path, []byte(c.value), sdk.AnyVersion)
		return err
	}
	if err := k.Sync(ctx, path); err != nil {
		return err
	}
	data, _, err := k.Get(ctx, path)
	c.value = string(data)
	return err
}

// makeNode sees to it that a node is there, without data.
func makeNode(ctx context.Context, k *client.Client, path string) error {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), callTime)
	defer cancel()
	_, there, err := k.Exists(ctx, path)
	if there || err != nil {
		return err
	}
	if _, err = k.CreateParents(ctx, path, nil, sdk.ModePersistent, nil); errors.Is(err, sdk.CodeNodeExists) {
		return nil
	}
	return err
}

// note ends a call, and keeps what happened. A write whose outcome is not known may take effect at any time later, or
// never; a read of which nothing is known says nothing.
func (r *registers) note(reg *register, op porcupine.Operation, err error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	reg.ended++
	defer r.handOver(reg)
	write, unknown := op.Input.(call).write, err != nil || reg.era != r.era.Load()
	switch {
	case unknown && !write:
		return
	case unknown:
		r.unknown++
		op.Return = never
	case write:
		r.writes++
	default:
		r.reads++
	}
	reg.history = append(reg.history, op)
}
