package failover

import (
	"fmt"
	"strings"

	"github.com/nats-io/nats-server/v2/server"
)

// consumerName identifies a consumer.
type consumerName struct{ stream, name string }

// nameAfter returns the consumer that the two tokens after prefix name.
func nameAfter(prefix, subject string) consumerName {
	stream, name, _ := strings.Cut(strings.TrimPrefix(subject, prefix), ".")
	return consumerName{stream, name}
}

// subject fills the stream and the name into a template of package server.
func (c consumerName) subject(template string) string { return fmt.Sprintf(template, c.stream, c.name) }

// localConsumers returns the consumers of which a server has a copy.
func localConsumers(s *server.Server) map[consumerName]*server.ConsumerInfo {
	consumers := map[consumerName]*server.ConsumerInfo{}
	all, err := s.Jsz(&server.JSzOptions{Account: server.DEFAULT_GLOBAL_ACCOUNT, Accounts: true, Streams: true, Consumer: true, Config: true})
	if err != nil {
		return consumers // JetStream is off
	}
	for _, account := range all.AccountDetails {
		for _, stream := range account.Streams {
			for _, info := range stream.Consumer {
				if info.Config != nil {
					consumers[consumerName{info.Stream, info.Name}] = info
				}
			}
		}
	}
	return consumers
}

// leads reports whether a server is the leader of a consumer.
func leads(s *server.Server, c consumerName) bool {
	return s.JetStreamIsConsumerLeader(server.DEFAULT_GLOBAL_ACCOUNT, c.stream, c.name)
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
