package failover

import (
	"fmt"
	"io"
	"strings"

	"github.com/nats-io/nats-server/v2/server"
)

// Subjects on which the members talk to each other. Clients may not use them. The last token is the sender's id.
const (
	leavingSubject = "_GROVE_INBOX.failover.leaving."
	orderedSubject = "_GROVE_INBOX.failover.ordered."
	pullsSubject   = "_GROVE_INBOX.failover.pulls."
)

// consumerName identifies a consumer.
type consumerName struct{ stream, name string }

// nameAfter returns the consumer that the two tokens after prefix name.
func nameAfter(prefix, subject string) consumerName {
	stream, rest, _ := strings.Cut(strings.TrimPrefix(subject, prefix), ".")
	name, _, _ := strings.Cut(rest, ".")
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

// answerer answers clients in the place of JetStream. It writes the protocol itself, because nats.go cannot send a status.
type answerer struct{ pipe io.Writer }

// mayAnswer reports whether a reply subject is one of a client. An answer must not become a request to the server.
func mayAnswer(reply string) bool {
	const longest = 256 // bounds the memory for the requests that are remembered
	return reply != "" && reply[0] != '$' && len(reply) <= longest
}

// status tells a client that its pull request has ended, and for how many messages and bytes it still asked.
func (a answerer) status(reply, status string, messages, bytes int) {
	header := fmt.Sprintf("NATS/1.0 %s\r\n%s: %d\r\n%s: %d\r\n\r\n",
		status, server.JSPullRequestPendingMsgs, messages, server.JSPullRequestPendingBytes, bytes)
	_, _ = fmt.Fprintf(a.pipe, "HPUB %s %d %[2]d\r\n%s\r\n", reply, len(header), header) // fails only when the server stops
}
