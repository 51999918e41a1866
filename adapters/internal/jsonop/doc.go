// Package jsonop defines the JSON of a write, which HTTP, NATS and 'grove multi' accept, and turns it into an operation.
//
// Each frontend decodes the request, checks its own grants, and writes the reply. Every error is an [*Error].
package jsonop
