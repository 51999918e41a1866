// Package migration connects a Grove server to a live ZooKeeper ensemble. It implements core.Ensemble: it converts the
// tree, sessions and transactions that package learner receives into the records of core/txn. It also restores
// the files of a stopped ZooKeeper server, exports a snapshot for one, and copies a running ClickHouse Keeper.
package migration
