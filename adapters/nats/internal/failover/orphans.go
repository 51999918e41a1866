package failover

import (
	"bytes"
	"cmp"
	"encoding/json"
	"slices"
	"strings"
	"time"

	"github.com/nats-io/nats-server/v2/server"
	"github.com/nats-io/nats.go"
)

// An ordered consumer lives in the memory of one server. When that server is gone, no server answers for the consumer, and
// nats.js waits until the server returns. A client that learns that its consumer does not exist makes a new one.
//
// NATS can also give a new consumer to a server that it has not yet missed. nats.go then repeats its request under the same
// name, which leads to the same server each time. So such a consumer is deleted too.

const (
	// reportSubject starts the subject on which a server lists the consumers that only it has. Its id follows. Clients may
	// not use it.
	reportSubject = "_GROVE_INBOX.failover.ordered."

	orphanTimeout = 5 * time.Minute // for which a consumer waits until the NATS cluster has a leader
	deleteRetry   = time.Second
	createTime    = 3 * time.Second // after which a consumer that no server has reported counts as lost

	maxRequested  = 4096
	maxCreateSize = 8 << 10
)

// orphan is a consumer to delete.
type orphan struct{ due, until time.Time }

// hostedConsumer is an entry of a report.
type hostedConsumer struct {
	server.CreateConsumerRequest
	StreamID int64 `json:"home,omitempty"`
}

func (h *hostedConsumer) name() consumerName {
	return consumerName{h.StreamID, h.Stream, h.Config.Name}
}

// orphans deletes the consumers that have gone with their server, if their clients know their places.
type orphans struct {
	server *server.Server
	conns  connections
	inbox  string // starts the subjects of the answers; the stream and the name follow

	reported  []byte                      // what this server has last told the others
	hosted    map[string][]hostedConsumer // by the id of another server
	waiting   map[consumerName]*orphan
	stranded  map[consumerName]bool      // the consumers whose place only an absent server knows
	requested map[consumerName]time.Time // when clients have asked for consumers that no server has reported yet
}

func newOrphans(s *server.Server, conn *nats.Conn, inbox string) orphans {
	return orphans{
		server: s, conns: connections{0: conn}, inbox: inbox, hosted: map[string][]hostedConsumer{},
		waiting: map[consumerName]*orphan{}, stranded: map[consumerName]bool{}, requested: map[consumerName]time.Time{},
	}
}

// report tells the others which consumers would go with this server, if that has changed or must be said again. It sends
// only the settings that needsNoPlace reads.
func (o *orphans) report(local map[consumerName]*server.ConsumerInfo, again bool) {
	own := []hostedConsumer{}
	for c, info := range local {
		if !hasOnlyCopy(o.server, c, info) {
			continue
		}
		config := server.ConsumerConfig{Name: c.name, Durable: info.Config.Durable, AckPolicy: info.Config.AckPolicy, Replicas: info.Config.Replicas}
		own = append(own, hostedConsumer{server.CreateConsumerRequest{Stream: c.stream, Config: config}, c.streamID})
	}
	slices.SortFunc(own, func(a, b hostedConsumer) int {
		return cmp.Or(cmp.Compare(a.StreamID, b.StreamID), cmp.Compare(a.Config.Name, b.Config.Name))
	})
	text, err := json.Marshal(own)
	if err != nil || bytes.Equal(text, o.reported) && !again {
		return
	}
	if o.conns[0].Publish(reportSubject+o.server.ID(), text) == nil {
		o.reported = text
	}
}

// noteReport keeps the report of another server. A consumer in it is no orphan, also if its server was gone for a moment.
func (o *orphans) noteReport(peer string, text []byte) {
	var hosted []hostedConsumer
	if json.Unmarshal(text, &hosted) != nil {
		return
	}
	o.hosted[peer] = hosted
	for _, request := range hosted {
		o.forget(request.name())
	}
}

// lose makes orphans of the consumers of a server that is gone, unless they have moved. It returns the names of those that
// must stay, because only that server knows their place.
func (o *orphans) lose(peer string, local map[consumerName]*server.ConsumerInfo, now time.Time) (stranded []string) {
	lost := o.hosted[peer]
	delete(o.hosted, peer)
	moved := o.elsewhere()
	for _, request := range lost {
		switch c := request.name(); {
		case moved[c] || local[c] != nil:
		case needsNoPlace(&request.Config):
			o.waiting[c] = &orphan{due: now, until: now.Add(orphanTimeout)}
		default:
			stranded, o.stranded[c] = append(stranded, c.name), true
		}
	}
	return stranded
}

// elsewhere returns the consumers that the other servers have reported.
func (o *orphans) elsewhere() map[consumerName]bool {
	all := map[consumerName]bool{}
	for _, hosted := range o.hosted {
		for _, request := range hosted {
			all[request.name()] = true
		}
	}
	return all
}

// noteRequest takes a client's request to create a consumer.
func (o *orphans) noteRequest(streamID int64, body []byte, now time.Time) {
	var request server.CreateConsumerRequest
	if len(o.requested) >= maxRequested || len(body) > maxCreateSize || json.Unmarshal(body, &request) != nil || !isOrdered(&request.Config) {
		return
	}
	c := consumerName{streamID, request.Stream, request.Config.Name}
	if _, known := o.requested[c]; !known && isToken(c.stream) && isToken(c.name) {
		o.requested[c] = now
	}
}

// isToken reports whether a name can be one part of a subject.
func isToken(name string) bool { return name != "" && !strings.ContainsAny(name, ".*> \t\r\n") }

// checkRequests makes orphans of the requested consumers that have not appeared, if a server is absent.
func (o *orphans) checkRequests(local map[consumerName]*server.ConsumerInfo, absence bool, now time.Time) {
	var elsewhere map[consumerName]bool
	for c, at := range o.requested {
		if now.Sub(at) < createTime {
			continue
		}
		delete(o.requested, c)
		if !absence || local[c] != nil || o.stranded[c] {
			continue
		}
		if elsewhere == nil {
			elsewhere = o.elsewhere()
		}
		if !elsewhere[c] {
			o.waiting[c] = &orphan{due: now, until: now.Add(failoverTime)}
		}
	}
}

// forget leaves a consumer alone, because it is deleted or exists again.
func (o *orphans) forget(c consumerName) {
	delete(o.waiting, c)
	delete(o.requested, c)
	delete(o.stranded, c)
}

// remove deletes the orphans, if this server leads the NATS cluster. A new leader can lose the request, and no server
// confirms it. So remove repeats it until an answer says that the consumer does not exist.
func (o *orphans) remove(local map[consumerName]*server.ConsumerInfo, now time.Time) {
	leader := o.server.JetStreamIsLeader()
	for c, lost := range o.waiting {
		switch {
		case now.After(lost.until), local[c] != nil:
			o.forget(c)
		case leader && !now.Before(lost.due):
			lost.due = now.Add(deleteRetry)
			_ = o.conns[c.streamID].PublishRequest(c.subject(server.JSApiConsumerDeleteT), o.inbox+c.subject("%s.%s"), nil) // fails only when the server stops, or the stream account has ended
		}
	}
}

// noteAnswer takes the answer to a request of remove.
func (o *orphans) noteAnswer(streamID int64, msg *nats.Msg) {
	var answer server.JSApiConsumerDeleteResponse
	if json.Unmarshal(msg.Data, &answer) != nil {
		return
	}
	if answer.Success || answer.Error != nil && server.IsNatsErr(answer.Error, server.JSConsumerNotFoundErr, server.JSStreamNotFoundErr) {
		o.forget(nameAfter(streamID, o.inbox, msg.Subject))
	}
}
