// Package reloadsocket lets the unit of systemd wait for the outcome of a reload, which a signal cannot report.
//
// The server listens at a Unix socket in the unit's RuntimeDirectory, which only the service's user can enter. A request
// is the token in a file beside the socket. The server answers with one line: "ok", or the reason why not all settings are
// in force.
//
// The server in a container has a second socket, at which the health check asks whether it serves. That needs no login.
//
// The package has no goroutines and no locks.
package reloadsocket
