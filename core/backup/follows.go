package backup

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"regexp"
	"slices"
	"sync"
	"time"

	"github.com/grove-coordination/grove/core/replica/question"
)

const (
	maxFollows   = 32  // continuous backups that a cluster monitors
	maxForgotten = 128 // records of forgotten backups, which keep a member that was away from bringing them back
)

// followName matches the names that are safe in a label of a metric, and in a command that 'grove doctor' suggests.
var followName = sync.OnceValue(func() *regexp.Regexp { return regexp.MustCompile(`^\w[\w.-]{0,63}$`) })

// The states of a continuous backup.
const (
	begun     = "begun"
	confirmed = "confirmed"
	forgotten = "forgotten"
)

// progress is the record of one continuous backup.
type progress struct {
	Version int64  `json:"version"` // the higher version replaces the lower version
	State   string `json:"state"`
	At      int64  `json:"at"` // Unix time at which the backup began, or up to which its store has all changes
}

func (p progress) compare(q progress) int {
	return cmp.Or(cmp.Compare(p.Version, q.Version), cmp.Compare(p.State, q.State), cmp.Compare(q.At, p.At))
}

// next returns a record that replaces p, even if p comes from a clock that was ahead.
func (p progress) next(state string, at time.Time) progress {
	return progress{Version: max(p.Version+1, time.Now().UnixMilli()), State: state, At: at.Unix()}
}

// Follows remembers how far each continuous backup of the cluster is, until an operator forgets that backup. As with Last,
// the members exchange the records outside the log, and each member keeps a file. Many goroutines may use it at once.
type Follows struct {
	cfg     LastConfig
	changed chan struct{} // wakes Run

	mu      sync.Mutex // guards records
	records map[string]progress

	writing sync.Mutex // guards written and the file
	written map[string]progress
}

// NewFollows returns a Follows that knows no backup.
func NewFollows(cfg LastConfig) *Follows {
	return &Follows{cfg: cfg, changed: make(chan struct{}, 1), records: make(map[string]progress)}
}

// Each calls visit for each backup that is not forgotten, in the order of their names.
func (f *Follows) Each(visit func(name string, at time.Time, confirmed bool)) {
	records := f.snapshot()
	for _, name := range monitored(records) {
		visit(name, time.Unix(records[name].At, 0).UTC(), records[name].State == confirmed)
	}
}

// Begin starts to monitor a backup, so that it raises an alert even if it never stores anything. Begin leaves a known
// backup alone, because a job that fails and restarts makes no progress. Confirm reports why a name is refused.
func (f *Follows) Begin(name string) {
	f.mu.Lock()
	defer f.mu.Unlock()
	old, known := f.records[name]
	if name == "" || known && old.State != forgotten || f.admit(name) != nil {
		return
	}
	f.records[name] = progress{Version: old.Version + 1, State: begun, At: time.Now().Unix()} // other members may know more
	wake(f.changed)
}

// Confirm notes that the store of a backup has all changes that are older than lag.
func (f *Follows) Confirm(name string, lag time.Duration) error {
	f.mu.Lock()
	defer f.mu.Unlock()
	if err := f.admit(name); err != nil {
		return err
	}
	f.records[name] = f.records[name].next(confirmed, time.Now().Add(-max(lag, 0)))
	if old := f.records[beforeRestore]; old.State == begun {
		f.records[beforeRestore] = old.next(forgotten, time.Now())
	}
	wake(f.changed)
	return nil
}

// admit returns an error if the cluster cannot monitor a backup. The caller holds mu.
func (f *Follows) admit(name string) error {
	if !followName().MatchString(name) {
		return fmt.Errorf("%.80q is not a valid name for a continuous backup", name)
	}
	if names := monitored(f.records); len(names) >= maxFollows && !slices.Contains(names, name) {
		return fmt.Errorf("the cluster monitors %d continuous backups, which is the limit: run 'grove backup forget'", maxFollows)
	}
	return nil
}

// Forget stops monitoring a backup until that backup runs again.
func (f *Follows) Forget(ctx context.Context, name string) error {
	f.share(ctx) // this member may have been away
	records := f.snapshot()
	old, known := records[name]
	if !known {
		return fmt.Errorf("no continuous backup has the name %.80q: the cluster knows %q", name, monitored(records))
	}
	f.merge(map[string]progress{name: old.next(forgotten, time.Now())})
	f.share(ctx)
	return f.write()
}

// Answer takes the records of another member, and returns the newest records.
func (f *Follows) Answer(_ context.Context, body []byte) ([]byte, error) {
	f.learn(body)
	return encodeFollows(f.snapshot()), nil
}

// Run writes the records, and exchanges them with the other members, until ctx ends. Without records it sends nothing.
func (f *Follows) Run(ctx context.Context) {
	defer f.writeOrLog()
	repeat(ctx, f.changed, func() {
		if len(f.snapshot()) > 0 {
			f.writeOrLog()
			f.share(ctx)
		}
	})
}

func (f *Follows) share(ctx context.Context) {
	f.cfg.exchange(ctx, question.Follows, encodeFollows(f.snapshot()), f.learn)
}

// learn takes the records of another member. It ignores other text.
func (f *Follows) learn(text []byte) {
	if records, err := decodeFollows(text); err == nil {
		f.merge(records)
	}
}

// merge takes the records that are newer, and drops the oldest forgotten backups.
func (f *Follows) merge(records map[string]progress) {
	f.mu.Lock()
	defer f.mu.Unlock()
	before := maps.Clone(f.records)
	for name, p := range records {
		if p.compare(f.records[name]) > 0 {
			f.records[name] = p
		}
	}
	ended := slices.DeleteFunc(slices.Sorted(maps.Keys(f.records)), func(name string) bool { return f.records[name].State != forgotten })
	slices.SortStableFunc(ended, func(a, b string) int { return f.records[a].compare(f.records[b]) })
	for _, name := range ended[:max(len(ended)-maxForgotten, 0)] {
		delete(f.records, name)
	}
	if !maps.Equal(before, f.records) {
		wake(f.changed)
	}
}

func (f *Follows) snapshot() map[string]progress {
	f.mu.Lock()
	defer f.mu.Unlock()
	return maps.Clone(f.records)
}

// monitored returns the sorted names of the backups that are not forgotten.
func monitored(records map[string]progress) []string {
	return slices.DeleteFunc(slices.Sorted(maps.Keys(records)), func(name string) bool { return records[name].State == forgotten })
}
