package views

import (
	"context"
	"errors"
	"net/http"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/nats-io/nats.go"

	"github.com/grove-coordination/grove/adapters/nats/internal/accountstreams"
	"github.com/grove-coordination/grove/adapters/nats/internal/consumers"
	"github.com/grove-coordination/grove/adapters/nats/internal/embedded"
	"github.com/grove-coordination/grove/adapters/nats/internal/fence"
	"github.com/grove-coordination/grove/sdk"
	"github.com/grove-coordination/grove/sdk/shared/sleep"
)

// readyTimeout is how long the requests of a login account wait for its stream. Later ones are refused until it is ready.
const readyTimeout = time.Minute

// streamOf returns the streams of the view's login. It has none without JetStream, or without the grant streams.
func (w *view) streamOf(ctx context.Context, add bool) (sdk.LoginStream, error) {
	if w.Consumers == nil {
		return sdk.LoginStream{}, nil
	}
	s, err := w.Config.Host.StreamOf(ctx, w.host.who, add)
	if !add && errors.Is(err, sdk.CodeNoAuth) && !errors.Is(err, sdk.ErrRevoked) {
		return s, nil
	}
	return s, err
}

// takeAccountForStream takes the NATS account of a login that has its own stream, or gets one on demand. A login that
// nats.account_streams has taken off the shared stream keeps the bucket, and its consumers there.
func (w *view) takeAccountForStream(server *embedded.Server, stream sdk.LoginStream, rights sdk.Rights) (err error) {
	bucket, kept := "", embedded.Kept{}
	if stream.OnDemand && rights.At("/")&sdk.PermRead != 0 {
		bucket = w.Bucket
		kept, err = w.Durables.KeptBy(w.life, w.account, stream.ID)
		if err != nil && !errors.Is(err, sdk.CodeNoAuth) { // a frontend without its identity saves no consumers
			return err
		}
	}
	if bucket != "" || len(kept.Names) > 0 {
		allowed, err := w.mayReadShared(server)
		if err != nil {
			return err
		}
		if !allowed {
			bucket, kept = "", embedded.Kept{}
		}
	}
	w.kept = kept.Names
	w.loginAccount, err = server.TakeWithBucket(stream.ID, bucket, kept)
	return err
}

// streamLink connects the NATS account of a view to the account of its login's stream.
type streamLink struct {
	*view
	server  *embedded.Server
	conn    *nats.Conn // has the rights of a client; nil if the login has no stream, and gets none on demand
	running *sync.WaitGroup

	mu       sync.Mutex    // guards fenced, id and deadline
	fenced   *fence.Login  // nil until the login account is attached
	id       int64         // of the stream; 0 until the login account is attached
	deadline time.Time     // for the requests that wait
	released chan struct{} // is closed when the stream is ready
}

// start attaches the login's account if it has its stream, and takes the requests that wait on a publisher's connection.
func (l *streamLink) start(publishing *nats.Conn) (err error) {
	l.released = make(chan struct{})
	l.conn, err = l.connect(l.loginAccount.ConnectAsService)
	if err != nil {
		return err
	}
	if _, err := l.update(false); err != nil {
		return err
	}
	l.stops = append(l.stops, func() { // before the login account is given back; no later update does anything
		l.mu.Lock()
		defer l.mu.Unlock()
		l.id = 0
		l.Fence.Remove(l.fenced)
	})
	return l.loginAccount.Waiting(publishing, l.forward)
}

// follow calls update after each change of the streams, until the view must end.
func (l *streamLink) follow() (err error) {
	var recheck <-chan time.Time // no event says that the feature level has turned nats.account_streams on
	if l.shared {
		recheck = time.Tick(checkInterval)
	}
	for awake := l.server.Awake(); err == nil; {
		select {
		case <-awake:
			awake = nil
			if l.conn != nil {
				_, err = l.update(false)
			}
		case <-recheck:
			if s, _ := l.streamOf(l.life, false); s.OnDemand { // after an error, the next tick asks again
				err = fence.ErrStreamChanged
			}
		case <-l.streamsChanged:
			_, err = l.update(false)
		case <-l.life.Done():
			err = context.Cause(l.life)
		}
	}
	return err
}

// update attaches the login's account if it has got its stream, and with add asks for that. It returns the deadline of the
// waiting requests, or fence.ErrStreamChanged if the clients need another login account.
func (l *streamLink) update(add bool) (deadline time.Time, err error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if add && l.id != 0 || l.life.Err() != nil {
		return l.deadline, context.Cause(l.life)
	}
	s, err := l.streamOf(l.life, add)
	if consumers.IsStreamLimit(err) && l.idleStreams.MakeRoom(l.life, l.streamUser(), err) {
		s, err = l.streamOf(l.life, add)
	}
	switch {
	case err != nil:
		return l.deadline, err
	case l.conn == nil && s.ID != 0, l.loginAccount.StreamID() != 0 && l.loginAccount.StreamID() != s.ID:
		return l.deadline, fence.ErrStreamChanged
	case s.ID == l.id, !add && l.server.IsResting(): // follow attaches it when JetStream has started
		return l.deadline, nil
	}
	account, err := l.server.StreamAccounts().Open(s.ID)
	if err != nil {
		return l.deadline, err
	}
	l.fenced = &fence.Login{Who: l.host.who, Stream: s.ID, Disconnect: func(why error) { l.end(why); l.disconnect() }}
	err = l.Fence.Add(l.life, l.fenced)
	if err != nil {
		return l.deadline, err
	}
	l.loginAccount.Attach(account)
	l.id, l.deadline = s.ID, time.Now().Add(readyTimeout)
	l.running.Go(func() { l.release(account) })
	return l.deadline, nil
}

// release lets the requests through when the stream is ready.
func (l *streamLink) release(account *embedded.StreamAccount) {
	err := accountstreams.AwaitReady(l.life, l.server, account)
	if err == nil {
		err = l.loginAccount.Release()
	}
	if err != nil {
		l.end(err)
		return
	}
	close(l.released)
}

// forward passes a request on when the stream is ready. The first one starts JetStream, and adds a stream that is missing.
// A failure of the connection ends the view.
func (l *streamLink) forward(request embedded.WaitingRequest) {
	l.UseJetStream()
	deadline, err := l.update(true)
	if err != nil {
		status := http.StatusServiceUnavailable
		if errors.Is(err, sdk.CodeBadArguments) { // libraries hide the text of a 503
			status = http.StatusBadRequest
		}
		_ = request.Refuse(l.conn, status, err.Error())
		return
	}
	select {
	case <-l.released:
	case <-time.After(time.Until(deadline)):
	case <-l.life.Done():
		return
	}
	select {
	case <-l.released:
		_ = request.Pass(l.conn)
	default:
		_ = request.Refuse(l.conn, http.StatusServiceUnavailable, "the stream of this account is not filled yet: see 'grove nats status'")
	}
}

// streamUser returns the name under which the login's streams are listed. Service accounts share only their limits.
func (w *view) streamUser() string {
	if strings.HasSuffix(w.owner.User, ".*") {
		return w.account
	}
	return w.owner.User
}

// visibleStreams returns the shared stream if the login reaches it or is an administrator's, and those of accounts whose
// consumers the login may see.
func (w *view) visibleStreams(ctx context.Context, server *embedded.Server) ([]consumers.Stream, error) {
	streams := w.SharedStream()
	rights, err := w.Config.Host.AwaitRights(ctx, w.host.who, 0)
	if err != nil || len(streams) == 0 {
		return nil, err
	}
	own, err := w.streamOf(ctx, false)
	streams[0].Asker = consumers.Asker{Account: w.account, Rights: rights, HasStream: own.ID != 0}
	admin := rights.Admin && rights.At("/") == sdk.PermAll
	if !w.shared && !admin {
		streams = nil
	}
	if err != nil || len(own.Visible) == 0 {
		return streams, err
	}
	all, err := w.Config.Host.AwaitStreams(ctx, 0)
	for _, s := range all.List {
		if !slices.Contains(own.Visible, s.ID) {
			continue
		}
		streamAccount, err := server.StreamAccounts().Open(s.ID)
		if err != nil {
			return nil, err
		}
		streams = append(streams, consumers.Stream{Stream: s, JetStream: streamAccount.JetStream})
	}
	return streams, err
}

// followStreams tells the views of each change of the accounts' streams, until Close.
func (v *Views) followStreams() {
	for known := uint64(0); v.life.Err() == nil; {
		all, err := v.config.Host.AwaitStreams(v.life, known)
		if errors.Is(err, sdk.CodeNoAuth) {
			return
		} else if err != nil {
			sleep.For(v.life, checkInterval)
			continue
		}
		known = all.Version
		v.mu.Lock()
		for _, w := range v.byLogin {
			select {
			case w.streamsChanged <- struct{}{}:
			default:
			}
		}
		v.mu.Unlock()
	}
}
