package plugin

import (
	"context"
	"errors"
	"fmt"
	"sync"

	"github.com/grove-coordination/grove/sdk"
	"github.com/grove-coordination/grove/sdk/plugin/pluginpb"
)

// remote is the plugin's end of an Attach stream: the core, as the frontend sees it. It has a method for each capability
// that the protocol carries.
type remote struct {
	*remoteLogins
	*remoteKeys
	link *link
	life context.Context // of the stream

	mu    sync.Mutex // guards what follows
	calls map[uint64]*call
	last  uint64 // id begun
	err   error  // once the stream has ended
}

var _ sdk.Host = (*remote)(nil)

// call is one session, feed or request of this plugin.
type call struct {
	id uint64
	in *inbox
	up *window // what may be submitted
}

func newRemote(life context.Context, l *link) *remote {
	r := &remote{link: l, life: life, calls: make(map[uint64]*call)}
	r.remoteLogins = &remoteLogins{remote: r, asking: make(chan struct{}, 1), waits: make(map[string]*rightsWait)}
	r.remoteKeys = newRemoteKeys(r)
	return r
}

// Open implements sdk.Host.
func (r *remote) Open(ctx context.Context, l sdk.Login) (sdk.Session, error) {
	c, frame, err := r.ask(ctx, &pluginpb.Frame{Body: &pluginpb.Frame_Open{Open: login(l)}})
	if err != nil {
		return nil, err
	}
	opened := frame.GetOpened()
	if opened == nil {
		return nil, r.odd(c, frame)
	}
	c.up.resize(int(max(opened.GetWindow(), 1)))
	return newSession(r, c, opened), nil
}

// Follow implements sdk.Host.
func (r *remote) Follow(ctx context.Context, want sdk.Following) (sdk.Feed, error) {
	return r.follow(ctx, nil, want)
}

// FollowAs implements sdk.IdentityReader.
func (r *remote) FollowAs(ctx context.Context, who []sdk.Identity, want sdk.Following) (sdk.Feed, error) {
	return r.follow(ctx, &pluginpb.Reader{Identities: each(who, identity)}, want)
}

// errIgnoresReader is the error for a server of release 0.2.0, which would show everything.
var errIgnoresReader = fmt.Errorf("the server cannot limit a feed or a snapshot to an identity: %w", sdk.CodeUnimplemented)

// errIgnoresRights is the error for a server up to release 0.6.0, whose feed would continue without a gap.
var errIgnoresRights = fmt.Errorf("the server is too old to end a feed when its reader's rights change: %w", sdk.CodeUnimplemented)

func (r *remote) follow(ctx context.Context, reader *pluginpb.Reader, want sdk.Following) (sdk.Feed, error) {
	follow := &pluginpb.Follow{Reader: reader, From: want.From, Window: feedWindow, Details: want.Details, Backpressure: want.Backpressure}
	follow.Patient, follow.RightsAfter, follow.WholeBelow = want.Patient, want.RightsAfter, []byte(want.WholeBelow)
	for _, path := range want.Paths {
		follow.Paths = append(follow.Paths, []byte(path))
	}
	for _, kind := range want.Kinds {
		follow.Kinds = append(follow.Kinds, uint32(kind))
	}
	c, frame, err := r.ask(ctx, &pluginpb.Frame{Body: &pluginpb.Frame_Follow{Follow: follow}})
	if err != nil {
		return nil, err
	}
	if frame.GetFollowed() == nil {
		return nil, r.odd(c, frame)
	}
	feed := newFeed(r, c)
	if reader != nil && !frame.GetFollowed().GetForReader() {
		return nil, errors.Join(errIgnoresReader, feed.Close())
	}
	if want.RightsAfter != nil && !frame.GetFollowed().GetChecksRights() {
		return nil, errors.Join(errIgnoresRights, feed.Close())
	}
	return feed, nil
}

// Snapshot implements sdk.Snapshotter.
func (r *remote) Snapshot(ctx context.Context, path string) (sdk.Snapshot, error) {
	return r.snapshot(ctx, nil, path)
}

// SnapshotAs implements sdk.IdentityReader.
func (r *remote) SnapshotAs(ctx context.Context, who []sdk.Identity, path string) (sdk.Snapshot, error) {
	return r.snapshot(ctx, &pluginpb.Reader{Identities: each(who, identity)}, path)
}

func (r *remote) snapshot(ctx context.Context, reader *pluginpb.Reader, path string) (sdk.Snapshot, error) {
	request := &pluginpb.Snapshot{Reader: reader, Path: []byte(path), Window: feedWindow}
	c, frame, err := r.ask(ctx, &pluginpb.Frame{Body: &pluginpb.Frame_Snapshot{Snapshot: request}})
	if err != nil {
		return nil, err
	}
	begun := frame.GetSnapshotted()
	if begun == nil {
		return nil, r.odd(c, frame)
	}
	snapshot := newSnapshot(r, c, begun.GetZxid())
	if reader != nil && !begun.GetForReader() {
		return nil, errors.Join(errIgnoresReader, snapshot.Close())
	}
	return snapshot, nil
}

// Status implements sdk.Host.
func (r *remote) Status(ctx context.Context) (sdk.Status, error) {
	now, err := r.status(ctx)
	if err != nil {
		return sdk.Status{}, err
	}
	return statusOf(now), nil
}

func (r *remote) status(ctx context.Context) (*pluginpb.Status, error) {
	request := &pluginpb.Frame_StatusRequest{StatusRequest: &pluginpb.StatusRequest{}}
	return askOnce(ctx, r, &pluginpb.Frame{Body: request}, (*pluginpb.Frame).GetStatus)
}

// AwaitOutage implements sdk.OutageReporter.
func (r *remote) AwaitOutage(ctx context.Context, known sdk.Outage) (sdk.Outage, error) {
	request := &pluginpb.Frame_StatusRequest{StatusRequest: &pluginpb.StatusRequest{KnownOutage: new(string(known))}}
	now, err := askOnce(ctx, r, &pluginpb.Frame{Body: request}, (*pluginpb.Frame).GetStatus)
	if err == nil && now.Outage == nil {
		err = sdk.CodeUnimplemented
	}
	return sdk.Outage(now.GetOutage()), err
}

// askOnce sends a request that has one answer, and returns the body that get finds in it.
func askOnce[T any](ctx context.Context, r *remote, request *pluginpb.Frame, get func(*pluginpb.Frame) *T) (*T, error) {
	c, frame, err := r.ask(ctx, request)
	if err != nil {
		return nil, err
	}
	if get(frame) == nil {
		return nil, r.odd(c, frame)
	}
	r.drop(c)
	return get(frame), nil
}

// ask begins an id with a request and waits for its answer. When ctx ends first the id is closed, which undoes the
// request whether or not the core has already done it.
func (r *remote) ask(ctx context.Context, request *pluginpb.Frame) (*call, *pluginpb.Frame, error) {
	c, err := r.begin(ctx, request)
	if err != nil {
		return nil, nil, err
	}
	d, err := c.in.take(ctx)
	if err != nil {
		r.forget(c)
		return nil, nil, err
	}
	return c, d.frame, nil
}

// begin counts an id up and sends its first frame under one lock, as the core wants ids in ascending order.
func (r *remote) begin(ctx context.Context, request *pluginpb.Frame) (*call, error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.err != nil {
		return nil, r.err
	}
	c := &call{id: r.last + 1, in: newInbox(), up: newWindow(submitWindow)}
	request.Id = c.id
	if err := r.link.tell(ctx, request); err != nil {
		return nil, err
	}
	r.last, r.calls[c.id] = c.id, c
	return c, nil
}

// forget closes an id; the core ignores it if the id has ended already.
func (r *remote) forget(c *call) {
	if r.drop(c) {
		_ = r.link.tell(r.life, &pluginpb.Frame{Id: c.id, Body: &pluginpb.Frame_Close{Close: &pluginpb.Close{}}})
	}
}

// drop reports whether the id was still known.
func (r *remote) drop(c *call) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	_, known := r.calls[c.id]
	delete(r.calls, c.id)
	return known
}

func (r *remote) odd(c *call, frame *pluginpb.Frame) error {
	r.forget(c)
	return fmt.Errorf("the server sent the unexpected answer %T", frame.GetBody())
}

// handle gives a frame to whom it belongs, without waiting.
func (r *remote) handle(d delivery) error {
	r.mu.Lock()
	c := r.calls[d.id]
	r.mu.Unlock()
	if c == nil {
		return nil
	}
	switch body := d.frame.GetBody().(type) {
	case *pluginpb.Frame_Credit:
		c.up.give(int(body.Credit.GetBytes()))
	case *pluginpb.Frame_Ended:
		r.drop(c)
		c.finish(errorOf(body.Ended.GetFault()))
	default:
		c.in.put(d)
	}
	return nil
}

// lose ends everything: the stream is gone.
func (r *remote) lose(err error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.err = err
	for id, c := range r.calls {
		delete(r.calls, id)
		c.finish(err)
	}
}

func (c *call) finish(err error) {
	c.up.end(err)
	c.in.end(err)
}
