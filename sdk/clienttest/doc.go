// Package clienttest runs a Grove server in the memory of a test, for programs that use package client. The network
// between the clients and the server is simulated too: a test separates a client from the server, breaks its connections,
// and loses the reply to a request that the server has carried out. Inside testing/synctest time is simulated, so that a
// test of sessions that expire takes no time.
//
//	server := clienttest.Start(t)
//	c, err := client.Dial(ctx, server.Config("a"))
//	server.Cut("a") // the session of c expires
//
// A test of a frontend gets its host from [Server.FrontendHost].
package clienttest
