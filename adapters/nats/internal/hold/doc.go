// Package hold keeps the JetStream requests of clients waiting while the embedded server cannot answer them: until the stream
// is filled, or during an election.
package hold
