// Package consumers tells operators and owners how subscriptions and JetStream consumers are doing, and lets an owner change
// them.
//
// A [Manager] lists, removes or moves those of a [Viewer], for the console and "grove nats consumer". It asks the Grove
// server for the subscriptions, so it needs no JetStream. An [Inspector] looks at the JetStream consumers when a client
// asks, and finds those that get nothing for "grove nats status". A [Monitor] checks subscriptions and consumers at
// intervals, and counts those that need attention, such as after a loss of changes, in metrics, which "grove doctor" reads
// too. [Names] remembers which account has declared each durable consumer of the shared stream, because NATS lets another
// one replace it without a trace. A [Quota] keeps one account from taking all consumers of that stream. At a limit,
// [IdleStreams] removes an unused stream, and the monitor unused consumers.
//
// [Durables] saves the settings of durable consumers in the tree, and declares them again when their stream is replaced.
// With [Names], it says which consumers an account keeps on the shared stream beside its own stream (kept.go).
//
// Package nats answers the clients without an account, and package views the others. The goroutines end with [Names.Run],
// [Monitor.Run] and [Monitor.RunSubscriptions].
package consumers
