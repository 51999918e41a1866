// Package roundtrip tests that random trees survive an export, a backup and ZooKeeper's files. It has only tests.
package roundtrip
