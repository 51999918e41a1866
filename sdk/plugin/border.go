package plugin

import (
	"context"
	"fmt"
	"sync"
	"sync/atomic"

	"github.com/grove-coordination/grove/sdk"
	"github.com/grove-coordination/grove/sdk/budget"
	"github.com/grove-coordination/grove/sdk/plugin/pluginpb"
)

// gateName is the frontend as which the border comes to the gate. Package plugins replaces it with the plugin's name.
const gateName = "plugin"

// border is the host's end of an Attach stream: it does with the core what the plugin asks for.
type border struct {
	link    *link
	host    sdk.CompleteHost
	ready   func(where, whyNot string)
	traffic *traffic
	abort   func(why error) // ends the stream
	plugin  sdk.Client      // the process at the gate; each of its sessions is a client of its own

	serving sync.WaitGroup // one for each id in open
	held    atomic.Int64   // bytes in the inboxes of all of them
	warning atomic.Value   // the string that the plugin has sent last

	mu                sync.Mutex // guards what follows
	open              map[uint64]*served
	last              uint64 // id begun
	logins, loginCost int    // the ids in open that are calls of sdk.Authenticator, and their cost
}

// served is one session, feed or request of the plugin.
type served struct {
	id   uint64
	end  context.CancelCauseFunc
	down *window // what may be sent to the plugin
	up   *inbox  // what the plugin submits

	loginCost int // of a call of sdk.Authenticator; otherwise 0

	unused unused   // of a feed
	unsent sdk.Hold // of a session: the messages that have left the core, and wait for the window

	result *budget.Reservation // of a call of sdk.KeyReader
}

func newBorder(p packets, host sdk.Host, t *traffic, ready func(where, whyNot string)) *border {
	l := newLink(p)
	l.received, l.sent = &t.received, &t.sent
	return &border{link: l, host: sdk.Complete(host), ready: ready, traffic: t, abort: l.close, open: make(map[uint64]*served)}
}

// run serves the plugin until the stream ends, and returns once everything the plugin had opened is closed. The
// caller must then end the stream, which is what the writer may still be waiting for.
func (b *border) run(ctx context.Context) error {
	ctx, cancel := context.WithCancel(ctx)
	b.plugin = b.host.Admit(gateName, "", b.abort)
	defer b.plugin.Close()
	b.link.whole.hold = b.plugin.Hold()
	go func() {
		// A stream that cannot be written cannot be read either; read reports it.
		_ = b.link.write()
		b.link.close(errCoreGone)
	}()
	err := b.link.read(func(d delivery) error { return b.handle(ctx, d) })
	cancel()
	b.link.close(errCoreGone) // before waiting: who serves may be waiting to send
	b.serving.Wait()
	return err
}

// handle does what one frame says, without waiting. An error is a fault of the plugin, and ends the stream.
func (b *border) handle(ctx context.Context, d delivery) error {
	id := d.id
	if d.submit != nil {
		return b.submit(id, d)
	}
	switch body := d.frame.GetBody().(type) {
	case *pluginpb.Frame_Open:
		return b.begin(ctx, id, body.Open.GetWindow(), func(ctx context.Context, s *served) error {
			return b.session(ctx, s, loginOf(body.Open))
		})
	case *pluginpb.Frame_Follow:
		return b.begin(ctx, id, body.Follow.GetWindow(), func(ctx context.Context, s *served) error {
			return b.feed(ctx, s, following(body.Follow), body.Follow.GetReader())
		})
	case *pluginpb.Frame_Snapshot:
		return b.begin(ctx, id, body.Snapshot.GetWindow(), func(ctx context.Context, s *served) error {
			return b.snapshot(ctx, s, string(body.Snapshot.GetPath()), body.Snapshot.GetReader())
		})
	case *pluginpb.Frame_StatusRequest:
		if known := body.StatusRequest.KnownOutage; known != nil {
			return b.begin(ctx, id, 1, func(ctx context.Context, s *served) error { return b.outage(ctx, s, sdk.Outage(*known)) })
		}
		return b.begin(ctx, id, 1, b.status)
	case *pluginpb.Frame_LogIn:
		return b.answer(ctx, d, func(ctx context.Context) (*pluginpb.Frame, error) { return answerLogIn(ctx, b.host, body.LogIn) })
	case *pluginpb.Frame_AwaitRights:
		return b.answer(ctx, d, func(ctx context.Context) (*pluginpb.Frame, error) { return answerRights(ctx, b.host, body.AwaitRights) })
	case *pluginpb.Frame_Maintain:
		return b.answer(ctx, d, func(ctx context.Context) (*pluginpb.Frame, error) { return answerMaintain(ctx, b.host, body.Maintain) })
	case *pluginpb.Frame_ReadKeys:
		return b.readKeys(ctx, id, body.ReadKeys)
	case *pluginpb.Frame_KeyRequest:
		return b.getKeys(ctx, id, body.KeyRequest)
	case *pluginpb.Frame_ReadKeyEvents:
		return b.readKeyEvents(ctx, id, body.ReadKeyEvents)
	case *pluginpb.Frame_KeyStatusRequest:
		return b.keyStatus(ctx, id, body.KeyStatusRequest)
	case *pluginpb.Frame_Sync:
		return b.begin(ctx, id, 1, b.sync)
	case *pluginpb.Frame_Credit:
		if s := b.find(id); s != nil {
			bytes := int(min(body.Credit.GetBytes(), maxFrame))
			s.down.give(bytes)
			s.unused.credit(bytes)
		}
	case *pluginpb.Frame_Close:
		if s := b.find(id); s != nil {
			s.end(sdk.ErrSessionClosed)
		}
	case *pluginpb.Frame_TooLarge:
		refused := body.TooLarge
		b.plugin.RefuseLarge(each(refused.GetIdentities(), identityOf), &sdk.Op{Kind: sdk.OpKind(refused.GetKind()), Path: string(refused.GetPath())})
	case *pluginpb.Frame_Ready:
		b.warning.Store(body.Ready.GetWarning())
		b.ready(body.Ready.GetWhere(), body.Ready.GetWhyNot())
	}
	return nil
}

func (b *border) submit(id uint64, d delivery) error {
	s := b.find(id)
	if s == nil {
		return nil
	}
	if held := s.up.put(d); held-d.cost > submitWindow {
		return fmt.Errorf("session %d: the plugin has submitted %d bytes, and the window is %d", id, held, submitWindow)
	}
	if held := b.held.Add(int64(d.cost)); held > maxHeld {
		return fmt.Errorf("the plugin has submitted %d bytes in all sessions together, and the limit is %d", held, maxHeld)
	}
	b.traffic.operations.Add(1)
	return nil
}

// begin starts serve for a new id. What serve returns is told to the plugin as the end of the id.
func (b *border) begin(ctx context.Context, id uint64, size uint32, serve func(context.Context, *served) error) error {
	return b.start(ctx, &served{id: id, down: newWindow(int(min(max(size, 1), maxWindow))), up: newInbox()}, serve)
}

// answer begins a call of sdk.Authenticator or sdk.Maintainer, which has one frame as its answer.
func (b *border) answer(ctx context.Context, d delivery, ask func(context.Context) (*pluginpb.Frame, error)) error {
	s := &served{id: d.id, down: newWindow(1), up: newInbox(), loginCost: loginOverhead + d.cost}
	return b.start(ctx, s, func(ctx context.Context, s *served) error {
		frame, err := ask(ctx)
		if err != nil {
			return err
		}
		return b.tell(ctx, s, frame)
	})
}

func (b *border) start(ctx context.Context, s *served, serve func(context.Context, *served) error) error {
	ctx, end := context.WithCancelCause(ctx)
	s.end = end
	if err := b.enter(s); err != nil {
		end(nil)
		return err
	}
	b.serving.Go(func() {
		err := serve(ctx, s)
		end(nil)
		if err != nil {
			ended := &pluginpb.Ended{Fault: faultOf(err)}
			_ = b.tell(context.WithoutCancel(ctx), s, &pluginpb.Frame{Body: &pluginpb.Frame_Ended{Ended: ended}})
		}
		b.leave(s)
		b.held.Add(-int64(s.up.left()))
	})
	return nil
}

func (b *border) enter(s *served) error {
	b.mu.Lock()
	defer b.mu.Unlock()
	switch {
	case s.id <= b.last:
		return fmt.Errorf("the plugin has used the id %d after the id %d", s.id, b.last)
	case b.loginCost+s.loginCost > 2*maxLoginCost: // the plugin forgets a call a moment before the server does
		return fmt.Errorf("the plugin has too many logins and requests for rights open: %d", b.logins)
	case s.loginCost > 0:
		b.logins, b.loginCost = b.logins+1, b.loginCost+s.loginCost
	case len(b.open)-b.logins >= maxOpen:
		return fmt.Errorf("the plugin has opened more than %d sessions, feeds and requests", maxOpen)
	}
	b.last = s.id
	b.open[s.id] = s
	return nil
}

func (b *border) leave(s *served) {
	b.mu.Lock()
	defer b.mu.Unlock()
	if delete(b.open, s.id); s.loginCost > 0 {
		b.logins, b.loginCost = b.logins-1, b.loginCost-s.loginCost
	}
}

func (b *border) find(id uint64) *served {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.open[id]
}

// tell sends a frame of s that has no window.
func (b *border) tell(ctx context.Context, s *served, frame *pluginpb.Frame) error {
	frame.Id = s.id
	return b.link.tell(ctx, frame)
}

func (b *border) status(ctx context.Context, s *served) error {
	now, err := b.host.Status(ctx)
	if err != nil {
		return err
	}
	answer := status(now)
	answer.HasKeyRequests = true
	answer.HasLogins, answer.HasKeys = true, true
	return b.tell(ctx, s, &pluginpb.Frame{Body: &pluginpb.Frame_Status{Status: answer}})
}

func (b *border) outage(ctx context.Context, s *served, known sdk.Outage) error {
	now, err := sdk.AwaitOutage(ctx, b.host, known)
	if err != nil {
		return err
	}
	return b.tell(ctx, s, &pluginpb.Frame{Body: &pluginpb.Frame_Status{Status: &pluginpb.Status{Outage: new(string(now))}}})
}
