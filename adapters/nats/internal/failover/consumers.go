package failover

import (
	"fmt"
	"strings"

	"github.com/nats-io/nats-server/v2/server"
	"github.com/nats-io/nats.go"

	"github.com/grove-coordination/grove/adapters/nats/internal/embedded"
)

// consumerName identifies a consumer.
type consumerName struct {
	streamID     int64 // 0 for the shared account
	stream, name string
}

// account returns the name of the consumer's NATS account.
func (c consumerName) account() string {
	if c.streamID == 0 {
		return server.DEFAULT_GLOBAL_ACCOUNT
	}
	return embedded.StreamAccountName(c.streamID)
}

// connections has a connection with the publisher's rights to each stream account, and under 0 to the shared account.
type connections map[int64]*nats.Conn

func connectionsOf(s *embedded.Server, shared *nats.Conn) connections {
	all := connections{0: shared}
	for _, account := range s.StreamAccounts().All() {
		all[account.ID] = account.JetStream.Conn()
	}
	return all
}

// nameAfter returns the consumer that the two tokens after prefix name.
func nameAfter(streamID int64, prefix, subject string) consumerName {
	stream, name, _ := strings.Cut(strings.TrimPrefix(subject, prefix), ".")
	return consumerName{streamID, stream, name}
}

// subject fills the stream and the name into a template of package server.
func (c consumerName) subject(template string) string { return fmt.Sprintf(template, c.stream, c.name) }

// localConsumers returns the consumers of which a server has a copy.
func localConsumers(s *server.Server) map[consumerName]*server.ConsumerInfo {
	consumers := map[consumerName]*server.ConsumerInfo{}
	all, err := s.Jsz(&server.JSzOptions{Accounts: true, Streams: true, Consumer: true, Config: true})
	if err != nil {
		return consumers // JetStream is off
	}
	for _, account := range all.AccountDetails {
		streamID, _ := embedded.StreamID(account.Id)
		for _, stream := range account.Streams {
			for _, info := range stream.Consumer {
				if info.Config != nil {
					consumers[consumerName{streamID, info.Stream, info.Name}] = info
				}
			}
		}
	}
	return consumers
}

// leads reports whether a server is the leader of a consumer.
func leads(s *server.Server, c consumerName) bool {
	return s.JetStreamIsConsumerLeader(c.account(), c.stream, c.name)
}

// hasOnlyCopy reports whether no other server has a local consumer.
func hasOnlyCopy(s *server.Server, c consumerName, info *server.ConsumerInfo) bool {
	return info.Cluster != nil && len(info.Cluster.Replicas) == 0 && leads(s, c)
}

// needsNoPlace reports whether a consumer is on one server and keeps nothing that its client does not know.
func needsNoPlace(c *server.ConsumerConfig) bool {
	return c.Durable == "" && c.AckPolicy == server.AckNone && c.Replicas <= 1
}

// isOrdered reports whether a consumer has the settings that the libraries give an ordered one.
func isOrdered(c *server.ConsumerConfig) bool { return needsNoPlace(c) && c.MemoryStorage }
