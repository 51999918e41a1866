package cluster

import (
	"context"
	"crypto/sha256"
	"maps"
	"slices"

	"github.com/nats-io/nats-server/v2/server"

	"github.com/grove-coordination/grove/sdk"
)

// peerID returns the id under which nats-server knows the server of a member in its raft groups. Only ids survive a restart:
// nats-server learns the name of another server when that one connects.
func peerID(member string) string {
	const digits = "0123456789ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz"
	sum := sha256.Sum256([]byte(member))
	id := sum[:8]
	for i, b := range id {
		id[i] = digits[int(b)%len(digits)]
	}
	return string(id)
}

// roster compares the servers of the NATS cluster, as this server knows them, with the members.
type roster struct {
	leader    string   // the peer id of the NATS cluster's leader; "" if there is none
	quorum    int      // the votes that a leader needs
	members   []string // the ids of the members whose servers count in the NATS cluster
	former    []string // the peer ids of the servers that still count although they belong to no member
	unreached int      // how many of them, at the beginning, have no route
	allUp     bool     // this server has a route to every other member, also to those that do not count yet
}

// roster returns false if this server is in no position to judge: JetStream is off, or its own member does not serve.
func (c *Cluster) roster(status sdk.Status) (r roster, ok bool) {
	meta, ok := c.server.Meta()
	routes, err := c.server.NATS.Routez(nil)
	if !ok || err != nil || !status.Serving || !isMember(status, c.self) {
		return r, false
	}
	r = roster{leader: meta.Leader, quorum: meta.QuorumNeeded, allUp: true}
	peers := maps.Clone(meta.Peers)
	for _, m := range status.Members {
		up := m.ID == c.self || slices.ContainsFunc(routes.Routes, func(route *server.RouteInfo) bool { return route.RemoteName == m.ID })
		r.allUp = r.allUp && up
		if _, counts := peers[peerID(m.ID)]; counts || m.ID == c.self {
			delete(peers, peerID(m.ID))
			r.members = append(r.members, m.ID)
		}
	}
	// Servers without a route come first, because the votes of the others may be needed to remove them.
	for _, connected := range []bool{false, true} {
		r.unreached = len(r.former)
		for id := range peers {
			if connected == slices.ContainsFunc(routes.Routes, func(route *server.RouteInfo) bool { return peerID(route.RemoteName) == id }) {
				r.former = append(r.former, id)
			}
		}
	}
	return r, true
}

// last reports whether this server is the only one that is left. A new server also knows no other, but expects their votes.
func (r roster) last() bool { return len(r.members) == 1 && (len(r.former) > 0 || r.quorum == 1) }

// worksWith reports whether the meta group has a leader, and a quorum among the servers of some members. A leader without
// a quorum keeps its role for up to 20 s. The group carries out the requests of that time when the others return.
func (r roster) worksWith(members []string) bool {
	voters := slices.DeleteFunc(slices.Clone(r.members), func(id string) bool { return !slices.Contains(members, id) })
	return r.leader != "" && len(voters) >= r.quorum
}

// removeFormerMembers removes the server of one former member from the NATS cluster. That is the job of the leader's member,
// which has admitted every server and so cannot mistake a new member for a former one. If the leader itself belongs to a
// former member, the others do it.
func (c *Cluster) removeFormerMembers(ctx context.Context, r roster, members int) error {
	switch {
	case len(r.former) == 0:
		return nil
	case r.leader == "":
		return c.lowerQuorum(ctx, r, members)
	case r.leader != peerID(c.self) && !slices.Contains(r.former, r.leader):
		return nil
	}
	var removed server.JSApiMetaServerRemoveResponse
	return c.systemRequest(ctx, server.JSApiRemoveServer, server.JSApiMetaServerRemoveRequest{Peer: r.former[0]}, &removed, &removed.ApiResponse)
}

// lowerQuorum lets the NATS cluster elect a leader when it cannot because the servers of former members still count. A
// majority of the members is safe: the rest cannot form another majority, and former members cannot connect. If this server
// reaches all members, none of them has a leader, so it need not wait for those that have no vote yet.
func (c *Cluster) lowerQuorum(ctx context.Context, r roster, members int) error {
	if r.allUp {
		members = len(r.members)
	}
	majority := members/2 + 1
	if r.quorum <= majority {
		return nil
	}
	var lowered server.JSApiMetaRescueResponse
	return c.systemRequest(ctx, server.JSApiMetaRescue, server.JSApiMetaRescueRequest{QuorumNeeded: majority}, &lowered, &lowered.ApiResponse)
}

// systemRequest sends a request in the system account and decodes the reply. Result must point to the ApiResponse in reply.
// It waits only until the next check is due, because a server that has just gone never answers.
func (c *Cluster) systemRequest(ctx context.Context, subject string, request, reply any, result *server.ApiResponse) error {
	conn, err := c.server.ConnectAsSystem()
	if err != nil {
		return err
	}
	defer conn.Close()
	ctx, cancel := context.WithTimeout(ctx, checkInterval)
	defer cancel()
	return requestJSON(ctx, conn, subject, request, reply, result)
}
