// Package natsnodes keeps the nodes of the NATS publishers usable for members of releases up to 0.2.0.
//
// A publisher with the identity frontend:nats closes the nodes below /grove/frontends/nats to everybody else. The publisher
// of such a member has no identity, and would be locked out. So a [Service] withholds the identity while the cluster has
// such a member, and opens the nodes again if one returns.
//
// Package core runs the service, and package plugins asks it through the core. It never closes a node: the publisher does.
package natsnodes
