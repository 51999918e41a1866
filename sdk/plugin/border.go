package plugin

import (
	"context"
	"errors"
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
	host    sdk.Host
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
	logins, loginCost int    // the ids in open that are logins or requests for rights, and their cost
}

// served is one session, feed or request of the plugin.
type served struct {
	id   uint64
	end  context.CancelCauseFunc
	down *window // what may be sent to the plugin
	up   *inbox  // what the plugin submits

	loginCost int // of a login or a request for rights; otherwise 0

	unused unused   // of a feed
	unsent sdk.Hold // of a session: the messages that have left the core, and wait for the window

	result *budget.Reservation // of a read of keys
}

func newBorder(p packets, host sdk.Host, t *traffic, ready func(where, whyNot string)) *border {
	l := newLink(p)
	l.received, l.sent = &t.received, &t.sent
	return &border{link: l, host: host, ready: ready, traffic: t, abort: l.close, open: make(map[uint64]*served)}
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

// answer begins a login, a request for rights or a Maintain, which has one frame as its answer.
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
	answer.HasLogins, answer.HasKeys, answer.HasKeyRequests = true, true, true // a plugin may ask before it sends those frames
	return b.tell(ctx, s, &pluginpb.Frame{Body: &pluginpb.Frame_Status{Status: answer}})
}

func (b *border) outage(ctx context.Context, s *served, known sdk.Outage) error {
	now, err := b.host.AwaitOutage(ctx, known)
	if err != nil {
		return err
	}
	return b.tell(ctx, s, &pluginpb.Frame{Body: &pluginpb.Frame_Status{Status: &pluginpb.Status{Outage: new(string(now))}}})
}

// session opens a session and serves it until it ends or the plugin closes it.
func (b *border) session(ctx context.Context, s *served, login sdk.Login) error {
	login.Client = b.host.Admit(gateName, "", func(why error) { s.end(fmt.Errorf("%w: %w", sdk.ErrSessionClosed, why)) })
	defer login.Client.Close()
	s.unsent = login.Client.Hold()
	s.up.charge(login.Client.Hold())
	session, err := b.host.Open(ctx, login)
	if err != nil {
		return err
	}
	b.traffic.sessions.Add(1)
	defer b.traffic.sessions.Add(-1)
	info := session.Info()
	opened := &pluginpb.Opened{
		SessionId: info.ID, Password: info.Password[:], TimeoutNanos: int64(info.Timeout), Window: submitWindow, ReadOnly: info.ReadOnly,
	}
	if err := b.tell(ctx, s, &pluginpb.Frame{Body: &pluginpb.Frame_Opened{Opened: opened}}); err != nil {
		return errors.Join(err, session.Close())
	}
	submitted := make(chan struct{})
	go func() { // ended by ctx, or by the session
		defer close(submitted)
		b.submitAll(ctx, s, session)
	}()
	err = forwardAll(ctx, b, s, session.Next, cargo[sdk.Message]{messageSize, encodeMessages, func(_ int, list []sdk.Message) {
		b.traffic.messages.Add(int64(len(list)))
	}})
	s.end(nil)
	<-submitted
	return errors.Join(err, session.Close())
}

// submitAll hands over the plugin's operations one after the other, and gives its window back as the session takes
// them. A session that has ended needs no word from here: Next tells it, after the replies that are left.
func (b *border) submitAll(ctx context.Context, s *served, session sdk.Session) {
	used := debt{portion: submitCredit}
	for {
		d, err := s.up.take(ctx)
		if err != nil {
			return
		}
		b.held.Add(-int64(d.cost))
		if err := session.Submit(ctx, d.submit.cookie, &d.submit.op); err != nil {
			if !errors.Is(err, sdk.ErrSessionClosed) {
				s.end(fmt.Errorf("%w: %w", sdk.ErrSessionClosed, err))
			}
			return
		}
		if credit := used.add(s.id, d.cost); credit != nil && b.link.tell(ctx, credit) != nil {
			return
		}
	}
}

// feed follows the change log for the plugin until it closes the feed or the feed fails. A plugin that does not
// take leaves the feed where it is; when the core no longer keeps what comes next, Next says so.
func (b *border) feed(ctx context.Context, s *served, want sdk.Following, reader *pluginpb.Reader) error {
	feed, err := b.openFeed(ctx, want, reader)
	if err != nil {
		return err
	}
	b.traffic.feeds.Add(1)
	defer b.traffic.feeds.Add(-1)
	followed := &pluginpb.Followed{ForReader: reader != nil, ChecksRights: want.RightsAfter != nil}
	err = b.tell(ctx, s, &pluginpb.Frame{Body: &pluginpb.Frame_Followed{Followed: followed}})
	if err == nil {
		err = forwardAll(ctx, b, s, feed.Next, cargo[sdk.Transaction]{transactionSize, encodeOrGap, func(cost int, list []sdk.Transaction) {
			b.traffic.transactions.Add(int64(len(list)))
			s.unused.add(cost, list)
		}})
	}
	return errors.Join(err, feed.Close())
}

func (b *border) openFeed(ctx context.Context, want sdk.Following, reader *pluginpb.Reader) (sdk.Feed, error) {
	if reader == nil {
		return b.host.Follow(ctx, want)
	}
	return b.host.FollowAs(ctx, each(reader.GetIdentities(), identityOf), want)
}

func following(f *pluginpb.Follow) sdk.Following {
	want := sdk.Following{From: f.GetFrom(), Details: f.GetDetails(), Backpressure: f.GetBackpressure(), Patient: f.GetPatient()}
	want.RightsAfter, want.WholeBelow = f.RightsAfter, string(f.GetWholeBelow())
	for _, path := range f.GetPaths() {
		want.Paths = append(want.Paths, string(path))
	}
	for _, kind := range f.GetKinds() {
		want.Kinds = append(want.Kinds, sdk.ChangeKind(kind))
	}
	return want
}

// encodeOrGap reports transactions that no frame can hold as a gap. After another error, the plugin would ask for them
// again.
func encodeOrGap(id uint64, list []sdk.Transaction) ([]byte, error) {
	encoded, err := encodeTransactions(id, list)
	if err != nil {
		return nil, fmt.Errorf("%v: %w", err, &sdk.CompactedError{Floor: list[len(list)-1].Zxid})
	}
	return encoded, nil
}

func encodeTransactions(id uint64, list []sdk.Transaction) ([]byte, error) {
	if encoded := encodeFrequentTransactions(id, list); encoded != nil {
		return limited(encoded)
	}
	transactions := make([]*pluginpb.Transaction, len(list))
	for i := range list {
		transactions[i] = transaction(&list[i])
	}
	body := &pluginpb.Frame_Transactions{Transactions: &pluginpb.Transactions{Transactions: transactions}}
	return encode(&pluginpb.Frame{Id: id, Body: body})
}

// snapshot sends a part of the tree to the plugin; io.EOF ends it. A plugin that does not take holds up nothing but its
// own snapshot.
func (b *border) snapshot(ctx context.Context, s *served, path string, reader *pluginpb.Reader) error {
	snapshot, err := b.openSnapshot(ctx, path, reader)
	if err != nil {
		return err
	}
	b.traffic.snapshots.Add(1)
	defer b.traffic.snapshots.Add(-1)
	begun := &pluginpb.Snapshotted{Zxid: snapshot.Zxid(), ForReader: reader != nil}
	err = b.tell(ctx, s, &pluginpb.Frame{Body: &pluginpb.Frame_Snapshotted{Snapshotted: begun}})
	if err == nil {
		err = forwardAll(ctx, b, s, snapshot.Next, cargo[sdk.Change]{changeSize, encodeChanges, func(int, []sdk.Change) {}})
	}
	return errors.Join(err, snapshot.Close())
}

func (b *border) openSnapshot(ctx context.Context, path string, reader *pluginpb.Reader) (sdk.Snapshot, error) {
	if reader == nil {
		return b.host.Snapshot(ctx, path)
	}
	return b.host.SnapshotAs(ctx, each(reader.GetIdentities(), identityOf), path)
}

func encodeChanges(id uint64, list []sdk.Change) ([]byte, error) {
	return encode(&pluginpb.Frame{Id: id, Body: &pluginpb.Frame_Changes{Changes: &pluginpb.Changes{Changes: each(list, change)}}})
}

func answerLogIn(ctx context.Context, host sdk.Host, request *pluginpb.LogIn) (*pluginpb.Frame, error) {
	who, err := host.LogIn(ctx, sdk.Credentials{
		User: string(request.GetUser()), Secret: string(request.GetSecret()), Frontend: gateName,
		Address: string(request.GetAddress()), AccountsOnly: request.GetAccountsOnly(), Keys: sdk.KeyRoot(request.GetKeys()),
		Link: identityOf(request.GetLink()),
	})
	return &pluginpb.Frame{Body: &pluginpb.Frame_LoggedIn{LoggedIn: &pluginpb.LoggedIn{Identities: each(who, identity)}}}, err
}

func answerRights(ctx context.Context, host sdk.Host, request *pluginpb.AwaitRights) (*pluginpb.Frame, error) {
	rights, err := host.AwaitRights(ctx, each(request.GetIdentities(), identityOf), request.GetKnown())
	subtrees := each(rights.Subtrees, func(s sdk.SubtreePerm) *pluginpb.SubtreePerm {
		return &pluginpb.SubtreePerm{Path: []byte(s.Path), Perms: int32(s.Perms)}
	})
	keys := each(rights.Keys, func(k sdk.KeyPerm) *pluginpb.KeyPerm {
		return &pluginpb.KeyPerm{Root: []byte(k.Root), Start: []byte(k.Span.Start), End: []byte(k.Span.End), Perms: int32(k.Perms)}
	})
	answer := &pluginpb.Rights{
		Version: rights.Version, Subtrees: subtrees, Keys: keys, Admin: rights.Admin, SpaceRemoved: rights.SpaceRemoved,
		Changes: rights.Changes,
	}
	return &pluginpb.Frame{Body: &pluginpb.Frame_Rights{Rights: answer}}, err
}

func answerStreams(ctx context.Context, host sdk.Host, request *pluginpb.Maintain) (*pluginpb.AccountStreams, error) {
	all, err := host.AwaitStreams(ctx, request.GetKnown())
	list := each(all.List, func(s sdk.Stream) *pluginpb.AccountStream {
		return &pluginpb.AccountStream{Id: s.ID, Account: []byte(s.Account), Reader: each(s.Reader, identity), Widened: s.Widened, Demoted: s.Demoted}
	})
	former := each(all.Former, func(f sdk.FormerSpace) *pluginpb.FormerSpace {
		return &pluginpb.FormerSpace{Path: []byte(f.Path), Zxid: f.Zxid}
	})
	return &pluginpb.AccountStreams{Version: all.Version, Zxid: all.Zxid, List: list, Former: former}, err
}

func answerStreamOf(ctx context.Context, host sdk.Host, request *pluginpb.Maintain) (*pluginpb.LoginStream, error) {
	s, err := host.StreamOf(ctx, each(request.GetOperator(), identityOf), request.GetAdd())
	raw := func(path string) []byte { return []byte(path) }
	return &pluginpb.LoginStream{Id: s.ID, OnDemand: s.OnDemand, Visible: s.Visible, Paths: each(s.Paths, raw), Lacks: each(s.Lacks, raw)}, err
}
