// Package rollback returns a subtree to its state at an earlier point, or reverts some of its transactions. It also lists
// those transactions, and shows their changes. The commands and the HTTP API use it.
//
// The server's change log says which nodes have changed since the point, and their history has the earlier data. The history
// alone cannot prove that a rollback is complete, because it may have dropped all changes of a deleted node. So the cost
// depends on the changes since the point, and not on the size of the subtree or on older versions. Package dirimport sends
// the transaction.
package rollback
