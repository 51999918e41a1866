// Package closeroot implements 'grove setacl --close-root': it takes the permissions of world:anyone from the root, and the
// read permission from the nodes that have inherited it.
//
// A node does not record where its ACL came from. So an ACL counts as inherited if it equals that of the root, no client has
// set it since the node's creation, and the same holds for the node's ancestors. All other ACLs stay.
//
// [Run] closes a parent before it lists the children, so that it misses no child. It closes the root last, so that after an
// interruption 'grove doctor' still warns, and the next run still knows the inherited ACL. The only goroutines are those
// of subtree.Parallel.
package closeroot
