package cluster

import (
	"encoding/json"
	"fmt"
	"slices"

	"github.com/nats-io/nats-server/v2/server"

	"github.com/grove-coordination/grove/adapters/nats/internal/jsapi"
	"github.com/grove-coordination/grove/sdk"
)

// removeFormerMembers removes the server of one former member from the NATS cluster, and prefers one that is offline. Every
// member calls it, because only the leader of the NATS cluster knows the servers.
func (c *Cluster) removeFormerMembers(status sdk.Status) error {
	if !status.Serving {
		return nil
	}
	info, err := c.server.Jsz(nil)
	if err != nil || info.Meta == nil {
		return err
	}
	if !c.server.JetStreamIsLeader() {
		return c.lowerQuorum(info.Meta, len(status.Members)/2+1)
	}
	former := slices.DeleteFunc(slices.Clone(info.Meta.Replicas), func(peer *server.PeerInfo) bool {
		return isMember(status, peer.Name)
	})
	if len(former) == 0 {
		return nil
	}
	first := max(0, slices.IndexFunc(former, func(peer *server.PeerInfo) bool { return peer.Offline }))
	var removed server.JSApiMetaServerRemoveResponse
	return c.systemRequest(server.JSApiRemoveServer, server.JSApiMetaServerRemoveRequest{Peer: former[first].Peer}, &removed, &removed.ApiResponse)
}

// lowerQuorum lets the NATS cluster elect a leader when it cannot because the servers of former members still count. A
// majority of the members is safe: the rest cannot form another majority, and former members cannot connect.
func (c *Cluster) lowerQuorum(meta *server.MetaClusterInfo, majority int) error {
	if meta.Leader != "" || meta.QuorumNeeded <= majority {
		return nil
	}
	var lowered server.JSApiMetaRescueResponse
	return c.systemRequest(server.JSApiMetaRescue, server.JSApiMetaRescueRequest{QuorumNeeded: majority}, &lowered, &lowered.ApiResponse)
}

// systemRequest sends a request in the system account and decodes the reply. Result must point to the ApiResponse in reply.
func (c *Cluster) systemRequest(subject string, request, reply any, result *server.ApiResponse) error {
	conn, err := c.server.ConnectAsSystem()
	if err != nil {
		return err
	}
	defer conn.Close()
	text, err := json.Marshal(request)
	if err != nil {
		return err
	}
	msg, err := conn.Request(subject, text, jsapi.RequestTimeout)
	if err != nil {
		return fmt.Errorf("%s: %w", subject, err)
	}
	if err := json.Unmarshal(msg.Data, reply); err != nil {
		return err
	}
	if result.Error != nil {
		return fmt.Errorf("%s: %w", subject, result.Error)
	}
	return nil
}
