// Package migration connects a Grove server to a live ZooKeeper ensemble. It converts the tree, sessions and transactions
// that package learner receives into the types that package core imports.
package migration
