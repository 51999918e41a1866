// Package nats implements the command grove nats. Its subcommand tail prints the changes that Grove publishes, and status
// prints the state of the publishers. The command consumer lists and removes consumers.
//
// Both connect to a NATS server, not to Grove. The subcommand asyncapi connects to nothing, and prints a description of the
// messages. The package publishes no changes: adapters/nats does that. cmd/grove calls [Commands].
package nats
