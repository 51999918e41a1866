package embedded

import (
	"crypto/rand"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/nats-io/nats-server/v2/server"

	"github.com/grove-coordination/grove/adapters/nats/internal/wire"
)

const (
	apiPrefix = server.JSApiPrefix + "."

	// heldPrefix starts the subjects of diverted requests. A token of the server follows, because subscriptions reach all
	// members. nats-server allows no reply subject below $JS, so no answer can pose as a request.
	heldPrefix = "$JS.HELD."

	maxHeldBytes    = 16 << 20 // of all diverted requests that are not done
	requestOverhead = 1 << 10  // counts for each of them, besides its bytes

	passedID = "passed" // of the subscriptions that hear when nobody takes a request that was passed on
)

// divertible lists the JetStream requests that clients may send. Nothing else is diverted, or taken from the diversion.
var divertible = []string{
	"INFO", "STREAM.NAMES", "STREAM.LIST", "STREAM.INFO.>", "STREAM.MSG.GET.>", "DIRECT.GET.>",
	"CONSUMER.CREATE.>", "CONSUMER.DURABLE.>", "CONSUMER.NAMES.>", "CONSUMER.LIST.>", "CONSUMER.INFO.>", "CONSUMER.DELETE.>",
	"CONSUMER.MSG.>", "CONSUMER.PAUSE.>", "CONSUMER.UNPIN.>", "CONSUMER.RESET.>",
}

// Diversion keeps the JetStream requests of clients from JetStream while it is on, and offers them as [Request] values.
//
// It maps their subjects to others, in the global account and in each login account, and subscribes to those. A second
// mapping leads from secret subjects back to JetStream. The requests of ConnectAsPublisher take that way at once.
type Diversion struct {
	server     *Server
	held, pass string         // the prefixes that replace apiPrefix
	requests   chan *Request  // has room for all that maxHeldBytes allows
	bytes      atomic.Int64   // of the requests that are not done
	on         atomic.Bool    // changes under mu
	ready      chan struct{}  // is closed when clients may log in
	watching   sync.WaitGroup // one goroutine for each connection, which ends with it

	mu       sync.Mutex // guards the fields below
	accounts []*server.Account
	conns    map[*server.Account]*wire.Conn // opened when they are first needed
}

func newDiversion(s *Server) *Diversion {
	return &Diversion{
		server: s, held: heldPrefix + rand.Text()[:10] + ".", pass: "$JS.PASS" + rand.Text() + ".",
		requests: make(chan *Request, maxHeldBytes/requestOverhead), ready: make(chan struct{}),
		conns: map[*server.Account]*wire.Conn{},
	}
}

// Diversion returns the server's diversion.
func (s *Server) Diversion() *Diversion { return s.diversion }

// start turns the diversion on or off for the first clients, and lets them log in.
func (d *Diversion) start(on bool) error {
	if err := errors.Join(d.add(d.server.NATS.GlobalAccount()), d.Set(on)); err != nil {
		return err
	}
	close(d.ready)
	return nil
}

// awaitStart reports whether start has succeeded, and waits for it unless the server stops.
func (d *Diversion) awaitStart() bool {
	select {
	case <-d.ready:
		return true
	case <-d.server.life.Done():
		return false
	}
}

// add includes an account whose clients reach JetStream.
func (d *Diversion) add(account *server.Account) error {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.accounts = append(d.accounts, account)
	return d.mapAccount(account)
}

// mapFirst gives some requests in an added account without clients another prefix, whether the diversion is on or off. NATS
// applies the first mapping that matches, so the mappings of the diversion move behind the new ones.
func (d *Diversion) mapFirst(account *server.Account, requests []string, to string) (err error) {
	d.mu.Lock()
	defer d.mu.Unlock()
	for _, request := range divertible {
		account.RemoveMapping(apiPrefix + request)
	}
	account.RemoveMapping(d.server.domain.prefix() + ">")
	for _, prefix := range d.server.domain.apiPrefixes() {
		for _, request := range requests {
			err = errors.Join(err, account.AddMapping(prefix+request, to+request))
		}
	}
	return errors.Join(err, d.mapAccount(account))
}

// mapAccount gives an account the mappings for the present state. The caller holds mu.
func (d *Diversion) mapAccount(account *server.Account) error {
	if d.on.Load() {
		return d.divert(account)
	}
	return d.server.domain.mapTo(account, apiPrefix)
}

// IsOn reports whether requests are diverted.
func (d *Diversion) IsOn() bool { return d.on.Load() }

// Set turns the diversion on or off. A request that was on its way may still be offered after it is off. The requests that
// were passed on before reach JetStream before any that is not diverted.
func (d *Diversion) Set(on bool) (err error) {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.on.Store(on)
	for _, account := range d.accounts {
		if on {
			err = errors.Join(err, d.divert(account))
		} else if conn := d.conns[account]; conn != nil {
			_ = conn.Flush() // a closed connection has nothing to send
			for _, request := range divertible {
				account.RemoveMapping(apiPrefix + request)
			}
			err = errors.Join(err, d.server.domain.mapTo(account, apiPrefix))
		}
	}
	return err
}

// divert subscribes to the diverted requests of an account, and then maps them. The caller holds mu.
func (d *Diversion) divert(account *server.Account) (err error) {
	if d.conns[account] == nil {
		conn, err := wire.Dial(d.server.NATS, account.Name, d.server.keys.publisher, func(conn *wire.Conn, id string, m wire.Msg) {
			d.take(account, conn, id, m)
		})
		if err != nil {
			return fmt.Errorf("divert JetStream requests: %w", err)
		}
		for _, request := range divertible {
			err = errors.Join(err, conn.Subscribe(request, d.held+request, ""))
		}
		if err = errors.Join(err, conn.Flush(), d.mapWayBack(account)); err != nil {
			conn.Close()
			return fmt.Errorf("divert JetStream requests: %w", err)
		}
		d.conns[account] = conn
		d.watching.Go(func() { d.replace(account, conn) })
	}
	for _, request := range divertible {
		err = errors.Join(err, account.AddMapping(apiPrefix+request, d.held+request))
	}
	return errors.Join(err, d.server.domain.mapTo(account, d.held))
}

// replace waits until the server closes the connection of an account, as it may in a flood, and opens another.
func (d *Diversion) replace(account *server.Account, conn *wire.Conn) {
	conn.Wait()
	d.mu.Lock()
	defer d.mu.Unlock()
	if delete(d.conns, account); d.on.Load() && d.server.life.Err() == nil {
		d.server.log.log.Warn("the JetStream requests that waited are lost, because NATS has closed their connection")
		if d.divert(account) != nil {
			d.server.outdate() // no request would reach JetStream until a restart
		}
	}
}

// mapWayBack leads the secret subjects of an account to JetStream. nats-server maps a subject only once in each account.
func (d *Diversion) mapWayBack(account *server.Account) error {
	return account.AddMapping(d.pass+">", apiPrefix+">")
}

// take handles a message on the connection of an account.
func (d *Diversion) take(account *server.Account, conn *wire.Conn, id string, m wire.Msg) {
	if id == passedID {
		if m.Status() == "503" {
			_ = conn.Publish(m) // it has fitted before
		}
		return
	}
	name, ok := strings.CutPrefix(m.Subject, d.held)
	if !ok || m.Status() != "" || m.Reply != "" && !isClientSubject(m.Reply) {
		return // it is no request: a push consumer delivers here, or no client can hear the answer
	}
	r := &Request{
		Name: name, Reply: m.Reply, Header: m.Header, Data: m.Data, Arrived: time.Now(), diversion: d, account: account, conn: conn,
	}
	if strings.HasPrefix(m.Reply, publisherInbox+".") {
		r.Pass()
		return
	}
	size := int64(len(name) + len(m.Reply) + len(m.Header) + len(m.Data) + requestOverhead)
	if r.size.Store(size); d.bytes.Add(size) > maxHeldBytes {
		r.Refuse("too many JetStream requests wait")
		return
	}
	d.requests <- r
}

// isClientSubject reports whether a message with the publisher's rights may go to a subject that a client has chosen. On
// one of the server's own, it would be a request.
func isClientSubject(subject string) bool {
	return server.IsValidLiteralSubject(subject) && subject[0] != '$'
}

// Requests returns the channel of the diverted requests, in the order of their arrival.
func (d *Diversion) Requests() <-chan *Request { return d.requests }

// Publish sends a message to a client of the global account, if the diversion has ever been on.
func (d *Diversion) Publish(m wire.Msg) {
	d.mu.Lock()
	defer d.mu.Unlock()
	if conn := d.conns[d.server.NATS.GlobalAccount()]; conn != nil && isClientSubject(m.Subject) {
		_ = conn.Publish(m) // nobody can hear a subject that is too long
	}
}

// close ends the goroutines of the connections.
func (d *Diversion) close() {
	d.mu.Lock()
	for _, conn := range d.conns {
		conn.Close()
	}
	d.mu.Unlock()
	d.watching.Wait()
}

// withHeldTwins adds to a list of permissions a twin of each pattern that matches JetStream requests, because nats-server
// checks a subject after its mapping. The twins cover the diversions of all members.
//
// A diverted subject has one more token. So a pattern that only counts tokens, such as $JS.*.*.*, also matches the diverted
// requests that are one token shorter.
func withHeldTwins(patterns []string) []string {
	all := slices.Clone(patterns) // nil stays nil, which allows everything
	for _, pattern := range patterns {
		rest, matches := pattern, true
		for _, want := range []string{"$JS", "API"} {
			if rest != ">" {
				var token string
				token, rest, _ = strings.Cut(rest, ".")
				matches = matches && (token == want || token == "*")
			}
		}
		if matches && rest != "" {
			all = append(all, heldPrefix+"*."+rest)
		}
	}
	return all
}
