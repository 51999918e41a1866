package main

import (
	"context"
	"encoding/json"
	"os/exec"
	"slices"
)

// Grove's NATS publisher follows the writes, and is still at work when a heavy load ends. The benchmark waits for it, so
// that this work does not fall into the round of another system.

// publisherStatus is what `grove nats status --json` prints for one server.
type publisherStatus struct {
	Publishes bool
	Resting   bool   // no client has used the stream
	Why       string // nothing is published
	Lag       int64  `json:"lag_zxid"`
	Messages  int64
	Gaps      int64
}

// caughtUp reports whether the embedded NATS servers of all members form one cluster, and its publisher has published every
// change. The lag does not show a snapshot that follows a gap, so after a gap the number of messages must be the same as in
// the earlier answer. Servers that rest have nothing to do, unless one publishes without the stream.
func caughtUp(now, earlier []publisherStatus, members int) bool {
	if len(now) > 0 && !slices.ContainsFunc(now, func(s publisherStatus) bool { return !s.Resting || s.Publishes }) {
		return true
	}
	publishers := 0
	for i, s := range now {
		if s.Why != "" || s.Lag > 0 || s.Gaps > 0 && (len(earlier) != len(now) || earlier[i].Messages != s.Messages) {
			return false
		}
		if s.Publishes {
			publishers++
		}
	}
	return len(now) == members && publishers == 1
}

// awaitPublisher waits until the publisher of a cluster of Grove has caught up.
func awaitPublisher(ctx context.Context, program string, servers []*server) error {
	var earlier []publisherStatus
	return until(ctx, "NATS has all changes", func(ctx context.Context) bool {
		now, err := askPublishers(ctx, program, servers[0])
		if err != nil {
			return false
		}
		done := caughtUp(now, earlier, len(servers))
		earlier = now
		return done
	})
}

// askPublishers runs `grove nats status` at the NATS server of s.
func askPublishers(ctx context.Context, program string, s *server) (all []publisherStatus, err error) {
	out, err := exec.CommandContext(ctx, program, "nats", "status", "--json", "--url=nats://"+s.nats).Output()
	if err == nil {
		err = json.Unmarshal(out, &all)
	}
	return all, err
}

// published returns how many messages the servers of a cluster of Grove have published.
func (c *cluster) published(ctx context.Context) (sum int64, err error) {
	all, err := askPublishers(ctx, c.program, c.servers[0])
	for _, s := range all {
		sum += s.Messages
	}
	return sum, err
}
