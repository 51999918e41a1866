// Package data implements the commands that move data into and out of a cluster: backup, snapshot, log, migrate and config
// import.
//
// The package parses flags, prints results and chooses exit statuses. Other packages in cmd/internal do the work: backup
// reads a running cluster, offline reads and writes Grove's files, migration those of ZooKeeper, and zoocfg and etcdcfg
// translate configurations. For a live migration, grove migrate only sends requests to the cluster. cmd/grove calls
// [Commands].
package data
