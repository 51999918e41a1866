// Package embedded runs a nats-server inside the adapter's process.
//
// [Start] starts a [Server] with its users, its TLS and a lock on its folder. Only the adapter may publish changes or alter
// streams on that server. [Disk] keeps the stream within the free disk space, and [StallDetector] tells when the server has
// stopped storing messages and needs a restart. A goroutine of the server disconnects clients that leave too much unread.
//
// NATS does not check reply subjects, so a client can have JetStream's answers stored under the subjects of the stream or
// the bucket. Package publisher skips them, and package kv repairs the bucket.
//
// A client that is none of the configured users may log in through [Accounts]. It then gets a [LoginAccount], which is a
// NATS account of its login. If the login has its own stream, that account imports JetStream from a [StreamAccount].
//
// A [Diversion] keeps the JetStream requests of clients from JetStream, so that package hold can let them wait.
// The requests to a [Domain] take the same way as all others.
//
// The package publishes no change and knows nothing of the tree or of other members. Package nats starts a standalone server
// with it. Package cluster starts servers that belong to a NATS cluster.
package embedded
