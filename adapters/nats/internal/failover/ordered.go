package failover

import (
	"bytes"
	"cmp"
	"encoding/json"
	"slices"
	"time"

	"github.com/nats-io/nats-server/v2/server"
	"github.com/nats-io/nats.go"
)

// An ordered consumer lives in the memory of one server. When that server is gone, nobody answers for the consumer, and its
// client waits. The libraries differ in what makes them replace it, but all do so at a message with an unexpected number.
// So the consumer is created again under its name. Its first message then tells the client, who knows where to go on.

const (
	createPrefix = "$JS.API.CONSUMER.CREATE."

	orphanTimeout = 5 * time.Minute // for which a consumer waits until the NATS cluster has a leader
	createRetry   = time.Second
	maxOrphans    = 4096
	maxCreateSize = 8 << 10
)

// orphan is a consumer that its client waits for.
type orphan struct {
	request    []byte // creates it; nil if it is only deleted
	reply      string // of the client that has sent the request; "" if the consumer has existed
	due, until time.Time
}

// ordered replaces the ordered consumers of the servers that are gone.
type ordered struct {
	server *server.Server
	conn   *nats.Conn
	pulls  *pulls
	inbox  string // starts the subjects of the answers; the stream and the name follow

	reported []byte                                    // what this server has last told the others
	hosted   map[string][]server.CreateConsumerRequest // by the other servers
	orphans  map[consumerName]*orphan
}

// needsNoPlace reports whether a consumer is on one server and keeps nothing that its client does not know.
func needsNoPlace(c *server.ConsumerConfig) bool {
	return c.Durable == "" && c.AckPolicy == server.AckNone && c.Replicas <= 1
}

// isOrdered reports whether a consumer has the settings that the libraries give an ordered one.
func isOrdered(c *server.ConsumerConfig) bool { return needsNoPlace(c) && c.MemoryStorage }

// report tells the others which consumers would go with this server, if that has changed or must be said again.
func (o *ordered) report(local map[consumerName]*server.ConsumerInfo, again bool) {
	if again {
		o.reported = nil
	}
	own := []server.CreateConsumerRequest{}
	for c, info := range local {
		if config := *info.Config; hasOnlyCopy(o.server, c, info) {
			if config.Name = c.name; config.DeliverPolicy == server.DeliverNew { // new since its creation
				config.DeliverPolicy, config.OptStartTime = server.DeliverByStartTime, &info.Created
			}
			own = append(own, server.CreateConsumerRequest{Stream: c.stream, Config: config})
		}
	}
	slices.SortFunc(own, func(a, b server.CreateConsumerRequest) int { return cmp.Compare(a.Config.Name, b.Config.Name) })
	if text, err := json.Marshal(own); err == nil && !bytes.Equal(text, o.reported) && o.conn.Publish(orderedSubject+o.server.ID(), text) == nil {
		o.reported = text
	}
}

// noteReport keeps the report of another server.
func (o *ordered) noteReport(peer string, text []byte) {
	var hosted []server.CreateConsumerRequest
	if json.Unmarshal(text, &hosted) == nil {
		o.hosted[peer] = hosted
	}
}

// lose makes orphans of the consumers of a server that is gone, unless they have moved. It returns the names of those that
// cannot be replaced, because only that server knows their place.
func (o *ordered) lose(peer string, local map[consumerName]*server.ConsumerInfo, now time.Time) (stranded []string) {
	lost := o.hosted[peer]
	delete(o.hosted, peer)
	moved := map[consumerName]bool{}
	for _, hosted := range o.hosted {
		for _, request := range hosted {
			moved[consumerName{request.Stream, request.Config.Name}] = true
		}
	}
	for _, request := range lost {
		switch c := (consumerName{request.Stream, request.Config.Name}); {
		case moved[c] || local[c] != nil:
		case !needsNoPlace(&request.Config):
			stranded = append(stranded, c.name)
		default:
			o.orphans[c] = &orphan{due: now, until: now.Add(orphanTimeout)}
			if isOrdered(&request.Config) {
				o.orphans[c].request, _ = json.Marshal(request) // it has come as JSON
			}
		}
	}
	return stranded
}

// noteCreate keeps a client's request for an ordered consumer until that exists. The request is lost if the NATS cluster
// has no leader, or if it gives the consumer to a server that is gone.
func (o *ordered) noteCreate(msg *nats.Msg, now time.Time) {
	var request server.CreateConsumerRequest
	c := nameAfter(createPrefix, msg.Subject)
	if len(o.orphans) < maxOrphans && len(msg.Data) <= maxCreateSize && mayAnswer(msg.Reply) && json.Unmarshal(msg.Data, &request) == nil &&
		isOrdered(&request.Config) && request.Config.Name == c.name {
		o.orphans[c] = &orphan{request: msg.Data, reply: msg.Reply, due: now.Add(patience), until: now.Add(failoverTime)}
	}
}

// noteCreated forgets an orphan that exists now.
func (o *ordered) noteCreated(c consumerName) { delete(o.orphans, c) }

// replace deletes and creates the orphans that are due, if this server leads the NATS cluster. It repeats the requests of
// clients only during a failover.
func (o *ordered) replace(local map[consumerName]*server.ConsumerInfo, failover bool, now time.Time) {
	leader := o.server.JetStreamIsLeader()
	for c, lost := range o.orphans {
		switch {
		case now.After(lost.until), local[c] != nil:
			delete(o.orphans, c)
		case leader && !now.Before(lost.due) && (failover || lost.reply == ""):
			lost.due = now.Add(createRetry)
			// The connection fails only when the server stops.
			_ = o.conn.PublishRequest(c.subject(server.JSApiConsumerDeleteT), o.conn.NewInbox(), nil)
			if lost.request == nil {
				delete(o.orphans, c)
				continue
			}
			reply := o.inbox + c.stream + "." + c.name + "." + cmp.Or(lost.reply, noClient)
			_ = o.conn.PublishRequest(c.subject(createPrefix+"%s.%s"), reply, lost.request)
		}
	}
}

// noClient ends the subject of an answer that no client waits for.
const noClient = "$"

// noteAnswer lets the client of a replaced consumer go on.
func (o *ordered) noteAnswer(msg *nats.Msg, now time.Time) {
	var answer server.JSApiConsumerCreateResponse
	if json.Unmarshal(msg.Data, &answer) != nil || answer.Error != nil {
		return // it is tried again
	}
	c := nameAfter(o.inbox, msg.Subject)
	o.noteCreated(c)
	o.pulls.end(c, now, false)
	if reply := msg.Subject[len(o.inbox+c.stream+"."+c.name+"."):]; reply != noClient {
		_ = o.conn.Publish(reply, msg.Data) // fails only when the server stops
	}
}
