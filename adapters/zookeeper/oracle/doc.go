// Package oracle compares Grove with Apache ZooKeeper 3.9.6. It consists of tests behind the
// build tag oracle, because they need Java and Maven, with which .ci/zookeeper fetches the server once:
//
//	go test -tags oracle -parallel 4 ./adapters/zookeeper/oracle
//
// The tests start both servers and send the same random requests to both, one step after the other, over several
// sessions. The steps are single requests, pipelines, broken requests and frames, and sessions that are closed, or
// resumed with their watches. Everything that arrives on every connection must be the same: the order of replies and events,
// codes, bodies, Stats, and whether the connection was closed. A session that has nothing to say is asked every 16 steps for
// what it was told. The tests compare zxids by their order
// and session ids by the session that they name, and they check that all times of one write are equal. The file
// differences_test.go lists the intended differences. Any other difference fails the test. Other scripts are about quotas,
// and about reconfigurations of an ensemble of one server.
//
// Flags: -ops is the number of steps for each seed, -seeds the number of seeds, -first the first seed, and -v prints the
// requests. By default 20 seeds run 100,000 steps together. The same seed always gives the same requests.
package oracle
