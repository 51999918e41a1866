package failover

import (
	"cmp"
	"encoding/json"
	"maps"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/nats-io/nats-server/v2/server"
	"github.com/nats-io/nats.go"
)

const (
	pullPrefix = "$JS.API.CONSUMER.MSG.NEXT."

	// A pull request is remembered for one or two generations.
	generationAge  = time.Minute
	generationSize = 1 << 15
	maxShared      = 1 << 12 // with a server that has come

	jsDefaultBatch = 100 // the max_messages of nats.js
)

// The statuses with which a pull request ends.
const (
	// statusExpired makes all three libraries pull again. After the 409 that a new leader sends, nats.js waits for 30 seconds.
	statusExpired = "408 Request Timeout"
	// statusDiscarded corrects only the count of nats.js. The other libraries take it for a heartbeat.
	statusDiscarded = "100 Discarded"
)

// pull is what a client has asked for with one reply subject.
type pull struct {
	messages, bytes int       // the most that it has asked for at once
	at              time.Time // of its last request
}

// generation has the pull requests of each consumer, by their reply subjects.
type generation map[consumerName]map[string]pull

// pulls remembers the latest pull requests of all clients of the NATS cluster.
type pulls struct {
	server   *server.Server
	answerer answerer

	newer, older generation
	size         int       // of newer
	began        time.Time // when newer was empty
}

// note remembers a request.
func (p *pulls) note(msg *nats.Msg, now time.Time) {
	request := server.JSApiConsumerGetNextRequest{Batch: 1}
	_ = json.Unmarshal(msg.Data, &request) // it may also be empty, or a number
	c := nameAfter(pullPrefix, msg.Subject)
	first := p.newer[c] == nil && p.older[c] == nil
	p.keep(c, msg.Reply, pull{request.Batch, request.MaxBytes, now}, now)
	if first && request.MaxBytes == 0 && request.Heartbeat > 0 && !request.NoWait {
		p.correctCount(c, msg.Reply, request.Batch)
	}
}

// keep adds a request to what is known of its reply subject.
func (p *pulls) keep(c consumerName, reply string, request pull, now time.Time) {
	if p.newer == nil || p.size >= generationSize || now.Sub(p.began) >= generationAge {
		p.older, p.newer, p.size, p.began = p.newer, generation{}, 0, now
	}
	if p.newer[c] == nil {
		p.newer[c] = map[string]pull{}
	}
	before, known := p.newer[c][reply]
	if !known {
		before = p.older[c][reply]
		p.size++
	}
	p.newer[c][reply] = pull{max(before.messages, request.messages), max(before.bytes, request.bytes), request.at}
}

// sharedPull is a pull request that one member tells another of.
type sharedPull struct {
	Stream, Consumer, Reply string
	Messages, Bytes         int
	Age                     time.Duration
}

// share returns the latest requests for a server that has just come. It may lead a consumer before the clients pull again.
func (p *pulls) share(now time.Time) []byte {
	var all []sharedPull
	for _, g := range []generation{p.older, p.newer} {
		for c, requests := range g {
			for reply, r := range requests {
				if age := now.Sub(r.at); age < generationAge {
					all = append(all, sharedPull{c.stream, c.name, reply, r.messages, r.bytes, age})
				}
			}
		}
	}
	slices.SortFunc(all, func(a, b sharedPull) int { return cmp.Compare(a.Age, b.Age) })
	text, _ := json.Marshal(all[:min(len(all), maxShared)]) // it has only text and numbers
	return text
}

// noteShared remembers the requests that another member has shared, unless this one has heard them too.
func (p *pulls) noteShared(text []byte, now time.Time) {
	var all []sharedPull
	_ = json.Unmarshal(text, &all) // it stays empty
	for _, r := range all {
		c := consumerName{r.Stream, r.Consumer}
		if p.newer[c][r.Reply].at.IsZero() && p.older[c][r.Reply].at.IsZero() {
			p.keep(c, r.Reply, pull{r.Messages, r.Bytes, now.Add(-r.Age)}, now)
		}
	}
}

// correctCount helps an ordered consumer of nats.js that has replaced NAME_1 by NAME_2. It still counts on the messages
// that it had requested from the old one. So it asks the new one for too few, and then waits for 30 seconds.
func (p *pulls) correctCount(c consumerName, reply string, batch int) {
	cut := strings.LastIndexByte(c.name, '_') + 1
	serial := c.name[cut:]
	if cut == 0 || serial == "1" || !strings.HasSuffix(reply, "."+serial) && !strings.HasPrefix(reply, "_R_.") || !leads(p.server, c) {
		return
	}
	usual := 0
	for _, earlier := range p.of(predecessor(c, cut)) {
		usual = max(usual, earlier.messages)
	}
	if usual == 0 {
		usual = jsDefaultBatch
	}
	if batch < usual {
		p.answerer.status(reply, statusDiscarded, usual-batch, 0)
	}
}

// predecessor returns the consumer whose name ends in the number before that of c. The number begins at the index cut.
func predecessor(c consumerName, cut int) consumerName {
	serial, _ := strconv.Atoi(c.name[cut:]) // no consumer ends in -1
	return consumerName{c.stream, c.name[:cut] + strconv.Itoa(serial-1)}
}

// of returns the requests to a consumer, by their reply subjects.
func (p *pulls) of(c consumerName) map[string]pull {
	all := map[string]pull{}
	maps.Copy(all, p.older[c])
	maps.Copy(all, p.newer[c])
	return all
}

// end ends the requests to a consumer whose clients have not pulled since a moment. With spareLast it leaves out the client
// that pulled last, and reports whether there is one.
func (p *pulls) end(c consumerName, since time.Time, spareLast bool) (spared bool) {
	all, last := p.of(c), ""
	for reply, request := range all {
		if spareLast && request.at.After(all[last].at) {
			last = reply
		}
	}
	for reply, request := range all {
		switch {
		case request.at.After(since):
		case reply == last:
			spared = true
		default:
			p.answerer.status(reply, statusExpired, request.messages, request.bytes)
			delete(p.older[c], reply)
			delete(p.newer[c], reply)
		}
	}
	return spared
}
