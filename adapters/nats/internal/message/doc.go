// Package message defines the NATS messages that Grove publishes: their subjects, headers and bodies.
//
// A [Format] turns a change, a node of a snapshot or a marker (gap, progress, skipped, end of a snapshot) into a [Message].
// It leaves out data that subscribers may not read (see [Visibility]) and truncates data that NATS would reject. Each
// message carries its [Position] in the change log, and a [Signer] signs that position with an HMAC.
//
// With [Format.Details], the message of a change also names the writer and has the node's previous data, or says why not.
//
// The package sends nothing and knows no connection. It touches files only to load a signer's key. Package publisher builds
// and signs messages with it, and packages kv, service and cluster use its header names, positions and visibility.
package message
