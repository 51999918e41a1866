// Package subscribers tests real members of a cluster with programs that subscribe to their changes through NATS. It has
// only tests.
//
// Each program runs a plain and an ordered subscriber of its NATS client, and a subscription of Grove's library. The program
// for nats.go adds a durable consumer of JetStream for each deliver policy. A program's arguments are the servers, the
// seconds of ack_wait for those consumers, and "grove" or "nats-server", which has no subscriptions. It ends on SIGTERM.
// It prints a line "NAME ready" when a subscriber has begun, "NAME 7" when it has got the creation of /events/7, "NAME gap"
// at a gap, and "NAME lost" when it has lost its connection.
//
// The program for nats.go is the test itself. The script .ci/subscribers adds those for nats.js and nats-py, a program for
// Java that has only the subscription, and the long stories.
//
// With -rounds, the same programs also run against three nats-servers, and the test prints the pauses of both.
package subscribers
