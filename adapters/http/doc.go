// Package http serves nodes, their history, the sessions and the state of the cluster as
// JSON over HTTP, and a web page that shows them. The file openapi.json describes every address and message, and
// cmd/grove/manual/http.md explains them to users. The page is in the folder console: plain files, which the browser gets
// as they are.
//
// A caller can do what a ZooKeeper client with the same identities can. It proves them by basic authentication (the schemes
// digest and sasl) or by a client certificate (x509). Config.Require holds as at the port for ZooKeeper clients.
//
// # Requests
//
// The router checks who has sent a request and finds its route. The routes belong to handlers, one for each job: nodes,
// locks, histories, rules, members, sessions, subtrees and watches. A handler gets a call, which has the request, the
// caller and the reply, and turns it into operations of the caller's session.
//
// A request gets one of the places of its class only when all of it has arrived, and gives the place back before its reply
// is sent. So a client that stalls holds only memory. The connection and then the request's account charge that to the
// budget of the host's gate, which slows or disconnects the client. The gate also limits the size and the rate of writes.
// Package internal/places keeps one user or client from taking all places.
//
// # Sessions
//
// Every operation needs a session of the host, and opening one is a write. So requests with the same address and the same
// login share a session; see adapters/internal/bylogin. Its goroutines pass the replies on to the requests, send pings, and
// close it after six seconds without a request. A server without requests has no session and no goroutine except those of
// net/http and one that follows the outages.
// A session answers in order, so a login has a second one for its renewals, and a third for its releases.
//
// # Watches
//
// A request for changes reads the change log of the host, and remembers only its place there. So a slow reader holds
// only a few changes, and is told when changes that it has not read are no longer kept.
//
// # Locks
//
// Package internal/lock has the locks and elections. A request that waits leaves watches on the shared session, whose
// goroutine wakes it. The server never renews a lease itself.
//
// # Tasks
//
// Export, import, copy and the work on rules share their code with commands. The program hands it over as [Subtrees] and
// [Rules], which get a [Caller] with the identities of the request. One such task runs at a time.
//
// # Browsers
//
// A page of another site must not use the login, the certificate or the network of a visitor. The server refuses requests
// that such a page has sent, and requests to a host name that it does not know, because the owner of a name can let it point
// to any address. Changes need a method or a content type that no page of another site can send without asking first.
//
// The known names are localhost, all IP addresses, the machine's name, and the hosts in the settings listen.http,
// cluster.clients and http.hosts. With TLS, the server accepts every name.
//
// The console's writes have IDs, and the port keeps their answers for a while; see receipts.go. A marker node cannot do
// that job: it needs a path that the user may write, and a change of accounts, rules or sessions cannot create a node.
//
// The console keeps its token in the tab's storage, so a login survives a reload. It discards the token after one hour,
// even a pasted token that is valid for longer.
package http
