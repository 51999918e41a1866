package failover

import (
	"context"
	"errors"
	"log/slog"
	"strings"
	"time"

	"github.com/nats-io/nats-server/v2/server"
	"github.com/nats-io/nats.go"

	"github.com/grove-coordination/grove/adapters/nats/internal/embedded"
)

const (
	calmInterval  = time.Second            // between two looks at the server
	alertInterval = 50 * time.Millisecond  // the same, while something is to be done
	patience      = 250 * time.Millisecond // in which clients and servers do by themselves what they can

	greetingTime = 5 * time.Second  // in which a server that has come begins to listen
	failoverTime = 20 * time.Second // after a server has gone; enough for two elections

	// The messages that were delivered within this time before a server went may be lost.
	stopDoubt = time.Second
	killDoubt = 10 * time.Second // the route to a machine that is gone closes only after its pings

	queueSize = 1 << 13 // of the messages that wait for the watcher; more are dropped
)

const (
	createdPrefix = server.JSAdvisoryConsumerCreatedPre + "."
	deletedPrefix = server.JSAdvisoryConsumerDeletedPre + "."
	electedPrefix = server.JSAdvisoryConsumerLeaderElectedPre + "."
	resetPrefix   = "$JS.API.CONSUMER.RESET."
)

// watcher is the state of Watch.
type watcher struct {
	server     *server.Server
	conn       *nats.Conn
	log        *slog.Logger
	neighbours neighbours
	pulls      pulls
	deliveries deliveries
	ordered    ordered
	missing    missing

	acks       chan *nats.Msg
	hearsAcks  *nats.Subscription   // nil outside a failover
	until      time.Time            // the end of the failover
	doubtSince time.Time            // what was delivered since then may be lost
	leaving    map[string]time.Time // when each server has last said that it stops, by its id
	alertUntil time.Time

	greeted, greetUntil time.Time // when it has last told the others all that it knows, and until when it repeats that
}

// Watch repairs what the consumers of a NATS cluster lose when a server goes, until ctx ends. The channel routeClosed makes
// it look at the routes at once.
func Watch(ctx context.Context, s *embedded.Server, routeClosed <-chan struct{}, log *slog.Logger) error {
	conn, err := s.ConnectAsPublisher(nats.NoEcho(), nats.MaxReconnects(-1), nats.ErrorHandler(func(_ *nats.Conn, _ *nats.Subscription, err error) {
		log.Debug("consumers may pause longer after a failure", "error", err)
	}))
	system, systemErr := s.ConnectAsSystem()
	piped, pipe, pipeErr := s.ConnectPipe()
	defer conn.Close() // Close accepts a nil connection
	defer system.Close()
	defer piped.Close()
	if err := errors.Join(err, systemErr, pipeErr); err != nil {
		return err
	}
	w := &watcher{server: s.Server, conn: conn, log: log, acks: make(chan *nats.Msg, queueSize), leaving: map[string]time.Time{}}
	w.neighbours = neighbours{server: s.Server, system: system, absent: map[string]neighbour{}}
	w.pulls = pulls{server: s.Server, answerer: answerer{pipe}}
	w.deliveries = deliveries{server: s.Server, conn: conn, pulls: &w.pulls, inbox: conn.NewInbox() + ".", recoveries: map[consumerName]*recovery{}}
	w.ordered = ordered{
		server: s.Server, conn: conn, pulls: &w.pulls, inbox: conn.NewInbox() + ".",
		hosted: map[string][]server.CreateConsumerRequest{}, orphans: map[consumerName]*orphan{},
	}
	w.missing = missing{conn: conn, answerer: answerer{pipe}, inbox: conn.NewInbox() + "."}
	heard := make(chan *nats.Msg, queueSize) // one channel keeps the order of requests and elections
	for _, subject := range []string{
		pullPrefix + "*.*", createPrefix + "*.>", createdPrefix + "*.*", deletedPrefix + "*.*", electedPrefix + "*.*",
		leavingSubject + "*", orderedSubject + "*", pullsSubject + "*", w.ordered.inbox + ">", w.missing.inbox + ">",
		w.deliveries.inbox + ">", resetPrefix + "*.*",
	} {
		if _, err := conn.ChanSubscribe(subject, heard); err != nil {
			return err
		}
	}
	w.run(ctx, heard, routeClosed)
	return nil
}

func (w *watcher) run(ctx context.Context, heard <-chan *nats.Msg, routeClosed <-chan struct{}) {
	next := time.NewTimer(0)
	defer next.Stop()
	for alert := false; ; {
		select {
		case msg := <-heard:
			w.hear(msg, time.Now())
		case ack := <-w.acks:
			w.deliveries.keepAck(ack)
		case <-routeClosed:
			w.alertUntil = time.Now().Add(calmInterval) // nats-server may not have noticed yet
			w.look(time.Now())
		case <-next.C:
			w.look(time.Now())
			alert = false
			next.Reset(calmInterval)
		case <-ctx.Done():
			return
		}
		if !alert && w.isAlert(time.Now()) {
			alert = true
			next.Reset(alertInterval)
		}
	}
}

// isAlert reports whether the next look is due soon.
func (w *watcher) isAlert(now time.Time) bool {
	return now.Before(w.alertUntil) || len(w.deliveries.recoveries) > 0 || w.hearsAcks != nil && len(w.ordered.orphans) > 0
}

// hear handles a request of a client, an advisory or a message of another member.
func (w *watcher) hear(msg *nats.Msg, now time.Time) {
	switch is := func(prefix string) bool { return strings.HasPrefix(msg.Subject, prefix) }; {
	case is(pullPrefix):
		w.notePull(msg, now)
	case is(w.missing.inbox):
		w.missing.noteAnswer(msg)
	case is(w.deliveries.inbox):
		w.noteListening(msg, now)
	case is(deletedPrefix):
		w.noteRewound(nameAfter(deletedPrefix, msg.Subject))
	case is(resetPrefix):
		w.noteRewound(nameAfter(resetPrefix, msg.Subject))
	case is(createPrefix):
		w.ordered.noteCreate(msg, now)
	case is(createdPrefix):
		w.ordered.noteCreated(nameAfter(createdPrefix, msg.Subject))
		w.alertUntil = now.Add(alertInterval) // for the report
	case is(electedPrefix):
		w.noteElected(nameAfter(electedPrefix, msg.Subject), now)
	case is(orderedSubject):
		w.ordered.noteReport(strings.TrimPrefix(msg.Subject, orderedSubject), msg.Data)
	case is(pullsSubject):
		w.pulls.noteShared(msg.Data, now)
	case is(leavingSubject):
		w.leaving[strings.TrimPrefix(msg.Subject, leavingSubject)] = now
		w.beginFailover(stopDoubt, now)
		_ = msg.Respond(nil) // the sender goes on without it after a while
	default:
		w.ordered.noteAnswer(msg, now)
	}
}

// notePull remembers a pull request. The leader of the NATS cluster also looks for a consumer of which it has no copy.
func (w *watcher) notePull(msg *nats.Msg, now time.Time) {
	if !mayAnswer(msg.Reply) {
		return
	}
	w.pulls.note(msg, now)
	if c := nameAfter(pullPrefix, msg.Subject); w.deliveries.marks[c] == nil && w.ordered.orphans[c] == nil && w.server.JetStreamIsLeader() {
		w.missing.ask(c, msg.Reply)
	}
}

// noteElected begins the recovery of a consumer if its new leader is this server.
func (w *watcher) noteElected(c consumerName, now time.Time) {
	if leads(w.server, c) {
		w.deliveries.elect(c, now)
	}
}

// noteListening handles the answer to a probe, with which a new leader shows that it hears acknowledgements.
func (w *watcher) noteListening(answer *nats.Msg, now time.Time) {
	if answer.Header.Get("Status") == statusNobody {
		return
	}
	w.takeAcks()
	w.deliveries.repeatAcks(nameAfter(w.deliveries.inbox, answer.Subject), now)
}

// noteRewound forgets a consumer that was deleted or reset. Its acknowledgements must not count for later deliveries.
func (w *watcher) noteRewound(c consumerName) {
	w.takeAcks()
	w.deliveries.dropAcks(c)
	delete(w.deliveries.marks, c)
}

// takeAcks keeps the acknowledgements that have arrived.
func (w *watcher) takeAcks() {
	for len(w.acks) > 0 {
		w.deliveries.keepAck(<-w.acks)
	}
}

// beginFailover begins or prolongs the time in which acknowledgements are kept and lost requests are repeated.
func (w *watcher) beginFailover(doubt time.Duration, now time.Time) {
	electing := now.Before(w.until.Add(-failoverTime / 2)) // the recoveries of the last one may still begin
	if since := now.Add(-doubt); !electing || since.Before(w.doubtSince) {
		w.doubtSince = since
	}
	w.until = now.Add(failoverTime)
	if w.hearsAcks == nil {
		w.deliveries.forgetAcks()
		w.hearsAcks, _ = w.conn.ChanSubscribe(ackPrefix+">", w.acks) // fails only when the server stops
	}
}

// look compares the routes and the consumers with what they were, and takes the steps that are due.
func (w *watcher) look(now time.Time) {
	gone, come := w.neighbours.look(now)
	justMarked := w.neighbours.mark(now)
	local := localConsumers(w.server)
	for _, other := range gone {
		w.lose(other, local, now)
	}
	if w.hearsAcks != nil && now.After(w.until) {
		_ = w.hearsAcks.Unsubscribe() // fails only when the server stops
		w.hearsAcks, w.doubtSince = nil, time.Time{}
		w.deliveries.forgetAcks()
	}
	w.deliveries.recover(local, w.doubtSince, now)
	w.deliveries.sample(local, now)
	if !justMarked {
		w.ordered.replace(local, w.hearsAcks != nil, now)
	}
	if come {
		w.greetUntil = now.Add(greetingTime)
	}
	greet := now.Before(w.greetUntil) && now.Sub(w.greeted) >= calmInterval/2
	if w.ordered.report(local, greet); greet {
		w.greeted = now
		_ = w.conn.Publish(pullsSubject+w.server.ID(), w.pulls.share(now)) // fails only when the server stops
	}
}

// lose begins the failover for a server that has gone.
func (w *watcher) lose(other neighbour, local map[consumerName]*server.ConsumerInfo, now time.Time) {
	w.log.Debug("the route to a NATS server has closed", "server", other.name)
	doubt := min(killDoubt, now.Sub(other.since)) // the first route to a server often closes at once
	if since := now.Sub(w.leaving[other.id]); since < failoverTime {
		doubt = since + stopDoubt
	}
	delete(w.leaving, other.id)
	w.beginFailover(doubt, now)
	for _, name := range w.ordered.lose(other.id, local, now) {
		w.log.Warn("a NATS consumer with one replica waits for a member that is gone, and loses its place if you remove that: "+
			"start the member, or create the consumer again after the last message that its program has handled",
			"consumer", name, "member", other.name)
	}
	for c := range local {
		if leads(w.server, c) { // its messages may have gone through that server
			w.deliveries.begin(c, now)
		}
	}
}
