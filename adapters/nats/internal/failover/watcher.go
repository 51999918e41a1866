package failover

import (
	"context"
	"log/slog"
	"maps"
	"strings"
	"time"

	"github.com/nats-io/nats-server/v2/server"
	"github.com/nats-io/nats.go"

	"github.com/grove-coordination/grove/adapters/nats/internal/embedded"
)

const (
	calmInterval  = time.Second           // between two looks at the server
	alertInterval = 50 * time.Millisecond // the same, while something is to be done

	greetingTime = 5 * time.Second  // in which a server that has come begins to listen
	failoverTime = 20 * time.Second // after a server has gone; enough for two elections
	absentTime   = 5 * time.Minute  // after which nats-server has missed that server by itself

	queueSize = 1 << 13 // of the messages that wait for the watcher; more are dropped
)

const (
	createPrefix  = "$JS.API.CONSUMER.CREATE."
	createdPrefix = server.JSAdvisoryConsumerCreatedPre + "."
)

// watcher is the state of Watch.
type watcher struct {
	server         *embedded.Server
	heard          chan *nats.Msg
	streamAccounts map[*nats.Subscription]int64 // the subscriptions in stream accounts
	log            *slog.Logger
	orphans        orphans

	present map[string]string    // the names of the servers to which this one has a route, by the ids of their runs
	absent  map[string]time.Time // since when it has had none to the others, by their names

	alertUntil time.Time
	lostAt     time.Time // when the last server has gone
	greetUntil time.Time // until when it repeats its report for a server that has come
}

// Watch deletes the ordered consumers of the servers that leave a NATS cluster, until ctx ends. The channel routeClosed
// makes it look at the routes at once.
func Watch(ctx context.Context, s *embedded.Server, routeClosed <-chan struct{}, log *slog.Logger) error {
	conn, err := s.ConnectAsPublisher(nats.NoEcho(), nats.MaxReconnects(-1), nats.ErrorHandler(func(_ *nats.Conn, _ *nats.Subscription, err error) {
		log.Debug("ordered consumers may pause longer after a failure", "error", err)
	}))
	if err != nil {
		return err
	}
	defer conn.Close()
	w := &watcher{server: s, log: log, orphans: newOrphans(s.NATS, conn, conn.NewInbox()+"."), absent: map[string]time.Time{}}
	w.heard, w.streamAccounts = make(chan *nats.Msg, queueSize), map[*nats.Subscription]int64{}
	defer func() {
		for sub := range w.streamAccounts {
			_ = sub.Unsubscribe() // fails only if the connection is closed
		}
	}()
	for _, subject := range append(w.subjects(), reportSubject+"*") {
		if _, err := conn.ChanSubscribe(subject, w.heard); err != nil {
			return err
		}
	}
	w.run(ctx, routeClosed)
	return nil
}

// subjects returns those to which the watcher listens in each account.
func (w *watcher) subjects() []string {
	return []string{createPrefix + "*.>", createdPrefix + "*.*", w.orphans.inbox + "*.*"}
}

// followAccounts listens in the new stream accounts, and forgets the closed ones.
func (w *watcher) followAccounts() {
	known := w.orphans.conns
	w.orphans.conns = connectionsOf(w.server, known[0])
	maps.DeleteFunc(w.streamAccounts, func(sub *nats.Subscription, _ int64) bool { return !sub.IsValid() })
	for streamID, conn := range w.orphans.conns {
		if known[streamID] == conn {
			continue
		}
		for _, subject := range w.subjects() {
			if sub, err := conn.ChanSubscribe(subject, w.heard); err == nil { // otherwise the stream account is closed
				w.streamAccounts[sub] = streamID
			}
		}
	}
}

func (w *watcher) run(ctx context.Context, routeClosed <-chan struct{}) {
	next := time.NewTimer(0)
	defer next.Stop()
	for alert := false; ; {
		select {
		case msg := <-w.heard:
			w.hear(msg, time.Now())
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
	return now.Before(w.alertUntil) || len(w.orphans.waiting) > 0 && now.Sub(w.lostAt) < failoverTime
}

// hear handles the report of another member, a request for a consumer, its advisory, or an answer.
func (w *watcher) hear(msg *nats.Msg, now time.Time) {
	switch streamID := w.streamAccounts[msg.Sub]; {
	case !msg.Sub.IsValid(): // its stream account is closed
	case strings.HasPrefix(msg.Subject, reportSubject):
		w.orphans.noteReport(strings.TrimPrefix(msg.Subject, reportSubject), msg.Data)
	case strings.HasPrefix(msg.Subject, createPrefix):
		w.orphans.noteRequest(streamID, msg.Data, now)
	case strings.HasPrefix(msg.Subject, createdPrefix):
		w.orphans.forget(nameAfter(streamID, createdPrefix, msg.Subject))
		w.alertUntil = now.Add(alertInterval) // for the report
	default:
		w.orphans.noteAnswer(streamID, msg)
	}
}

// look compares the routes and the consumers with what they were, and takes the steps that are due.
func (w *watcher) look(now time.Time) {
	routes, err := w.server.NATS.Routez(nil)
	if err != nil {
		return
	}
	w.followAccounts()
	before, local := w.present, localConsumers(w.server.NATS)
	w.present = map[string]string{}
	for _, route := range routes.Routes {
		w.present[route.RemoteID] = route.RemoteName
		if _, known := before[route.RemoteID]; !known {
			w.greetUntil = now.Add(greetingTime)
		}
	}
	for id, name := range before {
		if _, stays := w.present[id]; !stays {
			w.lose(id, name, local, now)
		}
	}
	for _, name := range w.present {
		delete(w.absent, name)
	}
	maps.DeleteFunc(w.absent, func(_ string, since time.Time) bool { return now.Sub(since) > absentTime })
	w.orphans.checkRequests(local, len(w.absent) > 0, now)
	w.orphans.remove(local, now)
	w.orphans.report(local, now.Before(w.greetUntil))
}

// lose takes note of a server that has gone.
func (w *watcher) lose(id, name string, local map[consumerName]*server.ConsumerInfo, now time.Time) {
	w.log.Debug("the route to a NATS server has closed", "server", name)
	w.lostAt, w.absent[name] = now, now
	for _, consumer := range w.orphans.lose(id, local, now) {
		w.log.Warn("a NATS consumer with one replica waits for a member that is gone, and loses its place if you remove that: "+
			"start the member, or create the consumer again after the last message that its program has handled",
			"consumer", consumer, "member", name)
	}
}
