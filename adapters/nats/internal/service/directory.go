package service

import (
	"crypto/rand"
	"errors"
	"sync"
	"time"

	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/micro"
)

// Clients find the service under this name with $SRV.PING, $SRV.INFO and $SRV.STATS.
const (
	serviceName    = "grove"
	serviceVersion = "1.0.0" // the version of the format of requests and replies
)

// directory describes the service in the protocol of package micro. That package cannot serve the endpoints: it counts a
// request when its subscription has handed it over, and it ends the service after a subscription has dropped one.
type directory struct {
	identity micro.ServiceIdentity
	started  time.Time
	status   func() any // returns the data in the statistics of the endpoint status

	mu        sync.Mutex // guards endpoints, and what they point to
	endpoints []*micro.EndpointStats
}

func newDirectory(metadata map[string]string, status func() any) *directory {
	identity := micro.ServiceIdentity{Name: serviceName, ID: rand.Text(), Version: serviceVersion, Metadata: metadata}
	return &directory{identity: identity, started: time.Now().UTC(), status: status}
}

// add lists an endpoint, and returns the function that counts its requests. A failure is nil for one that has succeeded.
func (d *directory) add(name, subject string) (count func(took time.Duration, failure error)) {
	e := &micro.EndpointStats{Name: name, Subject: subject, QueueGroup: micro.DefaultQueueGroup}
	d.mu.Lock()
	defer d.mu.Unlock()
	d.endpoints = append(d.endpoints, e)
	return func(took time.Duration, failure error) {
		d.mu.Lock()
		defer d.mu.Unlock()
		e.NumRequests++
		e.ProcessingTime += took
		if e.AverageProcessingTime = e.ProcessingTime / time.Duration(e.NumRequests); failure != nil {
			e.NumErrors, e.LastError = e.NumErrors+1, failure.Error()
		}
	}
}

// handlers returns the handler for each subject on which clients look for the service.
func (d *directory) handlers() (handlers map[string]nats.MsgHandler, err error) {
	handlers = map[string]nats.MsgHandler{}
	for verb, answer := range map[micro.Verb]func() any{micro.PingVerb: d.ping, micro.InfoVerb: d.info, micro.StatsVerb: d.stats} {
		for _, whom := range [][2]string{{}, {serviceName}, {serviceName, d.identity.ID}} {
			subject, failed := micro.ControlSubject(verb, whom[0], whom[1])
			handlers[subject], err = func(m *nats.Msg) { _ = m.Respond(mustMarshal(answer())) }, errors.Join(err, failed)
		}
	}
	return handlers, err
}

func (d *directory) ping() any {
	return micro.Ping{ServiceIdentity: d.identity, Type: micro.PingResponseType}
}

func (d *directory) info() any {
	info := micro.Info{ServiceIdentity: d.identity, Type: micro.InfoResponseType, Description: "changes of the Grove tree on NATS"}
	d.mu.Lock()
	defer d.mu.Unlock()
	for _, e := range d.endpoints {
		info.Endpoints = append(info.Endpoints, micro.EndpointInfo{Name: e.Name, Subject: e.Subject, QueueGroup: e.QueueGroup})
	}
	return info
}

func (d *directory) stats() any {
	stats, status := micro.Stats{ServiceIdentity: d.identity, Type: micro.StatsResponseType, Started: d.started}, mustMarshal(d.status())
	d.mu.Lock()
	defer d.mu.Unlock()
	for _, e := range d.endpoints {
		counts := *e
		if counts.Data = []byte("null"); e.Name == "status" {
			counts.Data = status
		}
		stats.Endpoints = append(stats.Endpoints, &counts)
	}
	return stats
}
