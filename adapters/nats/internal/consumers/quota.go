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
	"github.com/grove-coordination/grove/adapters/nats/internal/jsapi"
	"github.com/grove-coordination/grove/sdk/shared/sleep"
)

// The last consumers of the shared stream are a reserve for the accounts that have few.
const (
	reservedConsumers = 100
	fewConsumers      = 50
	openConsumers     = embedded.MaxConsumers - reservedConsumers
)

const (
	namesAge     = time.Second            // how long a Quota uses one list of the consumers, and how long it waits for that
	createTime   = 2 * time.Second        // after which an admitted request has failed, unless NATS works on earlier ones
	listInterval = 100 * time.Millisecond // while the answer to a request depends on earlier ones
)

// sharedLimit returns how many consumers an account may have on the shared stream, which has a total of them.
func sharedLimit(held, total int) int { return max(fewConsumers, openConsumers-(total-held)) }

// Quota keeps an account from taking all consumers of the shared stream. NATS does not know their owners, so it counts those
// that an account has asked for at this member, and those that the [Monitor] has found. Many goroutines may use it at once.
type Quota struct {
	stream string // its name

	turn chan struct{} // has a value while Check reads and applies a list, so that no older one replaces it

	mu       sync.Mutex           // guards the fields below
	owners   map[string]string    // the account of each consumer that may exist
	held     map[string]int       // their number, by account
	existing map[string]bool      // the last list, and the pending consumers
	pending  map[string]admission // the admitted consumers that no list has shown yet
	listed   time.Time            // when Check has last asked for a list
}

// admission describes a request that is on its way to NATS.
type admission struct{ began, expires time.Time }

// NewQuota returns the quota of the shared stream with a name.
func NewQuota(stream string) *Quota {
	return &Quota{
		stream: stream, turn: make(chan struct{}, 1),
		owners: map[string]string{}, held: map[string]int{}, existing: map[string]bool{}, pending: map[string]admission{},
	}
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

// Note counts an account's request to create a consumer, which may have bypassed Check. It does not wait.
func (q *Quota) Note(account string, body []byte) { q.add(account, q.nameIn(body)) }

func (q *Quota) add(account, name string) {
	q.mu.Lock()
	defer q.mu.Unlock()
	q.addLocked(account, name)
}

func (q *Quota) addLocked(account, name string) {
	if account != "" && name != "" && q.owners[name] == "" && q.held[account] < embedded.MaxConsumers {
		q.owners[name] = account
		q.held[account]++
	}
}

func (q *Quota) ownerOf(name string) string {
	q.mu.Lock()
	defer q.mu.Unlock()
	return q.owners[name]
}

// keepOnly takes the list of a Monitor, unless Check may have a newer one.
func (q *Quota) keepOnly(existing map[string]bool) {
	q.mu.Lock()
	defer q.mu.Unlock()
	if time.Since(q.listed) > jsapi.RequestTimeout {
		q.replaceList(existing)
	}
}

// replaceList forgets the consumers that neither exist nor are pending. It keeps the map. The caller holds mu.
func (q *Quota) replaceList(existing map[string]bool) {
	now := time.Now()
	var created time.Time // when the first request began whose consumer has just appeared
	for name, a := range q.pending {
		if existing[name] && (created.IsZero() || a.began.Before(created)) {
			created = a.began
		}
	}
	for name, a := range q.pending {
		if !created.IsZero() && !a.began.Before(created) {
			a.expires = now.Add(createTime)
		}
		if existing[name] || now.After(a.expires) {
			delete(q.pending, name)
		} else {
			q.pending[name], existing[name] = a, true
		}
	}
	q.existing = existing
	maps.DeleteFunc(q.owners, func(name, _ string) bool { return !existing[name] })
	clear(q.held)
	for _, account := range q.owners {
		q.held[account]++
	}
}

// Check returns an error if a request would take an account beyond its limit. Only an account with many consumers waits.
func (q *Quota) Check(ctx context.Context, js jetstream.JetStream, account string, body []byte) error {
	name := cmp.Or(q.nameIn(body), rand.Text()) // NATS names it otherwise
	if q.admitAtOnce(account, name) {
		return nil
	}
	for {
		q.turn <- struct{}{}
		final, err := q.decide(account, name, q.list(ctx, js))
		<-q.turn
		if final || !sleep.For(ctx, listInterval) {
			return err
		}
	}
}

// admitAtOnce admits a request that needs no new list, and reports whether it has.
func (q *Quota) admitAtOnce(account, name string) bool {
	q.mu.Lock()
	defer q.mu.Unlock()
	if q.held[account] >= fewConsumers && time.Since(q.listed) >= namesAge {
		return false
	}
	return q.admit(account, name) == nil
}

// decide answers a request by a new list, or for nil by the last one. A refusal is not final while the account has pending
// consumers, because their requests may have failed, or the consumers may be gone again.
func (q *Quota) decide(account, name string, existing map[string]bool) (final bool, err error) {
	q.mu.Lock()
	defer q.mu.Unlock()
	q.listed = time.Now()
	if existing == nil {
		return true, q.admit(account, name)
	}
	q.replaceList(existing)
	err = q.admit(account, name)
	for other := range q.pending {
		if err != nil && q.owners[other] == account {
			return false, err
		}
	}
	return true, err
}

// admit counts a consumer, unless its account is at its limit. The caller holds mu.
func (q *Quota) admit(account, name string) error {
	held := q.held[account]
	limit := sharedLimit(held, len(q.existing))
	if held >= limit && !q.existing[name] {
		return fmt.Errorf("the user %s has %d consumers on the shared stream, and its limit is now %d: see 'grove nats consumer list'",
			account, held, limit)
	}
	if _, repeated := q.pending[name]; !repeated {
		q.pending[name] = admission{time.Now(), time.Now().Add(createTime)}
	}
	q.existing[name] = true
	q.addLocked(account, name)
	return nil
}

// list returns the names of the consumers, or nil if NATS does not tell them.
func (q *Quota) list(ctx context.Context, js jetstream.JetStream) map[string]bool {
	ctx, cancel := context.WithTimeout(ctx, namesAge)
	defer cancel()
	stream, err := js.Stream(ctx, q.stream)
	if err != nil {
		return nil
	}
	names, _ := listNames(ctx, stream) // nil after an error
	return names
}
