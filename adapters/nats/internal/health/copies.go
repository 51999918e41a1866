package health

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/nats-io/nats-server/v2/server"
	"github.com/nats-io/nats.go/jetstream"

	"github.com/grove-coordination/grove/adapters/nats/internal/restore"
)

// maxLag is how many entries of NATS's log a copy may lack although it catches up.
const maxLag = 10_000

// The keys of the faults that concern no single replica. No server has such a name.
const (
	keyLocal   = " local"
	keyMissing = " missing"
	keyLeftOut = " left out: " // and the name
)

// joinTime is how long the server of a member may be connected without a copy. A new one needs some seconds.
const joinTime = time.Minute

// copies finds the copies of a stream that stay behind. Under load every copy is a little behind at most moments, so a copy
// counts only while it gains no ground.
type copies struct {
	faults     map[string]fault // by the name of the server
	leaderLast uint64           // the last sequence number of the leader at the previous check
}

// fault describes a copy that was behind at the latest check.
type fault struct {
	text  string
	lag   uint64
	since time.Time
}

// update records one check. Local is the last sequence number of this member's copy, if hasLocal is true.
// Servers is the result of [Source.Servers].
//
// The leader knows only which entries of its log a replica has. A replica that has them and cannot store their messages
// looks current, so each member also checks its own copy.
func (c *copies) update(info *jetstream.StreamInfo, local uint64, hasLocal bool, servers []string) {
	before := c.faults
	c.faults = make(map[string]fault)
	add := func(key string, lag uint64, format string, args ...any) {
		old, known := before[key]
		if !known || lag < old.lag && lag <= maxLag {
			old.since = time.Now()
		}
		c.faults[key] = fault{fmt.Sprintf(format, args...), lag, old.since}
	}
	if hasLocal && local < min(c.leaderLast, info.State.LastSeq) {
		add(keyLocal, 0, "this member's copy of the stream lacks %d messages", info.State.LastSeq-local)
	}
	if hasLocal && info.State.LastSeq == c.leaderLast && local > c.leaderLast {
		add(keyLocal, 0, "the stream's leader lacks %d messages of this member's copy", local-info.State.LastSeq)
	}
	c.leaderLast = info.State.LastSeq
	if info.Cluster == nil {
		return
	}
	if have := len(info.Cluster.Replicas) + 1; have < info.Config.Replicas {
		add(keyMissing, 0, "the stream has only %d of its %d copies", have, info.Config.Replicas)
	}
	for _, name := range leftOut(info, servers) {
		add(keyLeftOut+name, 0, "%s", name)
	}
	for _, replica := range info.Cluster.Replicas {
		switch {
		case replica.Offline:
			add(replica.Name, 0, "the copy of the stream on %s is offline", replica.Name)
		case !replica.Current || replica.Lag > 0:
			add(replica.Name, replica.Lag, "the copy of the stream on %s is behind", replica.Name)
		}
	}
}

// leftOut names the servers that lack a copy although the stream could have more. A stream that is being moved gets its
// copies afterwards.
func leftOut(info *jetstream.StreamInfo, servers []string) []string {
	if info.Config.Replicas >= min(len(servers), server.StreamMaxReplicas) || !restore.Complete(info) {
		return nil
	}
	return slices.DeleteFunc(slices.Clone(servers), func(name string) bool {
		return name == info.Cluster.Leader || slices.ContainsFunc(info.Cluster.Replicas, func(p *jetstream.PeerInfo) bool { return p.Name == name })
	})
}

// behind describes the faults that have lasted for the timeout, or for joinTime. It returns "" if there are none.
func (c *copies) behind(timeout time.Duration) string {
	var texts, without []string
	for _, key := range slices.Sorted(maps.Keys(c.faults)) {
		switch f, isLeftOut := c.faults[key], strings.HasPrefix(key, keyLeftOut); {
		case isLeftOut && time.Since(f.since) >= joinTime:
			without = append(without, f.text)
		case !isLeftOut && time.Since(f.since) >= timeout:
			texts = append(texts, f.text)
		}
	}
	if len(without) > 0 {
		texts = append(texts, fmt.Sprintf("the stream has no copy on %s: NATS takes a removed member back only 5 minutes after its removal. "+
			"Keep the other members running until then; if this lasts longer, see the log of %[1]s", strings.Join(without, ", ")))
	}
	return strings.Join(texts, "; ")
}
