// Package subscribers answers the requests of durable subscribers and of their operators at one member. Package
// subscriptions has the replicated records, and package unread the changes.
//
// A request goes through these steps:
//
//  1. It defines the subscription if that is missing, or has other paths or another reader.
//  2. It waits until the subscription has something for the process.
//  3. It reads the changes, and proposes a record that claims their range. If another process was quicker, it waits again.
//
// The acknowledgement of the last reply travels in that record if the next changes are already there, and otherwise in a
// record of its own. So a reply always confirms its request's acknowledgement, and a backlog costs one record for each page.
//
// A member keeps nothing of a process between two requests. The reply's Ack names the process and its claim, so the next
// request can go to any member.
//
// # Goroutines and locks
//
// The package has no goroutines. The lock of the state is taken before those of this package.
package subscribers
