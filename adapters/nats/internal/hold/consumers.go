package hold

import (
	"encoding/json"
	"strings"
	"sync"
	"time"

	"github.com/nats-io/nats-server/v2/server"
	"github.com/nats-io/nats.go/jetstream"

	"github.com/grove-coordination/grove/adapters/nats/internal/backlog"
	"github.com/grove-coordination/grove/adapters/nats/internal/embedded"
)

// place says who has a consumer.
type place int

const (
	unknown  place = iota // the stand-in has no such consumer
	standing              // it exists only in the stand-in
	moving                // the real server has been asked to create it
	moved                 // the real server has created or refused it
)

// consumer is a consumer that the stand-in has accepted. The stand-in's lock guards place, heard and pauseUntil.
type consumer struct {
	request    *embedded.Request            // that has created or last updated it; it counts against the limit of held bytes
	declared   server.CreateConsumerRequest // the body of that request
	noted      time.Time
	place      place
	heard      bool // the stand-in subscribes to its deliver subject
	pauseUntil *time.Time

	measured       sync.Once // sets the fields below
	first, pending uint64
}

// backlog returns the sequence number at which the consumer starts, and how many messages it has to deliver.
func (c *consumer) backlog(index *backlog.Index) (first, pending uint64) {
	c.measured.Do(func() {
		var config jetstream.ConsumerConfig
		text, _ := json.Marshal(c.declared.Config)
		_ = json.Unmarshal(text, &config) // both types describe the same JSON
		c.first, c.pending = index.Start(config), index.Pending(config)
	})
	return c.first, c.pending
}

// consumer returns the consumer with a name, or nil.
func (s *standIn) consumer(name string) *consumer {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.consumers[name]
}

// placeOf returns who has a consumer.
func (s *standIn) placeOf(stream, name string) place {
	s.mu.Lock()
	defer s.mu.Unlock()
	if c := s.consumers[name]; c != nil && stream == s.config.Stream.Name {
		return c.place
	}
	return unknown
}

// note records what a request has done to a consumer, and reports whether it keeps the request. The caller holds mu.
func (s *standIn) note(r *embedded.Request, answer []byte) (kept bool) {
	var response struct {
		Error      *server.ApiError
		Name       string
		Config     server.ConsumerConfig
		PauseUntil time.Time `json:"pause_until"`
	}
	if json.Unmarshal(answer, &response) != nil || response.Error != nil {
		return false
	}
	switch _, name := consumerOf(r); {
	case kindOf(r).creates:
		c := &consumer{request: r, noted: time.Now(), place: standing, pauseUntil: response.Config.PauseUntil}
		_ = json.Unmarshal(r.Data, &c.declared) // the server has read it too
		s.forget(response.Name)
		s.consumers[response.Name] = c
		s.listen(response.Name, c)
		return true
	case strings.HasPrefix(r.Name, "CONSUMER.DELETE."):
		s.forget(name)
	case strings.HasPrefix(r.Name, "CONSUMER.PAUSE.") && s.consumers[name] != nil:
		if s.consumers[name].pauseUntil = nil; !response.PauseUntil.IsZero() {
			s.consumers[name].pauseUntil = &response.PauseUntil
		}
	}
	return false
}

// forget removes the record of a consumer, if there is one. The caller holds mu.
func (s *standIn) forget(name string) {
	if c := s.consumers[name]; c != nil {
		s.conn.Unsubscribe(name)
		c.request.Done()
		delete(s.consumers, name)
	}
}

// isHeard reports whether a client of the real server subscribes to a subject, which may be "".
func (s *standIn) isHeard(subject string) bool {
	real := s.real.Load()
	return subject != "" && real != nil && real.NATS.GlobalAccount().SubscriptionInterest(subject)
}

// listen subscribes to the deliver subject of a push consumer just while a client does, so that it sends heartbeats and
// expires as on the real server. The caller holds mu.
func (s *standIn) listen(name string, c *consumer) {
	config := &c.declared.Config
	switch heard := s.isHeard(config.DeliverSubject); {
	case heard && !c.heard:
		c.heard = s.conn.Subscribe(name, config.DeliverSubject, config.DeliverGroup) == nil
	case !heard && c.heard:
		s.conn.Unsubscribe(name)
		c.heard = false
	}
}

// upkeep follows the subscribers of push consumers, and forgets the consumers that have expired.
func (s *standIn) upkeep() {
	asked, exists := time.Now(), map[string]bool{}
	report, err := s.server.Jsz(&server.JSzOptions{Accounts: true, Streams: true, Consumer: true})
	if err != nil {
		return
	}
	for _, account := range report.AccountDetails {
		for _, stream := range account.Streams {
			for _, info := range stream.Consumer {
				exists[info.Name] = true
			}
		}
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	for name, c := range s.consumers {
		if !exists[name] && c.place == standing && c.noted.Before(asked) {
			s.forget(name)
		} else {
			s.listen(name, c)
		}
	}
}
