package embedded

import (
	"math"
	"slices"

	"github.com/nats-io/nats-server/v2/server"
)

// GlobalSubscriptions tells which changes the clients without a Grove account subscribe to, at all members.
type GlobalSubscriptions struct{ Server *Server }

// Version returns a number that grows whenever a subscription begins or ends, and how many there are.
func (g GlobalSubscriptions) Version() (version uint64, count int, err error) {
	return g.Server.subscriptionsVersion(server.DEFAULT_GLOBAL_ACCOUNT)
}

// List returns the subjects of the subscriptions, under the name of the global account.
func (g GlobalSubscriptions) List() (map[string][]string, error) {
	global := g.Server.NATS.GlobalAccount()
	local, err := g.Server.NATS.Subsz(&server.SubszOptions{Account: global.Name, Subscriptions: true, Limit: math.MaxInt32})
	if err != nil {
		return nil, err
	}
	remote, err := g.Server.NATS.Routez(&server.RoutezOptions{Subscriptions: true})
	if err != nil {
		return nil, err
	}
	var subjects []string
	for _, sub := range local.Subs {
		subjects = append(subjects, sub.Subject)
	}
	for _, route := range remote.Routes { // a route lists the subjects of all accounts
		subjects = append(subjects, route.Subs...)
	}
	subjects = slices.DeleteFunc(subjects, func(subject string) bool {
		return !server.SubjectsCollide(subject, g.Server.subscriptions.subject) || !global.SubscriptionInterest(subject)
	})
	slices.Sort(subjects)
	return map[string][]string{global.Name: slices.Compact(subjects)}, nil
}
