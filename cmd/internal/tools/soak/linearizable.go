package soak

import (
	"math"
	"time"

	"github.com/anishathalye/porcupine"
)

// never is the time at which a write without an answer returns.
const never = math.MaxInt64

// model is a register: a read gives what was written last.
var model = porcupine.Model{
	Init: func() any { return "" },
	Step: func(state, input, _ any) (bool, any) {
		c := input.(call)
		if c.write {
			return true, c.value
		}
		return c.value == state.(string), state
	},
	Equal: func(a, b any) bool { return a == b },
}

// verdict is what the check says of the histories of all registers.
type verdict struct {
	registers, broken, undecided int
	example                      string
}

// checkTime bounds the check of one register's history.
const checkTime = 20 * time.Second

// checkRegisters checks each register that it receives, for at most limit, until the channel is closed.
func checkRegisters(finished <-chan *register, limit time.Duration) (v verdict) {
	for reg := range finished {
		if len(reg.history) == 0 {
			continue
		}
		v.registers++
		switch porcupine.CheckOperationsTimeout(model, settle(reg.history), limit) {
		case porcupine.Illegal:
			v.broken++
			v.example = reg.path
		case porcupine.Unknown:
			v.undecided++
		}
	}
	return v
}

// settle returns an equivalent history in which every write returns. Each write without an answer would double the time of
// the check. No two writes have the same value, so one that no client has read can be left out, and one that was
// read has taken effect before the first of these reads returned.
func settle(history []porcupine.Operation) []porcupine.Operation {
	firstRead := make(map[string]int64)
	for _, op := range history {
		c := op.Input.(call)
		if at, seen := firstRead[c.value]; !c.write && (!seen || op.Return < at) {
			firstRead[c.value] = op.Return
		}
	}
	settled := make([]porcupine.Operation, 0, len(history))
	for _, op := range history {
		if op.Return == never {
			at, seen := firstRead[op.Input.(call).value]
			if !seen {
				continue
			}
			op.Return = max(at, op.Call)
		}
		settled = append(settled, op)
	}
	return settled
}
