package etcdexport

import (
	"math/rand/v2"

	"github.com/grove-coordination/grove/sdk"
)

// leases has the time to live of each lease for etcd in seconds, by its ID.
type leases map[int64]int64

// attachLeases returns the leases for etcd, and attaches the keys to them.
//
// If the state lacks writes, a client may hold a lock that the state gives to another. So a lease that is not renewable
// gets an ID that no client knows: all renewals fail, and the keys stay for their time to live.
func attachLeases(keys []sdk.Key, nodes *survey, renewable func(id int64) bool) leases {
	all, ids := leases{}, map[int64]int64{}
	for id, ttl := range nodes.leases {
		if renewable(id) {
			ids[id] = all.add(id, ttl)
		} else {
			ids[id] = all.add(0, ttl)
		}
	}
	for i := range keys {
		key := &keys[i]
		key.Lease = ids[key.Lease]
		if ttl, ok := nodes.expiring[key.Key]; ok {
			key.Lease = all.add(0, ttl)
		}
	}
	return all
}

// add adds a lease that lasts at least some milliseconds, and returns its ID. It chooses a random one for the ID 0.
func (l leases) add(id, millis int64) int64 {
	for id == 0 || l[id] != 0 {
		id = rand.Int64()
	}
	l[id] = (millis + 999) / 1000
	return id
}
