package consumers

import (
	"cmp"
	"context"
	"log/slog"
	"slices"

	"github.com/nats-io/nats.go/jetstream"

	"github.com/grove-coordination/grove/adapters/internal/share"
)

// freedConsumers is how many idle consumers one check removes from a full stream.
const freedConsumers = 25

// holdings has the consumers of one stream of the embedded server, by owner.
type holdings struct {
	shared  bool
	total   int
	limit   int // from which the stream refuses some account
	byOwner map[string][]*jetstream.ConsumerInfo
}

// holdingsOf sorts the consumers of a stream by their owners, and tells the quota of those on the shared stream.
func (m *Monitor) holdingsOf(in *Inspector, s Stream, now reading, declared map[string]declaration) holdings {
	h := holdings{s.ID == 0, len(now.consumers), int(in.maxConsumers(now.stream)), map[string][]*jetstream.ConsumerInfo{}}
	if !h.shared {
		h.byOwner[s.Account] = now.consumers
		return h
	}
	h.limit = openConsumers
	existing := map[string]bool{}
	for _, c := range now.consumers {
		in.Quota.add(m.owners.find(declared[c.Name]), c.Name)
		owner := in.Quota.ownerOf(c.Name)
		h.byOwner[owner], existing[c.Name] = append(h.byOwner[owner], c), true
	}
	if len(now.silent) == 0 {
		in.Quota.keepOnly(existing)
	}
	return h
}

// report returns what each owner has.
func (h holdings) report() share.Report {
	report := share.Report{}
	for owner, own := range h.byOwner {
		limit := h.limit
		if h.shared {
			limit = sharedLimit(len(own), h.total)
		}
		report.Add(share.Owner{User: owner}, len(own), limit)
	}
	return report
}

// warnIfFull names the owner of a stream that takes no more consumers. NATS refuses them itself, with an error that programs
// know by its code, and whose text their libraries replace.
func (h holdings) warnIfFull(log *slog.Logger, s Stream, warned bool) (full bool) {
	full = !h.shared && h.total >= h.limit
	if full && !warned {
		log.Warn("NATS refuses further consumers on the stream of a user: see 'grove nats consumer list'",
			"user", s.Account, "stream", s.ID, "limit", h.limit)
	}
	return full
}

// idle returns the consumers that give way if the stream is full. They are abandoned, have no unread work, and belong to
// an owner with many, so no account can make another lose its few.
func (h holdings) idle(seen history) (idle []*jetstream.ConsumerInfo) {
	if h.total < h.limit {
		return nil
	}
	for _, own := range h.byOwner {
		for _, c := range own {
			if len(own) >= fewConsumers && seen.consumers[c.Name].state == abandoned && unfinished(c) == 0 {
				idle = append(idle, c)
			}
		}
	}
	slices.SortFunc(idle, func(a, b *jetstream.ConsumerInfo) int {
		return cmp.Or(seen.consumers[a.Name].used.Compare(seen.consumers[b.Name].used), a.Created.Compare(b.Created))
	})
	return idle[:min(len(idle), freedConsumers)]
}

// removeIdle deletes consumers. The next check tries again after an error.
func (in *Inspector) removeIdle(ctx context.Context, s Stream, idle []*jetstream.ConsumerInfo) {
	for _, c := range idle {
		err := s.JetStream.DeleteConsumer(ctx, in.Name, c.Name)
		if err == nil {
			in.Log.Info("an abandoned NATS consumer is removed from a full stream", "consumer", c.Name, "stream", s.ID)
		}
	}
}
