// Command benchmark runs Grove, Apache ZooKeeper and etcd on this machine, puts the same loads on them in turn, and prints
// tables. Start it with ./run, which builds and installs what it needs. The page "benchmarks" of the manual describes the
// measurements.
//
//	main.go      flags, and the order of the parts
//	plan.go      the loads
//	phase.go     runs one part of the plan on all systems, round by round
//	table.go     turns the numbers of several rounds into tables
//	sustained.go, chart.go   the loads of a minute, and their chart
//	fairness.go  measures how much a client that pipelines writes delays another
//	death.go     counts the connections and calls that the death of a leader costs
//	publisher.go waits until Grove has published the changes of a load to NATS
//	nats.go      compares Grove without NATS, without a NATS client and with a subscriber
//	consumer.go  adds a durable consumer to that comparison
//	events.go, subscriber.go   measure what NATS subscribers get, and what that costs
//	process.go   reads the memory and processor time of a server in /proc
//	processor.go measures the processor time of servers under load
//	machine.go   describes the machine
//	disk.go      measures the disk beside the servers
//	cluster.go   server processes: started and killed
//	kinds.go     how each of the three systems is started
//	protocol.go  the interface of a load generator
//	zookeeper.go, line.go   the one for ZooKeeper's protocol; steady loads are those of `grove bench`
//	etcd.go, etcdload.go    the one for etcd
//	plugin.go, redisload.go   compare the Redis example with the built-in frontend
//	etcdport.go, etcdkeys.go  compare Grove's frontend for etcd's clients with etcd: rates, and memory
//	locks.go, rivals.go, Rivals.java   locks and elections, with what programs use for them
//	real.go, realkinds.go     the part "real": its rows, and the three systems with TLS and logins
//	teams.go, teamsjute.go, teamsetcd.go   its accounts and their loads
//	crowd.go     the clients of a killed member
//	site.go      its namespaces, link and disks
//	delay.go, delaylink.go, delaydisk.go   the process that delays packets and syncs
//
// The command ends every process that it starts, however it ends itself. It needs Linux, because it reads /proc.
package main
