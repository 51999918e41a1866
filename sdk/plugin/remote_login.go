package plugin

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"sync/atomic"

	"google.golang.org/protobuf/proto"

	"github.com/grove-coordination/grove/sdk"
	"github.com/grove-coordination/grove/sdk/plugin/pluginpb"
)

var (
	errOldServer = fmt.Errorf("the server cannot log in the clients of a plugin; it needs a release after 0.3.0: %w", sdk.CodeUnimplemented)
	errManyCalls = fmt.Errorf("%w: the plugin has too many logins and requests for rights open", sdk.ErrNotServing)
)

// remoteLogins is the plugin's end of sdk.Authenticator.
type remoteLogins struct {
	remote *remote
	cost   atomic.Int64 // of the open calls; see maxLoginCost

	asking    chan struct{} // a token in it guards supported
	supported bool          // the server has said that it answers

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

// LogIn implements sdk.Authenticator.
func (l *remoteLogins) LogIn(ctx context.Context, c sdk.Credentials) ([]sdk.Identity, error) {
	request := &pluginpb.LogIn{
		User: []byte(c.User), Secret: []byte(c.Secret), Address: []byte(c.Address), AccountsOnly: c.AccountsOnly, Keys: []byte(c.Keys),
	}
	if c.Link != (sdk.Identity{}) {
		request.Link = identity(c.Link)
	}
	answer, err := askLogins(ctx, l, &pluginpb.Frame{Body: &pluginpb.Frame_LogIn{LogIn: request}}, (*pluginpb.Frame).GetLoggedIn)
	if errors.Is(err, errOldServer) && c.AccountsOnly && c.User != "" { // so the frontend's own users still get in
		err = fmt.Errorf("%w: %w", sdk.ErrNoAccount, err)
	}
	return each(answer.GetIdentities(), identityOf), err
}

// AwaitRights implements sdk.Authenticator.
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

// askLogins is askOnce for a frame that older servers ignore, and for which a caller would wait for ever.
func askLogins[T any](ctx context.Context, l *remoteLogins, request *pluginpb.Frame, get func(*pluginpb.Frame) *T) (*T, error) {
	cost := int64(loginOverhead + proto.Size(request))
	defer l.cost.Add(-cost)
	if l.cost.Add(cost) > maxLoginCost {
		return nil, errManyCalls
	}
	if err := l.checkServer(ctx); err != nil {
		return nil, err
	}
	return askOnce(ctx, l.remote, request, get)
}

// checkServer returns an error unless the server answers the frames of logins.
func (l *remoteLogins) checkServer(ctx context.Context) error {
	select {
	case l.asking <- struct{}{}:
		defer func() { <-l.asking }()
	case <-ctx.Done():
		return ctx.Err()
	}
	if l.supported {
		return nil
	}
	now, err := l.remote.status(ctx)
	if l.supported = now.GetHasLogins(); err == nil && !l.supported {
		return errOldServer
	}
	return err
}
