package failover

import (
	"encoding/json"
	"log/slog"
	"slices"
	"time"

	"github.com/nats-io/nats-server/v2/server"
	"github.com/nats-io/nats.go"

	"github.com/grove-coordination/grove/adapters/nats/internal/embedded"
)

// The steps of a handover end early when they are done. Together they must fit into the 10 seconds in which a plugin stops.
const (
	moveTimeout      = 3 * time.Second
	successorTimeout = 2500 * time.Millisecond // nats-server tries another successor after 1 to 2 seconds
	removalTimeout   = 5 * time.Second
	lastWordsTime    = 100 * time.Millisecond // in which the routes pass on the clients' acknowledgements, and that they have gone
	pollInterval     = 10 * time.Millisecond
)

const handOverClient = "grove-handover" // the name of the connection

// HandOver passes all that a server leads to the other servers of its NATS cluster, and waits until they have taken it. The
// server then has no clients, and the caller must stop it. Its clients find all leaders in place when they reconnect.
func HandOver(s *embedded.Server, log *slog.Logger) { handOver(s, log, moveTimeout, successorTimeout) }

func handOver(s *embedded.Server, log *slog.Logger, forMoves, forSuccessors time.Duration) {
	if !hasSuccessors(s) {
		return
	}
	// This connection ends with the server. A lame duck without clients would shut down without the precautions of Stop.
	conn, err := s.ConnectAsPublisher(nats.NoReconnect(), nats.Name(handOverClient))
	if err != nil {
		return // the server has stopped already
	}
	began := time.Now()
	stepDownStreams(s.NATS) // first, because nothing is published until a stream has its next leader
	moved := moveConsumers(s, connectionsOf(s, conn), forMoves)
	// A lame duck gives up all its leads, takes no new ones, and gets no new consumers. It would close its clients much later.
	go s.NATS.LameDuckShutdown() // ends when the server stops
	followed := await(s, forSuccessors, func() bool { return followsOthers(s) })
	s.DisconnectClients()
	<-time.After(lastWordsTime)
	log.Debug("the embedded NATS server has handed over", "consumers", moved, "leaders", followed, "took", time.Since(began))
}

// leftPrefix starts the subject of the system account to which a server subscribes when it may be removed.
const leftPrefix = "grove.left."

// HasLeft reports whether the server with a peer id has handed over in [Leave].
func HasLeft(s *embedded.Server, peer string) bool {
	return s.NATS.SystemAccount().SubscriptionInterest(leftPrefix + peer)
}

// Leave hands over, sends the clients to the other servers, and waits until these have removed this one. They may need its
// votes for that.
func Leave(s *embedded.Server, peer string, log *slog.Logger) {
	system, err := s.ConnectAsSystem() // not possible after the handover
	if HandOver(s, log); err == nil {  // otherwise the others remove it a little later
		defer system.Close()
		_, _ = system.SubscribeSync(leftPrefix + peer)
	}
	s.DisconnectClients() // also if no other server could take over
	tick := time.NewTicker(alertInterval)
	defer tick.Stop()
	for end := time.Now().Add(removalTimeout); s.NATS.NumRemotes() > 0 && time.Now().Before(end); {
		<-tick.C
	}
}

// hasSuccessors reports whether enough other servers are connected to elect one of them.
func hasSuccessors(s *embedded.Server) bool {
	meta, ok := s.Meta()
	return ok && meta.Size > 1 && s.NATS.NumRemotes()+1 >= meta.QuorumNeeded
}

// stepDownStreams gives up the lead of each stream. After a failure, the lame duck tries again.
func stepDownStreams(s *server.Server) {
	all, err := s.Jsz(&server.JSzOptions{Accounts: true, Streams: true})
	if err != nil {
		return
	}
	for _, account := range all.AccountDetails {
		for _, stream := range account.Streams {
			_ = s.JetStreamStepdownStream(account.Id, stream.Name)
		}
	}
}

// moveConsumers moves the consumers that only this server has to other servers, with their places. That takes a
// second or two, so the ordered ones stay: it is quicker to create them again.
func moveConsumers(s *embedded.Server, conns connections, timeout time.Duration) (done bool) {
	request, err := json.Marshal(server.JSApiConsumerEvacuatePeerRequest{Peer: s.NATS.Name()})
	if err != nil {
		return false
	}
	var moving []consumerName
	for c, info := range localConsumers(s.NATS) {
		if hasOnlyCopy(s.NATS, c, info) && !isOrdered(info.Config) &&
			conns[c.streamID].PublishRequest(c.subject(server.JSApiConsumerEvacuatePeerT), conns[0].NewInbox(), request) == nil {
			moving = append(moving, c)
		}
	}
	return len(moving) == 0 || await(s, timeout, func() bool {
		local := localConsumers(s.NATS)
		return !slices.ContainsFunc(moving, func(c consumerName) bool { return local[c] != nil })
	})
}

// followsOthers reports whether another server leads each group of a server.
func followsOthers(s *embedded.Server) bool {
	for _, account := range append(s.AccountsWithStreams(), server.DEFAULT_SYSTEM_ACCOUNT) {
		for _, group := range s.RaftGroups(account) {
			if !group.Observer || group.Size > 1 && (group.Leader == "" || group.Leader == group.ID) {
				return false
			}
		}
	}
	return true
}

// await reports whether done has come true. It gives up after timeout, or when too many other servers have stopped.
func await(s *embedded.Server, timeout time.Duration, done func() bool) bool {
	tick := time.NewTicker(pollInterval)
	defer tick.Stop()
	for end := time.Now().Add(timeout); !done(); <-tick.C {
		if time.Now().After(end) || !hasSuccessors(s) {
			return false
		}
	}
	return true
}
