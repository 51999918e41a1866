// Package doctor has the checks of "grove doctor": of a running cluster, of a configuration file, and of a data folder.
//
// The command and the server share them. Each collects the facts in its own way, as a zookeeper.ClusterReport and a [Probe]
// of each member, and [CheckCluster] judges them. A server sends its [Vitals] as JSON to the other members and on its admin
// port, so the keys of that type never change. The package starts no goroutine and opens no connection.
package doctor
