// Package soak runs a cluster of real server processes under load, injects faults, and checks whether acknowledged writes
// are lost or reordered, and whether two clients hold a lock at once.
//
//	Run        runs cluster, clients and faults for a given time and returns a Summary
//	cluster    the servers of package testcluster, with the settings of this run
//	schedule   the order of the faults
//	tracer     delays the disk writes of a node with strace
//	members    removes and adds members
//	register   clients that write and read a few nodes at once; porcupine checks that their history is linearizable
//	counter    clients that increase a counter in their own node, and others that watch it and must never see it decrease
//	locks      clients that compete for locks; checkHolds looks for overlaps and checks the fencing tokens
//	sharedLock clients of the HTTP API and of the ZooKeeper protocol that queue for one lock; checkHolds judges them too
//	leases     clients that renew a lease for a while, and then watch its nodes go
//	restore    restores the cluster from a backup, and empties nodes
//	fulldisk   fills the disks of the embedded NATS servers
//	events     a client that changes one node, and a durable NATS consumer that must see every change of it
//	rising     checks that the zxids of a plain NATS subscriber, and of an ordered consumer, never go back
//	load       a full write load, and NATS consumers that come late; a ledger matches their messages with the acknowledged writes
//	upgrade    changes the nodes between two releases, and measures how long no write is acknowledged meanwhile
//	whole      the files of "grove init" (installation), package teams, a memoryGuard, etcdLock, and the faults that need them
//	crowd      many sessions with TLS that share a write load, and judge what each fault takes from them
//
// One goroutine makes the faults, one at a time, and repairs each before the next. Every client has a goroutine, and another
// one checks the histories of the registers. The package measures how long writes wait, and does not judge that.
package soak
