package failover

import (
	"bytes"
	"fmt"
	"math"
	"slices"
	"strings"
	"time"

	"github.com/nats-io/nats-server/v2/server"
	"github.com/nats-io/nats.go"
)

const (
	ackPrefix = "$JS.ACK."

	maxAcks        = 1 << 17 // that are kept during a failover
	maxAcksOfOne   = 1 << 12 // of one consumer; beyond it the older half goes
	maxRedelivered = 20_000  // sequence numbers of one consumer

	stillTime   = 750 * time.Millisecond // without an acknowledgement, before a message counts as lost
	longAckWait = 30 * time.Second       // a longer ack_wait says that a message may take long, so it is not delivered early
)

// mark is the last sequence number of the stream that a consumer had delivered at some time.
type mark struct {
	at        time.Time
	delivered uint64
}

// recovery is what remains to do for a consumer that this server leads.
type recovery struct {
	began    time.Time
	elected  time.Time // the requests up to this time are lost; zero if none is left
	starting bool      // the new leader may not hear acknowledgements yet
	measured bool      // from and to are set
	from, to uint64    // the messages after from, up to to, may be lost
	floor    uint64    // all messages up to it are acknowledged
	moved    time.Time // when floor last changed
}

// deliveries gets the consumers that this server leads going again.
type deliveries struct {
	server *server.Server
	conn   *nats.Conn
	pulls  *pulls
	inbox  string // starts the subjects of the answers to probes; the stream and the consumer follow

	marks      map[consumerName][]mark // of the local consumers, the oldest first
	acks       map[consumerName][]*nats.Msg
	ackCount   int
	recoveries map[consumerName]*recovery
}

// sample notes how far the local consumers have delivered.
func (d *deliveries) sample(local map[consumerName]*server.ConsumerInfo, now time.Time) {
	before := d.marks
	d.marks = map[consumerName][]mark{}
	for c, info := range local {
		marks := before[c]
		for len(marks) > 1 && now.Sub(marks[1].at) > killDoubt+failoverTime {
			marks = marks[1:]
		}
		if len(marks) == 0 {
			marks = append(marks, mark{now, info.AckFloor.Stream})
		} else if marks[len(marks)-1].delivered != info.Delivered.Stream {
			marks = append(marks, mark{now, info.Delivered.Stream})
		}
		d.marks[c] = marks
	}
}

// keepAck keeps an acknowledgement, which may not have reached a leader.
func (d *deliveries) keepAck(msg *nats.Msg) {
	const longTokens = 11 // of the form that begins with a domain and an account
	subject := strings.TrimPrefix(msg.Subject, ackPrefix)
	if strings.Count(msg.Subject, ".")+1 >= longTokens {
		subject = strings.SplitN(subject, ".", 3)[2]
	}
	c := nameAfter("", subject)
	final := len(msg.Data) == 0 || bytes.Equal(msg.Data, server.AckAck) || bytes.Equal(msg.Data, server.AckTerm)
	if !final || d.marks[c] == nil || d.ackCount >= maxAcks {
		return
	}
	if len(d.acks[c]) == maxAcksOfOne {
		d.acks[c], d.ackCount = slices.Delete(d.acks[c], 0, maxAcksOfOne/2), d.ackCount-maxAcksOfOne/2
	}
	d.acks[c], d.ackCount = append(d.acks[c], msg), d.ackCount+1
}

// forgetAcks drops the kept acknowledgements.
func (d *deliveries) forgetAcks() { d.acks, d.ackCount = map[consumerName][]*nats.Msg{}, 0 }

// dropAcks drops the kept acknowledgements of one consumer.
func (d *deliveries) dropAcks(c consumerName) {
	d.ackCount -= len(d.acks[c])
	delete(d.acks, c)
}

// elect begins the recovery of a consumer whose leader this server has just become. Nats-server announces a leader before
// that subscribes to the acknowledgements, so the recovery waits for the answer to a probe.
func (d *deliveries) elect(c consumerName, now time.Time) {
	r := d.begin(c, now)
	r.elected, r.starting = now, true
	d.probe(c)
}

// probe asks a consumer for more time for a message that does not exist. That changes nothing, but the consumer confirms it.
func (d *deliveries) probe(c consumerName) {
	_ = d.conn.PublishRequest(ackSubject(c, math.MaxInt64, 1), d.inbox+c.subject("%s.%s"), server.AckProgress) // fails only when the server stops
}

// repeatAcks sends the kept acknowledgements to a new leader that has answered a probe.
func (d *deliveries) repeatAcks(c consumerName, now time.Time) {
	r := d.recoveries[c]
	if r == nil || !r.starting {
		return
	}
	r.starting, r.moved = false, now
	for _, ack := range d.acks[c] {
		_ = d.conn.PublishMsg(ack) // fails only when the server stops
	}
	d.dropAcks(c)
}

// begin begins or prolongs the recovery of a consumer.
func (d *deliveries) begin(c consumerName, now time.Time) *recovery {
	if d.recoveries[c] == nil {
		d.recoveries[c] = &recovery{}
	}
	r := d.recoveries[c]
	r.began, r.moved, r.measured = now, now, false
	return r
}

// doubtful returns the range of the messages that a consumer has delivered since a moment. It is empty if the moment is
// zero, or if the consumer's settings say when and how often a message comes again.
func (d *deliveries) doubtful(c consumerName, info *server.ConsumerInfo, since time.Time) (from, to uint64) {
	marks, config := d.marks[c], info.Config
	if since.IsZero() || len(marks) == 0 || info.NumAckPending == 0 ||
		config.AckWait > longAckWait || config.MaxDeliver > 0 || len(config.BackOff) > 0 {
		return 0, 0
	}
	from = marks[0].delivered
	for _, m := range marks {
		if m.at.Before(since) {
			from = m.delivered
		}
	}
	return from, info.Delivered.Stream
}

// recover takes the next step of each recovery. It leaves a client alone while that acknowledges messages: it is only slow,
// and more messages than it has asked for would overflow its buffer.
func (d *deliveries) recover(local map[consumerName]*server.ConsumerInfo, doubtSince, now time.Time) {
	for c, r := range d.recoveries {
		info := local[c]
		if info == nil || now.Sub(r.began) > longAckWait || !leads(d.server, c) {
			delete(d.recoveries, c)
			continue
		}
		hearsAcks := info.Config.AckPolicy == server.AckExplicit || info.Config.AckPolicy == server.AckAll
		if r.starting = r.starting && hearsAcks; r.starting {
			d.probe(c)
			continue
		}
		if !r.measured {
			r.from, r.to = d.doubtful(c, info, doubtSince)
			r.measured = true
		}
		if info.AckFloor.Stream != r.floor {
			r.floor, r.moved = info.AckFloor.Stream, now
		}
		still := now.Sub(r.moved) >= stillTime
		if !r.elected.IsZero() && now.Sub(r.elected) >= patience && !d.pulls.end(c, r.elected, !still && info.NumAckPending > 0) {
			r.elected = time.Time{}
		}
		if still && r.floor < r.to {
			d.redeliver(info, max(r.from, r.floor), r.to)
			r.to = 0
		}
		if r.elected.IsZero() && r.floor >= r.to {
			delete(d.recoveries, c)
		}
	}
}

// redeliver has the messages after from, up to to, delivered again. JetStream passes over those that are acknowledged.
func (d *deliveries) redeliver(info *server.ConsumerInfo, from, to uint64) {
	for sequence := max(from, to-min(to, maxRedelivered)) + 1; sequence <= to; sequence++ {
		subject := ackSubject(consumerName{info.Stream, info.Name}, sequence, info.Delivered.Consumer)
		_ = d.conn.Publish(subject, server.AckNak) // fails only when the server stops
	}
}

// ackSubject returns the subject for the acknowledgement of a message, by its numbers in the stream and in the consumer.
func ackSubject(c consumerName, inStream, inConsumer uint64) string {
	return fmt.Sprintf("%s%s.%s.1.%d.%d.0.0", ackPrefix, c.stream, c.name, inStream, inConsumer)
}
