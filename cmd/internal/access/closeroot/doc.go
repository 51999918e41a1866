// Package closeroot implements 'grove setacl --close-root': it takes the permissions of world:anyone from the root, and the
// read permission from the nodes that have inherited it.
//
// A node does not record where its ACL came from. So a node counts as an heir of the root if it has the root's ACL, nobody
// has set that ACL since the node's creation, and its parent is the root or an heir. All other ACLs stay.
//
// [Run] closes a parent before it lists the children, so that no child escapes. It closes the root last, so that after an
// interruption 'grove doctor' still warns, and the next run still knows the ACL of the heirs. The only goroutines are those
// of subtree.Parallel.
package closeroot
