// Package monitor answers the questions that operators and monitoring programs ask a ZooKeeper port: the four-letter words,
// the commands of ZooKeeper's AdminServer, and the samples of 'grove top'. Names, order and layout of the answers are
// ZooKeeper's, because programs parse them.
//
// A [Monitor] reports on one port. It reads the counters of package stats, asks the [Port] for its address and connections,
// and asks the sdk.Host for its status, sessions and members. [Admin] reports on the plain and the TLS port of a process
// together.
//
// The package opens no socket and no session, and has no part in a client's request. Package zookeeper recognizes a word at
// the start of a connection, calls [Monitor.Answer] and sends the text. The admin port reaches Admin through
// zookeeper.AdminServer.
package monitor
