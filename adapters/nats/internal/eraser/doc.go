// Package eraser removes the old values of a node from the embedded server's stream when the node becomes private.
//
// An [Eraser] reads the changes of ACLs from the change log once a second. When the publisher has passed such a change, the
// eraser purges the node's earlier messages that have data. After a start it reads the change log again, from the
// stream's first message or from a bookmark in the stream's metadata. If the change log no longer reaches back so far, it
// also checks every private node of the tree. [Closings] hides the same data in a stream that is filled from the change
// log.
//
// Package nats runs the eraser beside the publisher, and only for the embedded server. It publishes nothing, and leaves the
// bucket to package kv. Package rights handles roles and spaces.
package eraser
