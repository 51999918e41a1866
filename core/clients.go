package core

import (
	"context"
	"encoding/json"
	"sync"
	"time"

	"github.com/grove-coordination/grove/core/internal/question"
	"github.com/grove-coordination/grove/core/tree"
	"github.com/grove-coordination/grove/sdk"
)

var _ sdk.Locator = (*Node)(nil)

// clientsTime is how long another member may take to tell its clients.
const clientsTime = time.Second

// clientTold is a client as a member tells another one, in a JSON list. Keys are only added, because members of two releases
// can run side by side.
type clientTold struct {
	Session   int64          `json:"session"`
	Connected int64          `json:"connected"` // milliseconds since the Unix epoch
	Who       []sdk.Identity `json:"who"`       // as others may see it
}

// Clients implements sdk.Locator. Other members are asked at once. One that does not answer in time has no clients in the
// result.
func (n *Node) Clients(ctx context.Context) map[int64]sdk.ClientState {
	ctx, cancel := context.WithTimeout(ctx, n.cfg.scale().Of(clientsTime))
	defer cancel()
	clients := make(map[int64]sdk.ClientState)
	var mu sync.Mutex // guards clients
	add := func(member string, list []clientTold) {
		mu.Lock()
		defer mu.Unlock()
		for _, c := range list {
			clients[c.Session] = sdk.ClientState{Member: member, Connected: time.UnixMilli(c.Connected), Who: c.Who}
		}
	}
	var asking sync.WaitGroup
	for _, member := range n.store.OtherMembers(n.cfg.ID) {
		asking.Go(func() {
			var list []clientTold
			text, err := n.log.Call(ctx, member, question.Clients, nil)
			if err == nil && json.Unmarshal(text, &list) == nil {
				add(member, list)
			}
		})
	}
	add(n.cfg.ID, n.connections.clientsHere())
	asking.Wait()
	return clients
}

// answer answers question.Clients.
func (c *connections) answer(context.Context, []byte) ([]byte, error) {
	return json.Marshal(c.clientsHere())
}

// clientsHere are the clients of this node.
func (c *connections) clientsHere() []clientTold {
	all := c.list()
	list := make([]clientTold, 0, len(all))
	for _, served := range all {
		client := clientTold{Session: served.Info().ID, Connected: served.Since().UnixMilli()}
		for _, identity := range tree.WithoutListedMarks(served.Identities()) {
			client.Who = append(client.Who, identity.Shown())
		}
		list = append(list, client)
	}
	return list
}
