package session

import (
	"cmp"
	"context"
	"slices"
	"time"

	"github.com/grove-coordination/grove/core/state/tree"
	"github.com/grove-coordination/grove/sdk"
)

// shortestWrite is about the least time in which a client can write through another server, or hear of a write there: it
// takes a write to a disk, and two round trips.
const shortestWrite = 500 * time.Microsecond

// mayKnowMore reports whether the client can know of a write that is newer than its last read. A client that reads again
// and again does not, and need not wait for what is being written.
func (s *Served) mayKnowMore(now time.Duration) bool {
	return now-time.Duration(s.readAt.Load()) > shortestWrite
}

// submitRead answers at once when nothing of the session waits, else it queues.
func (s *Served) submitRead(ctx context.Context, cookie uint64, op *sdk.Op) error {
	var clock readClock
	var login proof
	var renewed int64
	if op.Kind.Info().Costly {
		clock.start()
	}
	if op.Kind == sdk.OpGetLease { // nothing of the session waits
		renewed = s.lastRenewal(ctx, op)
		if ctx.Err() != nil {
			return ctx.Err()
		}
	}
	if info := op.Kind.Info(); info.Costly && info.Reads {
		if err := s.reserveResult(ctx, op); err != nil {
			return err
		}
	}
	switch {
	case op.Kind.Info().Lists:
		s.core.Prepare(s.Identities(), op)
		clock.prepared = Elapsed()
	case op.Kind == sdk.OpMultiRead:
		clock.prepared = Elapsed() // it may have waited for memory
	case op.Kind == sdk.OpKeeperMultiRead:
		for i := range op.Ops {
			if op.Ops[i].Kind.Info().Lists {
				s.core.Prepare(s.Identities(), &op.Ops[i])
			}
		}
		clock.prepared = Elapsed()
	case op.Kind == sdk.OpSetWatches, op.Kind == sdk.OpSetWatches2:
		return s.submitWatches(ctx, cookie, op, &clock)
	case op.Kind == sdk.OpAuth, op.Kind == sdk.OpSASL && s.info.ReadOnly:
		var err error
		if login, err = s.checkLogin(ctx, op); err != nil {
			return err
		}
	}
	idle := op.Kind != sdk.OpPing && s.idle()
	if idle {
		clock.start()
		s.core.CatchUp(s.mayKnowMore(clock.prepared))
	}
	clock.lock(s.core)
	defer s.core.RUnlock()
	if idle {
		s.readAt.Store(int64(clock.locked))
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.err != nil {
		return s.err
	}
	s.unanswered++
	s.receipts.pinged = s.receipts.pinged || op.Kind == sdk.OpPing
	if op.Kind == sdk.OpAuth {
		s.login.authenticate(login)
	}
	if s.waiting.empty() {
		s.answerRead(cookie, op.Kind, op, s.login.who, clock.locked-clock.came, renewed)
		s.timer.read(&clock, cookie, s.login.who, op)
		if !s.frontendPolls {
			s.wakeFrontend()
		}
		return nil
	}
	kind := op.Kind
	switch kind { // who somebody is counts for what is submitted after it, though the answer comes in its turn
	case sdk.OpAuth:
		op = &sdk.Op{Kind: sdk.OpAuth}
	case sdk.OpSASL:
		if code := s.login.vouch(op); code != sdk.OK {
			op = &sdk.Op{Kind: sdk.OpError, Version: int32(code)}
		} else {
			op = &sdk.Op{Kind: sdk.OpSASL, Data: op.Data}
		}
	}
	data, names := s.core.Weigh(op)
	weight := opBytes + len(op.Path) + len(op.Data) + data + nameBytes*names
	clock.start()
	s.waiting.push(pending{cookie: cookie, kind: kind, state: asked, op: cloneRead(op), who: s.login.who, weight: weight, came: clock.came})
	s.charge()
	if kind == sdk.OpPing {
		s.answerPingsSoon()
	}
	return nil
}

// idle reports whether the client has the replies to everything that it has asked. Only then can it know of a write through
// another server that this one has not applied yet.
func (s *Served) idle() bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.unanswered == 0
}

// answerRead puts the reply to anything but a write into the outbox; kind is what the client asked, which op may put
// in other words. renewed is the result of lastRenewal. The state and mu are held.
func (s *Served) answerRead(cookie uint64, kind sdk.OpKind, op *sdk.Op, who []sdk.Identity, waited time.Duration, renewed int64) {
	reply := sdk.Message{Cookie: cookie, Kind: kind, Zxid: s.core.Zxid()}
	switch op.Kind {
	case sdk.OpAddWatch, sdk.OpCheckWatches, sdk.OpRemoveWatches:
		reply.Code = s.core.Watch(s, op)
	case sdk.OpWhoAmI:
		reply.Result.Who = shown(tree.WithoutListedMarks(who))
	case sdk.OpAuth:
		s.login.answer(&reply)
	case sdk.OpSASL:
		reply.Code = s.login.vouch(op)
		reply.Result.Data = slices.Clone(op.Data)
	case sdk.OpError:
		reply.Code = sdk.Code(op.Version)
	case sdk.OpPing:
	default:
		if reply.Code = sdk.CodeUnimplemented; op.Kind.Info().Reads {
			reply.Result, reply.Code = s.core.Read(s, who, op)
			if renewed != 0 && reply.Code == sdk.OK {
				reply.Result.Stat.Mtime = renewed
			}
			s.warnings.answer(op, &reply)
			s.refusals.answer(op, &reply)
			s.refusals.add(&reply, subjectsOf(op, &reply.Result))
		}
	}
	if (op.Kind == sdk.OpMultiRead || op.Kind.Info().Keeper && op.Kind.Info().Heavy) && int64(size(&reply)) > s.gate.MaxMemory() {
		s.gate.Exceeds(sdk.ForWork)
		reply.Result, reply.Code = sdk.Result{}, sdk.CodeMarshallingError
	}
	s.countReply(kind, &reply, waited)
	s.put(reply)
}

// submitWatches is submitRead for the watches of a client that comes back. Nothing of the session waits.
func (s *Served) submitWatches(ctx context.Context, cookie uint64, op *sdk.Op, clock *readClock) error {
	who := s.Identities()
	s.waitsForNode.Store(true)
	catchUp := s.core.ResumeWatches(ctx, s, who, cloneWatches(cmp.Or(op.Watches, &sdk.Watches{})))
	s.waitsForNode.Store(false)
	if err := ctx.Err(); err != nil {
		return err
	}
	clock.prepared = Elapsed()
	clock.lock(s.core)
	defer s.core.RUnlock()
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.err != nil {
		return s.err
	}
	s.unanswered++
	s.receipts.watchesSet = s.core.Zxid()
	catchUp(func(event *sdk.Event) {
		s.outbox.push(sdk.Message{Zxid: event.Zxid, Event: event})
		s.outbox.spared++
	})
	s.put(sdk.Message{Cookie: cookie, Kind: op.Kind, Zxid: s.core.Zxid()})
	s.timer.read(clock, cookie, s.login.who, op)
	if !s.frontendPolls {
		s.wakeFrontend()
	}
	return nil
}
