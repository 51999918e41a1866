// Package migration connects a Grove server to a live ZooKeeper ensemble. It implements core.Ensemble: it converts the
// tree, sessions and transactions that package learner receives into the records of core/state/txn. It also restores
// the files of a stopped ZooKeeper server, exports a snapshot for one, and copies a running ClickHouse Keeper.
//
// The copy of Keeper keeps data, versions, times, ACLs and the counters of sequential nodes. To read the counters, it sends
// transactions that Keeper rolls back. It fails if a node changes during the copy.
package migration
