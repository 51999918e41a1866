// Package compound lets the validators judge put, deleteTree, transactions on keys and the writes of ClickHouse Keeper.
//
// The log has these operations as the client sent them, and only Apply knows which creates, sets and deletes result.
// So the server that admits such a write works those out from its own state, lets the validators judge them, and adds
// guards for what it has read. If a guard does not hold when the write is applied, the write is judged again, like one
// whose validator has read a node that changed.
//
// The first guard of a transaction on keys is a digest of the judged writes; see core/admit/DESIGN.md.
package compound
