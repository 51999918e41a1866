// Package admin serves the health, metrics and state of a node over HTTP:
//
//	/healthz              200 while the process runs
//	/readyz               200 and ok while the node serves clients, else 503 and the reason; then the members that are down or behind;
//	                      with ?vote also 503 while the node has no vote, and with ?frontends until each frontend has started once
//	/metrics              metrics for Prometheus
//	/status               state of the node, the members of its cluster, and its frontends, as JSON
//	/vitals               what each running member says about its health, as JSON, for "grove doctor"
//	/validators           the rules and their counters on this node, as JSON
//	/validators/denials   the last writes that this node refused, the newest last, as JSON
//	/uses                 what the login and its spaces have of their limits, as JSON
//	/validators/denials/counts    what rules in audit mode would have refused on all members, by writer
//	/validators/denials/cluster   the last refusals of all members, with the reasons that the login may see
//	/feed?from=ZXID       the change log after a zxid, up to the present: one transaction on each line, as JSON. path=GLOB,
//	                      which may be repeated, selects changes. 410 if the log no longer reaches back so far
//	/top?seconds=N        what clients do during this time, as JSON: their requests, and for super the paths
//	/debug/pprof/         Go's profiles of the server, and below nats/ those of its NATS process; only for a superuser
//	/commands             the commands of the AdminServer of Apache ZooKeeper. /commands/NAME answers one of them as JSON
//
// cmd/grove/manual/logs.md describes the pages for operators.
//
// The server reads and never changes anything. /feed shows the data of nodes in spite of their ACLs, so it needs the
// login of a superuser. So do the paths of /top. The other pages need no login unless Config.RequireLogin is set, and there
// is no encryption unless the listener has it. They show paths, user names and addresses, so the default address is on
// loopback. [Teams] hides what belongs to a space.
//
// The pages get their content from the functions of [Config] and from [sdk.Host], on the goroutine of the request. Besides
// the goroutines of net/http there is one, which stops the server when the context of Serve ends. Requests in progress then
// have two seconds to finish.
package admin
