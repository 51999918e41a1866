package consumers

import (
	"maps"
	"slices"
	"time"

	"github.com/nats-io/nats-server/v2/server"
	"github.com/nats-io/nats.go/jetstream"
)

const (
	minLack        = 10 * time.Second // for which a server must lack a replica until that is reported; an election is shorter
	maxReplicaIdle = 5 * time.Second  // since the leader has heard from a replica that is only a little behind
	maxReplicaLag  = 10_000           // entries of the Raft log, likewise
)

// lack describes the replicas of one stream and its consumers that a server does not have.
type lack struct {
	replicas int
	since    time.Time
}

// lacksOf returns what each server lacks now. Servers has the members whose embedded servers are connected.
func lacksOf(now reading, servers []string, before map[string]lack) map[string]lack {
	lacks := map[string]lack{}
	add := func(group *jetstream.ClusterInfo, wanted []string) {
		for _, name := range lackingServers(group, wanted) {
			l, known := before[name]
			if !known {
				l.since = time.Now()
			}
			lacks[name] = lack{lacks[name].replicas + 1, l.since}
		}
	}
	if now.stream.Config.Replicas >= min(len(servers), server.StreamMaxReplicas) {
		servers = nil
	}
	add(now.stream.Cluster, servers)
	for _, c := range now.consumers {
		var wanted []string
		if c.Config.Durable != "" && c.Config.Replicas == 0 { // it belongs on each server of its stream
			wanted = append(serversOf(now.stream.Cluster), servers...)
		}
		add(c.Cluster, wanted)
	}
	return lacks
}

// serversOf returns the servers of a Raft group.
func serversOf(group *jetstream.ClusterInfo) []string {
	if group == nil || group.Leader == "" {
		return nil
	}
	names := []string{group.Leader}
	for _, replica := range group.Replicas {
		names = append(names, replica.Name)
	}
	return names
}

// lackingServers returns the servers whose replicas could not take over, and the wanted servers that have none. Under load
// most replicas are a little behind, which does not count.
func lackingServers(group *jetstream.ClusterInfo, wanted []string) []string {
	has := serversOf(group)
	if has == nil {
		return nil
	}
	names := slices.DeleteFunc(slices.Clone(wanted), func(name string) bool { return slices.Contains(has, name) })
	for _, r := range group.Replicas {
		if r.Offline || !r.Current && (r.Active == 0 || r.Active > maxReplicaIdle || r.Lag > maxReplicaLag) {
			names = append(names, r.Name)
		}
	}
	return slices.Compact(slices.Sorted(slices.Values(names)))
}

// missingReplicas returns the number of replicas that each server has lacked for minLack, or nil.
func missingReplicas(streams []checked) (missing map[string]int) {
	for _, s := range streams {
		for name, l := range s.lacks {
			if s.at.Sub(l.since) < minLack {
				continue
			}
			if missing == nil {
				missing = map[string]int{}
			}
			missing[name] += l.replicas
		}
	}
	return missing
}

// faultsOf returns a digest of the silent consumers, and of the servers that lack replicas.
func faultsOf(streams []checked) string {
	var names []string
	for _, s := range streams {
		names = slices.AppendSeq(append(names, s.silent...), maps.Keys(s.lacks))
	}
	return digest(slices.Sorted(slices.Values(names))...)
}
