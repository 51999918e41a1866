// Package health collects the facts that package doctor judges, inside a running server.
//
// A [Reporter] describes this server to the other members. An [Examiner] asks all members, through the peer port and with
// its TLS, for the admin port's page /vitals and for the HTTP API. [Certificates] knows when the certificates in use end.
// The package has no lasting goroutine: an examination waits for those that it starts.
package health
