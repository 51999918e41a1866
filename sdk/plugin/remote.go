package plugin

import (
	"context"
	"errors"
	"fmt"
	"io"
	"sync"
	"sync/atomic"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/grove-coordination/grove/sdk"
	"github.com/grove-coordination/grove/sdk/plugin/pluginpb"
)

// remote is the plugin's end of an Attach stream: the core, as the frontend sees it.
type remote struct {
	*remoteLogins
	*remoteKeys
	notCarried
	link *link
	life context.Context // of the stream

	mu    sync.Mutex // guards what follows
	calls map[uint64]*call
	last  uint64 // id begun
	err   error  // once the stream has ended
}

// notCarried refuses the methods that the protocol lacks. It lies one level deeper than remoteLogins and remoteKeys,
// so their methods take precedence.
type notCarried struct{ sdk.UnimplementedHost }

var _ sdk.Host = (*remote)(nil)

// call is one session, feed or request of this plugin.
type call struct {
	id uint64
	in *inbox
	up *window // what may be submitted
}

func newRemote(life context.Context, l *link) *remote {
	r := &remote{link: l, life: life, calls: make(map[uint64]*call)}
	r.remoteLogins = &remoteLogins{remote: r, waits: make(map[string]*rightsWait)}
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

// FollowAs implements sdk.Host.
func (r *remote) FollowAs(ctx context.Context, who []sdk.Identity, want sdk.Following) (sdk.Feed, error) {
	return r.follow(ctx, &pluginpb.Reader{Identities: each(who, identity)}, want)
}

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
	return newFeed(r, c), nil
}

// Snapshot implements sdk.Host.
func (r *remote) Snapshot(ctx context.Context, path string) (sdk.Snapshot, error) {
	return r.snapshot(ctx, nil, path)
}

// SnapshotAs implements sdk.Host.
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
	return newSnapshot(r, c, begun.GetZxid()), nil
}

// Status implements sdk.Host.
func (r *remote) Status(ctx context.Context) (sdk.Status, error) {
	request := &pluginpb.Frame_StatusRequest{StatusRequest: &pluginpb.StatusRequest{}}
	now, err := askOnce(ctx, r, &pluginpb.Frame{Body: request}, (*pluginpb.Frame).GetStatus)
	if err != nil {
		return sdk.Status{}, err
	}
	return statusOf(now), nil
}

// AwaitOutage implements sdk.Host.
func (r *remote) AwaitOutage(ctx context.Context, known sdk.Outage) (sdk.Outage, error) {
	request := &pluginpb.Frame_StatusRequest{StatusRequest: &pluginpb.StatusRequest{KnownOutage: new(string(known))}}
	now, err := askOnce(ctx, r, &pluginpb.Frame{Body: request}, (*pluginpb.Frame).GetStatus)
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

// Admit implements sdk.Host. The gate in the server does not see the memory of this process, so the client has no limits.
func (r *remote) Admit(string, string, func(error)) sdk.Client {
	return remoteClient{Client: sdk.UnimplementedHost{}.Admit("", "", nil), remote: r}
}

// remoteClient is a client without limits that tells the server of the requests that the frontend refuses.
type remoteClient struct {
	sdk.Client
	remote *remote
}

// RefuseLarge implements sdk.Client.
func (c remoteClient) RefuseLarge(who []sdk.Identity, o *sdk.Op) *sdk.Rejection {
	refused := &pluginpb.TooLarge{Identities: each(who, identity), Kind: int32(o.Kind), Path: []byte(o.Path)}
	_ = c.remote.link.tell(c.remote.life, &pluginpb.Frame{Body: &pluginpb.Frame_TooLarge{TooLarge: refused}}) // the server may be gone
	return c.Client.RefuseLarge(who, o)
}

// session is a session that the core serves on the other side of the border.
type session struct {
	remote *remote
	call   *call
	info   sdk.SessionInfo
	got    received[sdk.Message] // used by the receiver alone
}

var _ sdk.Session = (*session)(nil)

func newSession(r *remote, c *call, opened *pluginpb.Opened) *session {
	s := &session{remote: r, call: c}
	s.got = received[sdk.Message]{remote: r, call: c, open: messagesOf, debt: debt{portion: messageCredit}}
	s.info = sdk.SessionInfo{ID: opened.GetSessionId(), Timeout: time.Duration(opened.GetTimeoutNanos()), ReadOnly: opened.GetReadOnly()}
	copy(s.info.Password[:], opened.GetPassword())
	return s
}

// Info implements sdk.Session.
func (s *session) Info() sdk.SessionInfo { return s.info }

// Submit implements sdk.Session. It waits while more is under way than the core wants to hold.
func (s *session) Submit(ctx context.Context, cookie uint64, o *sdk.Op) error {
	encoded, err := encodeSubmit(s.call.id, cookie, o)
	if err != nil {
		return err
	}
	if err := s.call.up.wait(ctx); err != nil {
		return err
	}
	s.call.up.take(len(encoded))
	if err := s.remote.link.send(ctx, encoded); err != nil {
		s.call.up.give(len(encoded))
		return err
	}
	return nil
}

// Next implements sdk.Session.
func (s *session) Next(ctx context.Context, dst []sdk.Message) (int, error) {
	return s.got.next(ctx, dst)
}

// Close implements sdk.Session.
func (s *session) Close() error {
	s.remote.forget(s.call)
	s.call.finish(sdk.ErrSessionClosed)
	return nil
}

func messagesOf(d delivery) []sdk.Message {
	if d.frame == nil {
		return d.messages
	}
	return each(d.frame.GetMessages().GetMessages(), messageOf)
}

// feed is a feed that the core serves on the other side of the border.
type feed struct {
	remote *remote
	call   *call
	got    received[sdk.Transaction]
}

var _ sdk.Feed = (*feed)(nil)

func newFeed(r *remote, c *call) *feed {
	return &feed{remote: r, call: c, got: received[sdk.Transaction]{remote: r, call: c, open: transactionsOf}}
}

// Next implements sdk.Feed.
func (f *feed) Next(ctx context.Context, dst []sdk.Transaction) (int, error) {
	return f.got.next(ctx, dst)
}

// Close implements sdk.Feed.
func (f *feed) Close() error {
	f.remote.forget(f.call)
	f.call.finish(errFeedClosed)
	return nil
}

var errFeedClosed = &crossed{text: "feed is closed"}

func transactionsOf(d delivery) []sdk.Transaction {
	if d.frame == nil {
		return d.transactions
	}
	return each(d.frame.GetTransactions().GetTransactions(), transactionOf)
}

// snapshot is a snapshot that the core serves on the other side of the border.
type snapshot struct {
	remote *remote
	call   *call
	zxid   int64
	got    received[sdk.Change]
}

var _ sdk.Snapshot = (*snapshot)(nil)

func newSnapshot(r *remote, c *call, zxid int64) *snapshot {
	return &snapshot{remote: r, call: c, zxid: zxid, got: received[sdk.Change]{remote: r, call: c, open: changesOf}}
}

// Zxid implements sdk.Snapshot.
func (s *snapshot) Zxid() int64 { return s.zxid }

// Next implements sdk.Snapshot. The end is io.EOF itself, as readers compare it.
func (s *snapshot) Next(ctx context.Context, dst []sdk.Change) (int, error) {
	n, err := s.got.next(ctx, dst)
	if errors.Is(err, io.EOF) {
		err = io.EOF
	}
	return n, err
}

// Close implements sdk.Snapshot.
func (s *snapshot) Close() error {
	s.remote.forget(s.call)
	s.call.finish(errSnapshotClosed)
	return nil
}

var errSnapshotClosed = &crossed{text: "snapshot is closed"}

func changesOf(d delivery) []sdk.Change {
	return each(d.frame.GetChanges().GetChanges(), changeOf)
}

var errManyCalls = fmt.Errorf("%w: the plugin has too many logins and requests for rights open", sdk.ErrNotServing)

// remoteLogins is the plugin's end of LogIn and AwaitRights.
type remoteLogins struct {
	remote *remote
	cost   atomic.Int64 // of the open calls; see maxLoginCost

	mu    sync.Mutex             // guards waits, and the callers of each
	waits map[string]*rightsWait // by their request
}

// rightsWait is one request for rights, which all callers with the same question share. Its goroutine ends with the answer,
// or when the last caller has left.
type rightsWait struct {
	callers int
	cancel  context.CancelFunc
	done    chan struct{} // closed when rights and err are set
	rights  *pluginpb.Rights
	err     error
}

// LogIn implements sdk.Host.
func (l *remoteLogins) LogIn(ctx context.Context, c sdk.Credentials) ([]sdk.Identity, error) {
	request := &pluginpb.LogIn{
		User: []byte(c.User), Secret: []byte(c.Secret), Address: []byte(c.Address), AccountsOnly: c.AccountsOnly, Keys: []byte(c.Keys),
	}
	if c.Link != (sdk.Identity{}) {
		request.Link = identity(c.Link)
	}
	answer, err := askLogins(ctx, l, &pluginpb.Frame{Body: &pluginpb.Frame_LogIn{LogIn: request}}, (*pluginpb.Frame).GetLoggedIn)
	return each(answer.GetIdentities(), identityOf), err
}

// AwaitRights implements sdk.Host.
func (l *remoteLogins) AwaitRights(ctx context.Context, who []sdk.Identity, known uint64) (sdk.Rights, error) {
	var w *rightsWait
	if request := (&pluginpb.AwaitRights{Identities: each(who, identity), Known: known}); known == 0 {
		w = new(rightsWait) // an answer that is on its way may be older than this call
		w.rights, w.err = l.askRights(ctx, request)
	} else {
		key := fmt.Sprintf("%d %q", known, who)
		w = l.join(key, request)
		defer l.leave(key, w)
		select {
		case <-w.done:
		case <-ctx.Done():
			return sdk.Rights{}, ctx.Err()
		}
	}
	subtrees := each(w.rights.GetSubtrees(), func(s *pluginpb.SubtreePerm) sdk.SubtreePerm {
		return sdk.SubtreePerm{Path: string(s.GetPath()), Perms: sdk.Perm(s.GetPerms())}
	})
	keys := each(w.rights.GetKeys(), func(k *pluginpb.KeyPerm) sdk.KeyPerm {
		span := sdk.KeySpan{Start: string(k.GetStart()), End: string(k.GetEnd())}
		return sdk.KeyPerm{Root: sdk.KeyRoot(k.GetRoot()), Span: span, Perms: sdk.Perm(k.GetPerms())}
	})
	return sdk.Rights{
		Version: w.rights.GetVersion(), Subtrees: subtrees, Keys: keys, Admin: w.rights.GetAdmin(),
		SpaceRemoved: w.rights.GetSpaceRemoved(), Changes: w.rights.GetChanges(),
	}, w.err
}

func (l *remoteLogins) askRights(ctx context.Context, request *pluginpb.AwaitRights) (*pluginpb.Rights, error) {
	return askLogins(ctx, l, &pluginpb.Frame{Body: &pluginpb.Frame_AwaitRights{AwaitRights: request}}, (*pluginpb.Frame).GetRights)
}

// join adds a caller to the open request for a question, which it sends if there is none.
func (l *remoteLogins) join(key string, request *pluginpb.AwaitRights) *rightsWait {
	l.mu.Lock()
	defer l.mu.Unlock()
	w := l.waits[key]
	if w == nil {
		ctx, cancel := context.WithCancel(context.Background())
		w = &rightsWait{cancel: cancel, done: make(chan struct{})}
		l.waits[key] = w
		go func() {
			w.rights, w.err = l.askRights(ctx, request)
			l.mu.Lock()
			defer l.mu.Unlock()
			l.end(key, w)
			close(w.done)
		}()
	}
	w.callers++
	return w
}

func (l *remoteLogins) leave(key string, w *rightsWait) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if w.callers--; w.callers == 0 {
		l.end(key, w)
	}
}

// end makes later callers send a request of their own. The caller holds mu.
func (l *remoteLogins) end(key string, w *rightsWait) {
	if w.cancel(); l.waits[key] == w {
		delete(l.waits, key)
	}
}

// askLogins is askOnce within the limit on open logins and requests for rights.
func askLogins[T any](ctx context.Context, l *remoteLogins, request *pluginpb.Frame, get func(*pluginpb.Frame) *T) (*T, error) {
	cost := int64(loginOverhead + proto.Size(request))
	defer l.cost.Add(-cost)
	if l.cost.Add(cost) > maxLoginCost {
		return nil, errManyCalls
	}
	return askOnce(ctx, l.remote, request, get)
}

// AwaitStreams implements sdk.Host.
func (r *remote) AwaitStreams(ctx context.Context, known uint64) (sdk.Streams, error) {
	answer, err := r.maintain(ctx, &pluginpb.Maintain{Do: pluginpb.Maintain_AWAIT_STREAMS, Known: known})
	all := answer.GetStreams()
	list := each(all.GetList(), func(s *pluginpb.AccountStream) sdk.Stream {
		return sdk.Stream{
			ID: s.GetId(), Account: string(s.GetAccount()), Reader: each(s.GetReader(), identityOf), Widened: s.GetWidened(), Demoted: s.GetDemoted(),
		}
	})
	former := each(all.GetFormer(), func(f *pluginpb.FormerSpace) sdk.FormerSpace {
		return sdk.FormerSpace{Path: string(f.GetPath()), Zxid: f.GetZxid()}
	})
	return sdk.Streams{Version: all.GetVersion(), Zxid: all.GetZxid(), List: list, Former: former}, err
}

// StreamOf implements sdk.Host.
func (r *remote) StreamOf(ctx context.Context, who []sdk.Identity, add bool) (sdk.LoginStream, error) {
	answer, err := r.maintain(ctx, &pluginpb.Maintain{Do: pluginpb.Maintain_STREAM_OF, Operator: each(who, identity), Add: add})
	s := answer.GetLoginStream()
	text := func(path []byte) string { return string(path) }
	return sdk.LoginStream{
		ID: s.GetId(), OnDemand: s.GetOnDemand(), Visible: s.GetVisible(), Paths: each(s.GetPaths(), text), Lacks: each(s.GetLacks(), text),
	}, err
}
