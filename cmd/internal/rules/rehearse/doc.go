// Package rehearse tries a rule before it is installed: on a test case ([Rehearsal.Judge]), on the nodes that exist
// ([Rehearsal.Scan]), or on the writes of the change log ([Rehearsal.Replay]). It uses the same code as a server, package
// admit and the caller's engine, so its verdicts are those of a server.
//
// The package starts no goroutines and prints nothing. It passes each finding to a function of the caller.
package rehearse
