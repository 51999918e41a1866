package core

import (
	"sync"

	"github.com/grove-coordination/grove/core/feed"
	"github.com/grove-coordination/grove/core/history"
	"github.com/grove-coordination/grove/core/roster"
	"github.com/grove-coordination/grove/core/session"
	"github.com/grove-coordination/grove/core/tree"
	"github.com/grove-coordination/grove/core/watch"
	"github.com/grove-coordination/grove/sdk"
)

// state is everything that Apply changes: what is replicated, and beside it what only this node knows of its own
// clients, for the two must change together.
type state struct {
	mu sync.RWMutex // guards all below; what readers change too, also by Node.watchMu

	// replicated: the same on every node that has applied the same entries
	tree     *tree.Tree
	sessions *session.Table
	history  history.Keeper
	feed     *feed.Window
	roster   *roster.Roster
	zxid     int64 // of the last transaction
	time     int64 // of the last entry, by the leader's wall clock
	steady   int64 // of the last entry, by a clock that only runs, see clock.go
	calendar *tree.Calendar
	rules    int64  // version of the rules: the zxid of the last change below /grove/validators
	level    uint64 // feature level, see level.go
	held     int64  // steady time until which /zookeeper/config is not written, see hold.go; 0: it is
	term     uint64 // in which the last epoch began, see epoch.go; 0 at level 1

	migration migration // from a ZooKeeper ensemble

	// of this node
	comparison comparison // of the data of all nodes, see compare.go
	served     map[int64]*session.Served
	watch      *watch.Table
	byID       map[watch.ID]*session.Served
	lastID     watch.ID

	parting map[int64]parting // sessions that were resumed before their earlier connection here had ended
	parted  map[int64]parted  // what clients have read whose connection here has ended

	closed int64 // zxid of the last transaction that may have kept everybody from reading a node, see private.go

	clients  map[int64][]sdk.Identity // whose the sessions are that this node has served last, and whose connection has ended
	expiries expiries                 // for the log

	readers map[*session.Served]struct{} // sessions that only read, which no other node knows
	shown   map[*subtree]struct{}        // snapshots that are open

	moved chan struct{} // closed and made anew when the feed has grown and a feedReader waits
	eager bool          // a feedReader waits on moved

	sweeping sweeping // how far the leader's sweep has come; not guarded by mu

	effects []tree.Effect // reused by Apply, empty between transactions
	wrote   []int64       // likewise: on the leader, the sessions whose writes a batch applied
}

func newState(limits feed.Limits) state {
	calendar, nodes, changes := new(tree.Calendar), tree.New(), feed.New(limits)
	nodes.SetCalendar(calendar)
	changes.SetCalendar(calendar)
	return state{
		tree: nodes, feed: changes, history: history.Keeper{Calendar: calendar}, calendar: calendar,
		sessions: session.NewTable(), roster: new(roster.Roster),
		served: make(map[int64]*session.Served), watch: watch.New(), byID: make(map[watch.ID]*session.Served),
		parting: make(map[int64]parting), parted: make(map[int64]parted), clients: make(map[int64][]sdk.Identity),
		readers: make(map[*session.Served]struct{}), shown: make(map[*subtree]struct{}), moved: make(chan struct{}), level: 1,
		sweeping: sweeping{more: make(chan struct{}, 1)},
	}
}
