package leader

import (
	"cmp"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"math"
	"slices"
	"sync"
	"time"

	"github.com/nats-io/nats.go/jetstream"

	"github.com/grove-coordination/grove/adapters/nats/internal/jsapi"
	"github.com/grove-coordination/grove/adapters/nats/internal/message"
)

const (
	noteDelay    = 20 * time.Millisecond // for the members that have answered before; then the leader asks the others too
	noteTimeout  = 2 * time.Second
	claimTimeout = time.Second // for a member that has just started
)

// Term is one attempt to publish as the leader. It implements publisher.Term. One goroutine at a time calls Heard and
// Announce.
type Term struct {
	member *Member
	id     string
	peers  []string // the other members with a copy of the stream

	life    context.Context // ends when the term is lost, and not when the adapter stops, so that the last batch is stored
	end     context.CancelCauseFunc
	running sync.WaitGroup

	known    []notes // of the members that have answered the claim, and of this one
	needed   int     // how many of them must note a batch: a majority, or all if they are fewer
	existing int64   // no later transaction existed when the term began, whatever the clocks say
	sent     mark    // by this term
	caller   caller
	noters   []string // the peers, with those first that have answered last
}

// Lead begins a term if this member leads the stream. The context that it returns ends with the term, and the caller must
// end the term. Otherwise Lead stands by until something changes, and returns ErrChanged.
func (m *Member) Lead(ctx context.Context) (context.Context, *Term, error) {
	if !m.leads() {
		return nil, nil, m.standBy(ctx)
	}
	t := &Term{member: m, id: rand.Text()}
	t.life, t.end = context.WithCancelCause(context.WithoutCancel(ctx))
	ctx, cancel := context.WithCancelCause(ctx)
	context.AfterFunc(t.life, func() { cancel(context.Cause(t.life)) })
	if err := t.begin(ctx); err != nil {
		return nil, nil, cmp.Or(t.End(), err)
	}
	return ctx, t, nil
}

func (t *Term) begin(ctx context.Context) (err error) {
	m := t.member
	if m.Server != nil {
		t.running.Go(func() { t.end(m.awaitDefeat(t.life)) })
	}
	if t.caller, err = newCaller(m.Conn); err != nil {
		return err
	}
	t.known, t.needed, t.existing = []notes{m.Ledger.claim(t.id)}, 1, math.MaxInt64
	if m.Server != nil {
		if err := t.claim(ctx); err != nil {
			return err
		}
		t.running.Go(t.watchReach)
	}
	if status, err := m.status(ctx); err == nil && status.Serving {
		t.existing = status.Last
	}
	return nil
}

// claim collects the notes of a majority. It makes do with fewer if the others replicate the stream and still do not
// answer, because they have not called [Join] yet.
func (t *Term) claim(ctx context.Context) error {
	for began := time.Now(); ; {
		waited := time.Since(began)
		alive, err := t.findPeers(ctx, waited)
		if err != nil {
			return err
		}
		answers := t.member.askAll(ctx, askLedger, call{Term: t.id, Claim: true}, t.peers, answerTimeout+waited/2)
		if majority := t.majority(); len(answers)+1 >= majority || alive+1 >= majority && waited > claimTimeout {
			t.noters, t.needed = slices.Clone(t.peers), min(majority, len(answers)+1)
			for _, answer := range slices.Backward(answers) {
				t.known = append(t.known, answer.notes)
				t.prefer(answer.From)
			}
			return context.Cause(ctx)
		}
		select {
		case <-time.After(jsapi.MinRetryDelay + waited/4):
		case <-ctx.Done():
			return context.Cause(ctx)
		}
	}
}

func (t *Term) majority() int { return (len(t.peers)+1)/2 + 1 }

// replicas returns the other copies of the stream, or ErrChanged if this member does not lead it.
func (t *Term) replicas(ctx context.Context) ([]*jetstream.PeerInfo, error) {
	ctx, cancel := context.WithTimeout(ctx, jsapi.RequestTimeout)
	defer cancel()
	stream, err := t.member.JetStream.Stream(ctx, t.member.Stream)
	if err != nil {
		return nil, fmt.Errorf("stream %s: %w", t.member.Stream, err)
	}
	group := stream.CachedInfo().Cluster
	if group == nil || group.Leader != t.member.Self {
		return nil, ErrChanged
	}
	return group.Replicas, nil
}

// hasOtherPeers reports whether the stream is known to have gained or lost a copy since the claim.
func (t *Term) hasOtherPeers() bool {
	replicas, err := t.replicas(t.life)
	isNew := func(peer *jetstream.PeerInfo) bool { return !slices.Contains(t.peers, peer.Name) }
	return err == nil && (len(replicas) != len(t.peers) || slices.ContainsFunc(replicas, isNew))
}

// findPeers reads the peers, and returns from how many of them the stream has heard within a time.
func (t *Term) findPeers(ctx context.Context, within time.Duration) (alive int, err error) {
	replicas, err := t.replicas(ctx)
	if err != nil {
		return 0, err
	}
	t.peers = nil
	for _, peer := range replicas {
		if t.peers = append(t.peers, peer.Name); !peer.Offline && peer.Active > 0 && peer.Active < within {
			alive++
		}
	}
	return alive, nil
}

// prefer makes a peer the first that is asked to note a batch.
func (t *Term) prefer(peer string) {
	if i := slices.Index(t.noters, peer); i > 0 {
		t.noters = slices.Insert(slices.Delete(t.noters, i, i+1), 0, peer)
	}
}

// End ends the term, and waits for its goroutines. It returns ErrChanged if the term was lost, which explains other errors.
func (t *Term) End() error {
	t.end(nil)
	t.running.Wait()
	if t.caller.answers != nil {
		t.caller.close()
	}
	if errors.Is(context.Cause(t.life), ErrChanged) || !t.member.leads() {
		return ErrChanged
	}
	return nil
}

// Life returns a context that ends when the term is lost or ended.
func (t *Term) Life() context.Context { return t.life }

// Heard reports whether plain subscribers may have heard the message, or a later one.
func (t *Term) Heard(msg *message.Message) bool {
	unaware := 0
	for _, n := range t.known {
		if forgotten := msg.Time != 0 && msg.Time < n.Since && msg.At.Zxid <= t.existing; !forgotten && !n.Sent.covers(msg) {
			unaware++
		}
	}
	return unaware < t.needed || t.sent.covers(msg)
}

// Announce returns nil when enough members have noted that plain subscribers hear the messages up to a position.
func (t *Term) Announce(at message.Position) error {
	sent := markOf(at)
	switch {
	case !t.member.leads() || t.life.Err() != nil:
		return ErrChanged
	case !t.sent.before(sent): // a snapshot has many batches with one position
		return nil
	case !t.member.Ledger.note(t.id, sent):
		return ErrChanged
	}
	if missing := t.needed - 1; missing > 0 {
		question, noted := call{Term: t.id, notes: notes{Sent: sent}}, map[string]bool{}
		err := t.collect(question, t.noters[:missing], noted, noteDelay)
		if errors.Is(err, context.DeadlineExceeded) {
			err = t.collect(question, t.noters, noted, noteTimeout)
		}
		if err != nil { // nobody hears this batch, so the next term may send it
			t.member.Ledger.note(t.id, t.sent)
			t.caller.send(askLedger, call{Term: t.id, notes: notes{Sent: t.sent}}, t.peers)
			return cmp.Or(context.Cause(t.life), fmt.Errorf("the other members do not answer: %w", err))
		}
	}
	t.sent = sent
	return nil
}

// collect asks peers to note a batch, and adds those that do to noted until they are enough.
func (t *Term) collect(question call, peers []string, noted map[string]bool, timeout time.Duration) error {
	ctx, cancel := context.WithTimeout(t.life, timeout)
	defer cancel()
	t.caller.send(askLedger, question, peers)
	for len(noted) < t.needed-1 {
		answer, err := t.caller.next(ctx)
		if err != nil {
			return err
		}
		if answer.Sent == question.Sent { // otherwise it is about an earlier batch
			noted[answer.From] = true
			t.prefer(answer.From)
		}
	}
	return nil
}
