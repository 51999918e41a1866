// Package cluster implements the commands with which an operator inspects and changes a cluster: status, member, doctor,
// top and ready.
//
// The commands read the state of a server from four-letter words and from its admin port, so most of them also work
// without a quorum. They only request a change of the members; the leader carries it out. grove doctor can also check a
// configuration file and the data folder of a stopped server. cmd/grove calls [Commands].
package cluster
