// Package outages has only tests. They bring one of three members into each state in which it cannot serve, and check that
// each frontend sends its clients away. That table runs on real time, because the NATS server needs sockets.
package outages
