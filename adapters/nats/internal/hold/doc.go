// Package hold keeps the JetStream requests of clients waiting while the embedded server cannot answer them: until the
// stream is filled, or during an election. Package embedded diverts the requests, and a [Holder] decides about each.
//
// # The stand-in
//
// Filling can take longer than clients wait. So a request that has waited a while goes to the stand-in: a second
// nats-server without a listener, which has an empty stream in memory. It checks and completes the settings of consumers as
// the real server would, and sends the heartbeats of pull requests and push consumers. It delivers no message. Its answers
// are corrected from a survey of the change log, so that they describe the filled stream.
//
// [Holder.Release] moves each consumer to the real stream, with the settings that its client has sent, and passes on the
// open pull requests with the rest of their time.
//
// # Goroutines
//
// One goroutine takes the requests of the attached server, and ends at its detachment. The survey has one, and the stand-in
// has one for each answer that it corrects. Release and Close end these.
package hold
