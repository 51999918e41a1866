package coretest

import (
	"context"
	"errors"
	"math/rand/v2"
	"time"

	"github.com/grove-coordination/grove/sdk"
)

// teamWatcher asks for the changes of all spaces with the login of one team. It stays at a member until it gets an error,
// so a member that neither tells it of a change nor sends it away leaves it waiting. It runs on the virtual time of
// testing/synctest.
type teamWatcher struct {
	team  *team
	rand  *rand.Rand
	feed  bool // it reads the change log, as HTTP and NATS do; otherwise it has a recursive watch
	stays []*stay
}

// stay is what a watcher has got from one member. That must include all changes of its space between two zxids.
type stay struct {
	member, root string
	after, upTo  int64
	got          map[teamWrite]bool // without the data
}

// watchPause is the time between two requests with which a watcher keeps its session.
const watchPause = timeout / 4

func (w *teamWatcher) run(ctx context.Context) {
	c, listen := w.team.cluster, w.watch
	if w.feed {
		listen = w.follow
	}
	for position := int64(0); ctx.Err() == nil; time.Sleep(200 * time.Millisecond) {
		i, l := w.rand.IntN(c.Size()), w.team.login.Load()
		position = max(position, l.founded)
		s := &stay{member: c.Name(i), root: l.root, after: position, upTo: position, got: make(map[teamWrite]bool)}
		w.stays = append(w.stays, s)
		err := listen(ctx, i, l, s)
		position = s.upTo
		if gap, ok := errors.AsType[*sdk.CompactedError](err); ok {
			position = gap.Floor
		}
		if errors.Is(err, sdk.ErrRevoked) {
			w.team.counts.add(revokedWatchers, 1)
		}
		if err == nil {
			s.upTo = never
		}
	}
}

var errMoved = errors.New("the team has another space")

// watch receives the events of a recursive watch. It returns nil if the watch has lasted until ctx has ended.
func (w *teamWatcher) watch(ctx context.Context, i int, l *teamLogin, s *stay) error {
	conn, err := l.open(ctx, w.team.cluster, i)
	if err != nil {
		return err
	}
	defer conn.Close()
	replies := exchange(ctx, conn, []sdk.Op{{Kind: sdk.OpAddWatch, Path: teamsRoot, Type: sdk.WatchRecursive}})
	if len(replies) == 0 || replies[0].Code != sdk.OK {
		return sdk.ErrSessionClosed
	}
	s.after = replies[0].Zxid
	w.receive(s, replies)
	batch := make([]sdk.Message, 64)
	return w.poll(ctx, l, func(ctx context.Context) error {
		err := conn.Submit(ctx, 0, &sdk.Op{Kind: sdk.OpExists, Path: "/"})
		for err == nil {
			var count int
			count, err = conn.Session.Next(ctx, batch) // conn.Next drops messages when a pause outlasts ctx
			w.receive(s, batch[:count])
		}
		return err
	})
}

func (w *teamWatcher) receive(s *stay, messages []sdk.Message) {
	for _, m := range messages {
		if m.Event != nil {
			w.team.sees("a watch", m.Event.Path)
			s.got[teamWrite{zxid: m.Event.Zxid, path: m.Event.Path}] = true
		} else if m.Code == sdk.OK {
			s.upTo = m.Zxid
		}
	}
}

// follow reads the change log from where the watcher has left it. It returns nil if it could do so until ctx has ended.
func (w *teamWatcher) follow(ctx context.Context, i int, l *teamLogin, s *stay) error {
	n, who, err := w.team.cluster.logIn(ctx, i, sdk.Credentials{Secret: l.token})
	if err != nil {
		return err
	}
	feed, err := n.FollowAs(ctx, who, sdk.Following{From: s.after, Paths: []string{teamsRoot + "/**"}, Linger: watchPause / 8})
	if err != nil {
		return err
	}
	defer feed.Close()
	batch := make([]sdk.Transaction, 64)
	return w.poll(ctx, l, func(ctx context.Context) error {
		for w.team.cluster.Node(i) == n {
			count, err := feed.Next(ctx, batch)
			if err != nil {
				return err
			}
			for zxid, c := range changesInSpaces(batch[:count]) {
				w.team.sees("the change log", c.Path, c.Data)
				s.got[teamWrite{zxid: zxid, path: c.Path}] = true
			}
			s.upTo = batch[count-1].Zxid
		}
		return errNotRunning
	})
}

// poll lets a function receive for one watchPause after the other, until it fails. The last pause begins after ctx has
// ended.
func (w *teamWatcher) poll(ctx context.Context, l *teamLogin, receive func(context.Context) error) error {
	for w.team.login.Load().root == l.root {
		last := ctx.Err() != nil
		pause, cancel := context.WithTimeout(context.WithoutCancel(ctx), watchPause)
		err := receive(pause)
		cancel()
		if !errors.Is(err, context.DeadlineExceeded) {
			return err
		}
		if last {
			return nil
		}
	}
	return errMoved
}

// check reports the first change that each stay lacks. It leaves out the parent of bulkKeys, which the leader may delete
// after the watchers have ended.
func (w *teamWatcher) check(committed []sdk.Transaction) {
	kind := map[bool]string{false: "watch", true: "change log"}[w.feed]
	for _, s := range w.stays {
		w.team.counts.add(teamEvents, len(s.got))
		for zxid, c := range changesInSpaces(committed) {
			due := spaceAbove(c.Path) == s.root && s.after < zxid && zxid <= s.upTo && c.Path != s.root+"/keys"+bulkKeys
			if due && !s.got[teamWrite{zxid: zxid, path: c.Path}] {
				w.team.violates("a watcher falls silent: the %s at %s lacks %s at %#x, between %#x and %#x", kind, s.member, c.Path, zxid, s.after, s.upTo)
				break
			}
		}
	}
}
