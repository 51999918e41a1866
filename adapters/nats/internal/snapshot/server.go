package snapshot

import (
	"cmp"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"sync"
	"time"

	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/micro"

	"github.com/grove-coordination/grove/adapters/nats/internal/message"
	"github.com/grove-coordination/grove/adapters/nats/internal/queue"
	"github.com/grove-coordination/grove/adapters/nats/internal/replies"
	"github.com/grove-coordination/grove/adapters/nats/internal/service"
	"github.com/grove-coordination/grove/sdk"
)

const (
	// maxOpen limits the snapshots that wait for a request for their next page. The core allows eight, so the publisher
	// and the bucket always get a snapshot.
	maxOpen = 3

	idleTimeout  = 10 * time.Second // between two pages
	pageTimeout  = 5 * time.Second  // to read a page from the core
	maxWaiting   = 1 << 20          // bytes of the requests of all clients
	maxRequest   = 64 << 10         // bytes
	replyReserve = 64               // bytes for the key and the token of the next page
)

// Config describes the snapshots that clients may ask for.
type Config struct {
	Subject    string // of the requests
	Prefix     string // of the messages' subjects
	Host       sdk.Host
	Root       string                 // of the smallest subtree that has all published nodes
	Includes   func(path string) bool // reports whether a node is published
	Visibility message.Visibility
	OneLogin   bool // the clients have one login, and may keep only one snapshot open, so that other logins get theirs

	Outages *sdk.OutageSignal // says when other members must get the requests; may be nil
	Memory  replies.Memory    // for the pages

	// StreamEnd returns the last sequence number of the stream named Stream, and the zxid there. It is nil without JetStream.
	StreamEnd func(ctx context.Context) (sequence uint64, zxid int64, err error)
	Stream    string
}

// server answers the requests. Only the goroutine of run uses its readers.
type server struct {
	Config
	conn    *nats.Conn
	pages   string             // the start of the subjects of this server's next pages
	readers map[string]*reader // by the subject of the next page

	streamFailed time.Time // when StreamEnd has last timed out
}

// Start answers requests on a connection, also after it has reconnected, until stop is called.
func Start(ctx context.Context, conn *nats.Conn, c Config) (stop func(), err error) {
	s := &server{Config: c, conn: conn, pages: c.Subject + "." + rand.Text() + ".", readers: map[string]*reader{}}
	ctx, cancel := context.WithCancel(ctx)
	waiting, requests := queue.New(maxWaiting, 1), make(chan *nats.Msg)
	receive := func(request *nats.Msg) {
		switch {
		case !service.MayAnswer(request, s.Prefix):
		case len(request.Data) > maxRequest:
			s.refuse(request, sdk.CodeBadArguments, fmt.Errorf("the request has more than %d bytes", maxRequest))
		default:
			waiting.Add(queue.Request{Msg: request, Refuse: func() { s.refuse(request, sdk.CodeSystemError, queue.ErrFull) }, Serve: func() {
				select {
				case requests <- request:
				case <-ctx.Done():
				}
			}})
		}
	}
	var running sync.WaitGroup
	running.Go(func() { s.run(ctx, requests) })
	leave, err := queue.Subscribe(conn, c.Outages, c.Subject, micro.DefaultQueueGroup, receive)
	nextPages, nextErr := conn.Subscribe(s.pages+"*", receive)
	stop = func() {
		leave()
		_ = nextPages.Unsubscribe() // fails only for nil, and on a closed connection
		cancel()
		waiting.Close()
		running.Wait()
	}
	if err = cmp.Or(err, nextErr); err != nil {
		stop()
		return nil, fmt.Errorf("subscribe to %s: %w", c.Subject, err)
	}
	return stop, nil
}

// run answers one request at a time until ctx ends.
func (s *server) run(ctx context.Context, requests <-chan *nats.Msg) {
	tick := time.NewTicker(time.Second)
	defer tick.Stop()
	for {
		select {
		case request := <-requests:
			if request.Subject == s.Subject {
				s.begin(ctx, request)
			} else {
				s.resume(ctx, request)
			}
		case now := <-tick.C:
			s.expire(now)
		case <-ctx.Done():
			s.expire(time.Now().Add(2 * idleTimeout))
			return
		}
	}
}

// expire closes the snapshots whose clients have not asked for the next page in time.
func (s *server) expire(now time.Time) {
	for subject, r := range s.readers {
		if now.After(r.expires) {
			_ = r.source.Close() // the client has gone
			delete(s.readers, subject)
		}
	}
}

// begin takes a snapshot and sends its first page.
func (s *server) begin(ctx context.Context, request *nats.Msg) {
	path, err := parseRequest(request.Data)
	if err != nil {
		s.refuse(request, sdk.CodeBadArguments, err)
		return
	}
	r, err := s.open(ctx, path)
	if err != nil {
		code, ok := errors.AsType[sdk.Code](err)
		if !ok {
			code = sdk.CodeConnectionLoss
		}
		s.refuse(request, code, err)
		return
	}
	r.client = queue.ClientOf(request)
	s.sendPage(ctx, request, r)
}

// resume sends the next page of a snapshot. Each subject works once, so a client that has lost a reply cannot skip a page.
func (s *server) resume(ctx context.Context, request *nats.Msg) {
	r, ok := s.readers[request.Subject]
	if !ok {
		s.refuse(request, sdk.CodeConnectionLoss,
			fmt.Errorf("this page was already sent, or not requested within %v, or its client had several snapshots open: ask for a new snapshot", idleTimeout))
		return
	}
	delete(s.readers, request.Subject)
	s.sendPage(ctx, request, r)
}

// places returns how many snapshots may be open.
func (c *Config) places() int {
	if c.OneLogin {
		return 1
	}
	return maxOpen
}

// makeRoom reports whether a client may keep a snapshot open. If all places are taken and the client has none, it closes one
// of a client that has several.
func (s *server) makeRoom(client string) bool {
	if len(s.readers) < s.places() {
		return true
	}
	open, spare := map[string]bool{}, ""
	for subject, r := range s.readers {
		if open[r.client] {
			spare = subject
		}
		open[r.client] = true
	}
	if spare == "" || open[client] {
		return false
	}
	_ = s.readers[spare].source.Close() // its client learns of it when it asks for the next page
	delete(s.readers, spare)
	return true
}

// sendPage sends a page, and keeps the snapshot open if it has more. It then pauses for as long as it has worked, so that
// clients cannot take more than half a processor.
func (s *server) sendPage(ctx context.Context, request *nats.Msg, r *reader) {
	started := time.Now()
	reading, cancel := context.WithTimeout(ctx, pageTimeout)
	defer cancel()
	memory := s.Memory.Begin()
	p, err := r.nextPage(reading, memory, int(s.conn.MaxPayload())-len(mustMarshal(r.head))-len(s.pages)-replyReserve)
	switch {
	case err != nil || r.done():
		_ = r.source.Close() // the page is complete, or err says why not
	case !s.makeRoom(r.client):
		_ = r.source.Close()
		err = fmt.Errorf("%d other clients are reading snapshots of several pages, which is the limit: ask again", s.places())
	default:
		p.Next, r.expires = s.pages+rand.Text(), time.Now().Add(idleTimeout)
		s.readers[p.Next] = r
	}
	if err != nil {
		s.refuse(request, sdk.CodeConnectionLoss, err)
	} else {
		_ = request.Respond(mustMarshal(p)) // without a connection, the client's request times out
	}
	memory.Free()
	select {
	case <-time.After(time.Since(started)):
	case <-reading.Done():
	}
}

func (s *server) refuse(request *nats.Msg, code sdk.Code, err error) {
	_ = request.RespondMsg(service.ErrorReply(code, err.Error())) // without a connection, the client's request times out
}
