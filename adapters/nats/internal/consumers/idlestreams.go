package consumers

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"maps"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/grove-coordination/grove/adapters/nats/internal/restore"
	"github.com/grove-coordination/grove/sdk"
	"github.com/grove-coordination/grove/sdk/access"
)

const (
	roomTimeout = 2 * time.Second // for the search for an idle stream
	roomPause   = 5 * time.Second // before an account searches again in vain, because a search opens sessions
)

// IdleStreams removes a stream that nobody uses, when a login needs its place. Many goroutines may use it at once.
type IdleStreams struct {
	Inspector *Inspector

	mu       sync.Mutex           // guards searched
	searched map[string]time.Time // when each account has last searched without success
}

// IsStreamLimit reports whether sdk.Host.StreamOf has failed at a limit on the number of streams. Only the code and
// the text of an error reach a plugin.
func IsStreamLimit(err error) bool {
	return errors.Is(err, sdk.CodeBadArguments) && (isUsersLimit(err) || strings.Contains(err.Error(), " streams of accounts"))
}

func isUsersLimit(err error) bool {
	return strings.Contains(err.Error(), " streams, which is the limit")
}

// MakeRoom removes one stream after an account's refusal, and reports whether it has. That stream holds no unread work.
// Either nobody has read it for long, or it is the account's own and all its tokens have ended.
func (i *IdleStreams) MakeRoom(ctx context.Context, account string, refusal error) bool {
	if i.pauses(account) {
		return false
	}
	ctx, cancel := context.WithTimeout(ctx, roomTimeout)
	defer cancel()
	for _, s := range i.candidates(ctx, account, isUsersLimit(refusal)) {
		finished, forLong := i.inspect(ctx, s)
		if finished && (forLong || s.Account == account) && i.remove(ctx, s, forLong) == nil {
			i.Inspector.Log.Info("an idle stream is removed at the limit of streams", "stream", s.ID, "account", s.Account, "for", account)
			return true
		}
	}
	i.mu.Lock()
	defer i.mu.Unlock()
	if i.searched == nil {
		i.searched = map[string]time.Time{}
	}
	i.searched[account] = time.Now()
	return false
}

func (i *IdleStreams) pauses(account string) bool {
	i.mu.Lock()
	defer i.mu.Unlock()
	maps.DeleteFunc(i.searched, func(_ string, at time.Time) bool { return time.Since(at) >= roomPause })
	return !i.searched[account].IsZero()
}

// candidates returns the streams that may give way to an account: first those without consumers, then those of the
// largest owner, then the oldest.
func (i *IdleStreams) candidates(ctx context.Context, account string, onlyOwn bool) []Stream {
	streams, _ := i.Inspector.Streams(ctx) // after an error, none gives way
	held, last := map[string]int{}, map[int64]checked{}
	for _, s := range streams {
		held[s.Account]++
		last[s.ID] = i.Inspector.Monitor.last(s.ID)
	}
	streams = slices.DeleteFunc(streams, func(s Stream) bool {
		return s.ID == 0 || s.Account != account && (onlyOwn || held[account] >= access.MaxAccountStreams || !last[s.ID].unused())
	})
	slices.SortFunc(streams, func(a, b Stream) int {
		return cmp.Or(len(last[a.ID].consumers)-len(last[b.ID].consumers), held[b.Account]-held[a.Account], cmp.Compare(a.ID, b.ID))
	})
	return streams
}

// unused reports whether nobody has read a stream for long.
func (c checked) unused() bool {
	if len(c.silent) > 0 {
		return false
	}
	for _, r := range c.consumers {
		if r.state != abandoned {
			return false
		}
	}
	return len(c.consumers) > 0 || !c.emptySince.IsZero() && time.Since(c.emptySince) >= maxUnused
}

// inspect reports whether all consumers of a stream have finished their messages, and whether it is still unused.
func (i *IdleStreams) inspect(ctx context.Context, s Stream) (finished, forLong bool) {
	stream, err := s.JetStream.Stream(ctx, i.Inspector.Name)
	if err != nil || !restore.Complete(stream.CachedInfo()) { // its consumers may be on their way into the NATS cluster
		return false, false
	}
	now, err := i.Inspector.read(ctx, s)
	if err != nil || len(now.silent) > 0 {
		return false, false
	}
	for _, c := range now.consumers {
		if unfinished(c) > 0 {
			return false, false
		}
	}
	state := i.Inspector.Monitor.last(s.ID)
	state.history = state.next(time.Now(), stream.CachedInfo(), 0, now.consumers)
	state.silent = nil
	return true, state.unused()
}

// remove lets a stream ask for its own removal. The server refuses that unless the stream comes back on demand.
func (i *IdleStreams) remove(ctx context.Context, s Stream, forLong bool) error {
	own, err := i.Inspector.Host.StreamOf(ctx, s.Reader, false)
	if err != nil {
		return err
	}
	if !own.OnDemand && (!forLong || !slices.Equal(own.Paths, []string{"/"})) { // this spares the session
		return sdk.CodeBadArguments
	}
	sessions := sdk.NewReopeningCaller(i.Inspector.Host, sdk.Login{Identities: s.Reader})
	defer sessions.Close()
	change := access.Request{Do: access.RemoveStream, Force: forLong}.Reshape()
	result, err := sessions.Do(ctx, sdk.Op{Kind: sdk.OpReconfig, Members: &change})
	if err != nil {
		return err
	}
	var reply access.Reply
	err = json.Unmarshal(result.Data, &reply)
	return cmp.Or(err, reply.Err())
}
