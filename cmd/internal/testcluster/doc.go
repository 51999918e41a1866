// Package testcluster runs real server processes for the soak and for the checks.
//
//	Cluster  gives each server a folder and addresses, and ends all processes
//	Server   one server: started, stopped, killed, paused, and asked for its status and its memory
//	Process  one run of a server
//	Relay    carries the connections between the servers, to hold them back or lead them to another member
//	network  loopback, or a network namespace for each server, so that servers can be separated while clients reach them
//
// One goroutine at a time starts and ends a server. Any goroutine may ask for its status, process ID and memory.
package testcluster
