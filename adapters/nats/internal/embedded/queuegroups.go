package embedded

import (
	"cmp"
	"fmt"
	"net"
	"slices"
	"strconv"

	"github.com/nats-io/nats-server/v2/server"
)

// QueueSubscriber is a client of a login account that subscribes to changes in a queue group.
type QueueSubscriber struct {
	Client uint64
	Group  string
}

// QueueSubscribers returns the subscribers in queue groups, the oldest client first.
func (all *Subscriptions) QueueSubscribers() (found []QueueSubscriber, err error) {
	list, err := all.details()
	if err != nil {
		return nil, err
	}
	for _, sub := range list.Subs {
		if sub.Queue != "" {
			found = append(found, QueueSubscriber{Client: sub.Cid, Group: sub.Queue})
		}
	}
	slices.SortFunc(found, func(a, b QueueSubscriber) int {
		return cmp.Or(cmp.Compare(a.Client, b.Client), cmp.Compare(a.Group, b.Group))
	})
	return found, nil
}

// DescribeClient returns the name and the address of a client, or its ID if it has gone.
func (s *Server) DescribeClient(id uint64) string {
	list, err := s.NATS.Connz(&server.ConnzOptions{CID: id})
	if err != nil || len(list.Conns) == 0 {
		return strconv.FormatUint(id, 10)
	}
	client := list.Conns[0]
	address := "at " + net.JoinHostPort(client.IP, strconv.Itoa(client.Port))
	if client.Name == "" {
		return address
	}
	return fmt.Sprintf("%.60q %s", client.Name, address)
}
