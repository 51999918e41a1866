// Package teams has the clients of "grove soak --whole": six teams, each with an account and a space below etcd's root, so
// that all protocols reach the same nodes.
//
//	Teams     sets the teams up, runs their clients, and replaces what belongs to them
//	protocol  opens a connection to one server; there is one file for each protocol
//	writer    writes one node through one protocol, reads it back, and tries to read the nodes of other teams
//	watcher   watches the node of another protocol's writer, and must not fall silent
//	consumer  reads the writes of a writer from a stream of its team, and must keep its place
//	bank      a public subtree, whose writers move amounts between nodes, and whose mirrors check the sum
//	refusal   the errors that a forbidden request must get
//	Report    what the clients have found
//	Plugin    the frontend that the servers run for the teams
//
// Each writer, watcher, consumer and mirror has a goroutine, which the context of Teams.Start ends. One goroutine calls
// the methods of Teams.
package teams
