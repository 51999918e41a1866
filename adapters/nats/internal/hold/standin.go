package hold

import (
	"context"
	"crypto/rand"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"

	"github.com/nats-io/nats-server/v2/server"
	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"

	"github.com/grove-coordination/grove/adapters/nats/internal/backlog"
	"github.com/grove-coordination/grove/adapters/nats/internal/embedded"
	"github.com/grove-coordination/grove/adapters/nats/internal/jsapi"
	"github.com/grove-coordination/grove/adapters/nats/internal/wire"
)

const (
	standInDir = "stand-in" // in the folder of the real server
	repliesID  = "."        // of the subscription for answers; the others have the names of consumers, which have no dot
)

// standIn answers requests in place of the stream that is being filled.
type standIn struct {
	config     Config
	real       atomic.Pointer[embedded.Server] // nil while none is attached
	server     *server.Server
	conn       *wire.Conn
	inbox      string // the number of a request follows it in its reply subject
	life       context.Context
	end        func()         // ends life
	correcting sync.WaitGroup // the goroutines that correct answers

	mu        sync.Mutex // guards the fields below
	count     uint64
	open      map[uint64]*question // by number
	consumers map[string]*consumer // by name
}

// question is a request that the stand-in has taken and not yet answered.
type question struct {
	*embedded.Request
	index *backlog.Index // may be nil
	heard chan struct{}  // is closed when the stand-in's server has answered; nil for a pull request
}

// startStandIn starts a server with an empty stream in memory.
func startStandIn(c Config, real *embedded.Server) (_ *standIn, err error) {
	dir := filepath.Join(real.Dir(), standInDir)
	defer os.RemoveAll(dir) // nats-server creates it, but stores nothing there
	ns, err := server.NewServer(&server.Options{
		ServerName: real.NATS.Name(), DontListen: true, NoSigs: true, NoLog: true, MaxPayload: embedded.MaxPayload,
		JetStream: true, StoreDir: dir, JetStreamMaxMemory: 1 << 60, JetStreamMaxStore: 1,
	})
	if err != nil {
		return nil, fmt.Errorf("stand-in: %w", err)
	}
	s := &standIn{config: c, server: ns, inbox: rand.Text() + ".", open: map[uint64]*question{}, consumers: map[string]*consumer{}}
	s.life, s.end = context.WithCancel(context.Background())
	s.real.Store(real)
	ns.Start()
	if err = s.createStream(); err == nil {
		s.conn, err = wire.Dial(ns, "", nil, s.hear)
	}
	if err == nil {
		err = s.conn.Subscribe(repliesID, s.inbox+"*", "")
	}
	if err != nil {
		s.stop()
		return nil, fmt.Errorf("stand-in: %w", err)
	}
	c.Log.Info("a stand-in answers JetStream requests until the stream is filled")
	return s, nil
}

func (s *standIn) createStream() error {
	if !s.server.JetStreamEnabled() {
		return errors.New("JetStream does not start")
	}
	conn, err := nats.Connect("", nats.InProcessServer(s.server), nats.Timeout(jsapi.RequestTimeout), quiet)
	if err != nil {
		return err
	}
	defer conn.Close()
	js, err := jetstream.New(conn)
	if err != nil {
		return err
	}
	config := s.config.Stream
	config.Storage, config.Replicas, config.Placement = jetstream.MemoryStorage, 1, nil
	_, err = js.CreateStream(s.life, config)
	return err
}

// stop ends the server and all goroutines.
func (s *standIn) stop() {
	if s.end(); s.conn != nil {
		s.conn.Close()
	}
	s.correcting.Wait()
	s.server.Shutdown()
	s.server.WaitForShutdown()
	for _, c := range s.consumers {
		c.request.Done()
	}
}

// offer takes a request if the stand-in can answer it, and reports whether it did. index may be nil.
func (s *standIn) offer(r *embedded.Request, index *backlog.Index) bool {
	k := kindOf(r)
	if k.need == needsStream || asksOnce(pullOf(r)) {
		return false
	}
	m := wire.Msg{Subject: server.JSApiPrefix + "." + r.Name, Header: r.Header, Data: remainder(r)}
	if k.creates && s.real.Load().NATS.ClusterName() != "" {
		m.Data = withoutReplicas(m.Data)
	}
	q := &question{Request: r, index: index}
	s.mu.Lock()
	defer s.mu.Unlock()
	if !r.IsPull() {
		q.heard = make(chan struct{})
	} else if _, name := consumerOf(r); s.consumers[name] == nil || s.consumers[name].place == moved {
		return false // it has just gone
	}
	s.count++
	m.Reply = s.inbox + strconv.FormatUint(s.count, 10)
	if s.conn.Publish(m) != nil {
		return false
	}
	s.open[s.count] = q
	return true
}

// withoutReplicas returns a request for a consumer that a single server can grant.
func withoutReplicas(data []byte) []byte {
	var request server.CreateConsumerRequest
	if json.Unmarshal(data, &request) != nil || request.Config.Replicas <= 1 {
		return data
	}
	request.Config.Replicas = 0
	data, _ = json.Marshal(request)
	return data
}

// hear handles a message of the stand-in's server.
func (s *standIn) hear(_ *wire.Conn, id string, m wire.Msg) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if id != repliesID { // a heartbeat. Once the real consumer delivers, it would tell the client of lost messages.
		if c, real := s.consumers[id], s.real.Load(); c != nil && c.place == standing && real != nil {
			real.Diversion().Publish(m)
		}
		return
	}
	number, _ := strconv.ParseUint(strings.TrimPrefix(m.Subject, s.inbox), 10, 64)
	switch q := s.open[number]; {
	case q == nil:
	case q.IsPull():
		if _ = q.Answer(m.Header, m.Data); m.Status() != "100" { // only a heartbeat leaves it open
			q.Done()
			delete(s.open, number)
		}
	default:
		kept := s.note(q.Request, m.Data)
		close(q.heard)
		s.correcting.Go(func() { s.answer(number, q, m, kept) })
		if k := kindOf(q.Request); k.creates || k.correct == nil { // it may have changed something, and must not run twice
			delete(s.open, number)
		}
	}
}

// answer corrects the answer to a request and sends it. If that fails, the request stays open, and the real stream answers
// it.
func (s *standIn) answer(number uint64, q *question, m wire.Msg, kept bool) {
	a := &answer{ctx: s.life, standIn: s, request: q.Request, index: q.index, data: m.Data}
	k := kindOf(q.Request)
	if k.correct != nil && m.Status() == "" && k.correct(a) != nil {
		return
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	if passedOn := k.correct != nil && !k.creates && s.open[number] == nil; passedOn || q.Answer(m.Header, a.data) != nil {
		return
	}
	if delete(s.open, number); !kept {
		q.Done()
	}
}

func everything(*embedded.Request) bool { return true }

// takeOpen takes back the open requests that match, and returns them in their order.
func (s *standIn) takeOpen(matches func(*embedded.Request) bool) (taken []*embedded.Request) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, number := range slices.Sorted(maps.Keys(s.open)) {
		if r := s.open[number].Request; matches(r) {
			taken = append(taken, r)
			delete(s.open, number)
		}
	}
	return taken
}
