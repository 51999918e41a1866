package consumers

import (
	"cmp"
	"context"
	"crypto/rand"
	"encoding/json"
	"fmt"
	"maps"
	"strings"
	"sync"
	"time"

	"github.com/nats-io/nats-server/v2/server"
	"github.com/nats-io/nats.go/jetstream"

	"github.com/grove-coordination/grove/adapters/nats/internal/embedded"
)

// The last consumers of the shared stream are a reserve for the accounts that have few.
const (
	reservedConsumers = 100
	fewConsumers      = 50
	openConsumers     = embedded.MaxConsumers - reservedConsumers
)

// namesAge is how long a Quota uses one list of the consumers, and how long it waits for that.
const namesAge = time.Second

// sharedLimit returns how many consumers an account may have on the shared stream, which has a total of them.
func sharedLimit(held, total int) int { return max(fewConsumers, openConsumers-(total-held)) }

// Quota keeps an account from taking all consumers of the shared stream. NATS does not know their owners, so it counts those
// that an account has asked for at this member, and those that the [Monitor] has found. Many goroutines may use it at once.
type Quota struct {
	stream string // its name

	mu     sync.Mutex        // guards the fields below
	owners map[string]string // the account of each consumer that may exist
	held   map[string]int    // their number, by account

	turn     chan struct{}   // has a value while Check runs; it guards the fields below
	existing map[string]bool // the last list, and the consumers that were admitted since; nil if the list has failed
	listed   time.Time
}

// NewQuota returns the quota of the shared stream with a name.
func NewQuota(stream string) *Quota {
	return &Quota{stream: stream, owners: map[string]string{}, held: map[string]int{}, turn: make(chan struct{}, 1)}
}

// nameIn returns the name of the consumer that a request creates on the shared stream, or "".
func (q *Quota) nameIn(body []byte) string {
	var request struct {
		Stream string `json:"stream_name"`
		Config jetstream.ConsumerConfig
	}
	if json.Unmarshal(body, &request) != nil || request.Stream != q.stream {
		return ""
	}
	name := cmp.Or(request.Config.Durable, request.Config.Name)
	return strings.Clone(name[:min(len(name), server.JSMaxNameLen)])
}

// Note counts an account's request to create a consumer. It does not wait.
func (q *Quota) Note(account string, body []byte) { q.add(account, q.nameIn(body)) }

func (q *Quota) add(account, name string) {
	q.mu.Lock()
	defer q.mu.Unlock()
	if account != "" && name != "" && q.owners[name] == "" && q.held[account] < embedded.MaxConsumers {
		q.owners[name] = account
		q.held[account]++
	}
}

// HasMany reports whether the requests of an account must pass Check.
func (q *Quota) HasMany(account string) bool { return q.heldBy(account) >= fewConsumers }

func (q *Quota) heldBy(account string) int {
	q.mu.Lock()
	defer q.mu.Unlock()
	return q.held[account]
}

func (q *Quota) ownerOf(name string) string {
	q.mu.Lock()
	defer q.mu.Unlock()
	return q.owners[name]
}

// keepOnly forgets the consumers that do not exist.
func (q *Quota) keepOnly(exists func(name string) bool) {
	q.mu.Lock()
	defer q.mu.Unlock()
	maps.DeleteFunc(q.owners, func(name, _ string) bool { return !exists(name) })
	clear(q.held)
	for _, account := range q.owners {
		q.held[account]++
	}
}

// Check returns an error if a request would take an account beyond its limit. It admits all while NATS lists no consumers.
func (q *Quota) Check(ctx context.Context, js jetstream.JetStream, account string, body []byte) error {
	q.turn <- struct{}{}
	defer func() { <-q.turn }()
	name := q.nameIn(body)
	if time.Since(q.listed) >= namesAge || q.refusal(account, name) != nil {
		q.list(ctx, js)
	}
	err := q.refusal(account, name)
	if err == nil && q.existing != nil {
		q.existing[cmp.Or(name, rand.Text())] = true // NATS names it otherwise
		q.add(account, name)
	}
	return err
}

func (q *Quota) refusal(account, name string) error {
	held := q.heldBy(account)
	limit := sharedLimit(held, len(q.existing))
	if held < limit || q.existing[name] {
		return nil
	}
	return fmt.Errorf("the user %s has %d consumers on the shared stream, and its limit is now %d: see 'grove nats consumer list'",
		account, held, limit)
}

// list reads the names of the consumers.
func (q *Quota) list(ctx context.Context, js jetstream.JetStream) {
	ctx, cancel := context.WithTimeout(ctx, namesAge)
	defer cancel()
	defer func() { q.listed = time.Now() }()
	q.existing = nil
	stream, err := js.Stream(ctx, q.stream)
	if err != nil {
		return
	}
	names, existing := stream.ConsumerNames(ctx), map[string]bool{}
	for name := range names.Name() {
		existing[name] = true
	}
	if names.Err() == nil {
		q.existing = existing
		q.keepOnly(func(name string) bool { return existing[name] })
	}
}
