package membership

import (
	"context"
	"sync"

	"github.com/grove-coordination/grove/core/replica/peer"
)

// firstLevel is the feature level of the first release, commit 6535163, which does not know the question.
const firstLevel = 1

// Levels asks every member for the feature level that it supports. A member that does not answer has 0.
func (n *Node) Levels(ctx context.Context) map[string]uint64 {
	var asked sync.WaitGroup
	var mu sync.Mutex // guards levels
	levels := make(map[string]uint64)
	for _, m := range n.Members() {
		asked.Go(func() {
			level := n.Config.Level
			if m.ID != n.Self.ID {
				request := peer.Request{Kind: peer.RequestLevel, Cluster: n.cluster, Member: m}
				switch reply, err := n.Port.AskMember(ctx, m, request, peer.QuickReply); {
				case err != nil:
					level = 0
				case reply.Kind == peer.Done:
					level = reply.Value
				default:
					level = firstLevel
				}
			}
			mu.Lock()
			defer mu.Unlock()
			levels[m.ID] = level
		})
	}
	asked.Wait()
	return levels
}

// answerLevel tells the feature level of this node.
func (n *Node) answerLevel(id string) peer.Reply {
	if reply, ok := n.refuseOtherNode(id); ok {
		return reply
	}
	return peer.Reply{Kind: peer.Done, Value: n.Config.Level}
}
