// Package consumers finds the consumers that get nothing, or not all that they have asked for, for "grove nats status".
//
// An [Inspector] looks at the consumers of some streams when a client asks, and lists their lag for the console. [Names]
// remembers which account has declared each durable consumer of the shared stream, because NATS lets another one replace
// it without a trace.
//
// Package nats answers the clients without an account, and package views the others. Names has two goroutines, which end
// with [Names.Run].
package consumers
