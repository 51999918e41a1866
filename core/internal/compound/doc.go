// Package compound lets the validators judge put and deleteTree.
//
// The log has these operations as the client sent them, and only Apply knows which creates, sets and deletes result.
// So the server that admits such a write works those out from its own state, lets the validators judge them, and adds
// guards for what it has read. If a guard does not hold when the write is applied, the write is judged again, like one
// whose validator has read a node that changed.
package compound
