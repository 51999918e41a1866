package doctor

import (
	"slices"

	"github.com/grove-coordination/grove/sdk"
)

const (
	tooMany          = "too_many" // the state of a stream that can take few more consumers
	maxConsumerUsage = 0.8        // fraction of a stream's limit of consumers

	unwanted    = "unwanted" // the state of a stream that mostly stores what no consumer asks for
	maxUnwanted = 0.75       // fraction of a stream's messages
)

// ConsumerFault counts the NATS consumers of one owner that need the same attention.
type ConsumerFault struct {
	Account string `json:"account,omitempty"` // the label of the metrics; empty for a caller that may not see it
	State   string `json:"state"`
	Amount  int    `json:"amount"` // of consumers; for too_many, in percent of their limit; for unwanted, of the messages
}

// ConsumerFaults returns what the metrics of a NATS frontend say against its consumers.
func ConsumerFaults(metrics []sdk.Metric) (faults []ConsumerFault) {
	for _, m := range metrics {
		switch {
		case m.Name == "nats_consumers_unwell" && m.Value > 0:
			faults = append(faults, ConsumerFault{m.Labels["account"], m.Labels["state"], int(m.Value)})
		case m.Name == "nats_consumers_limit_ratio" && m.Value >= maxConsumerUsage:
			faults = append(faults, ConsumerFault{m.Labels["account"], tooMany, int(100 * m.Value)})
		case m.Name == "nats_consumers_unwanted_ratio" && m.Value >= maxUnwanted:
			faults = append(faults, ConsumerFault{m.Labels["account"], unwanted, int(100 * m.Value)})
		}
	}
	return faults
}

// withoutOwners returns one fault for each state, for a caller that may not see the names of others.
func withoutOwners(faults []ConsumerFault) (merged []ConsumerFault) {
	for _, f := range faults {
		i := slices.IndexFunc(merged, func(m ConsumerFault) bool { return m.State == f.State })
		switch {
		case i < 0:
			merged = append(merged, ConsumerFault{State: f.State, Amount: f.Amount})
		case f.State == tooMany, f.State == unwanted:
			merged[i].Amount = max(merged[i].Amount, f.Amount)
		default:
			merged[i].Amount += f.Amount
		}
	}
	return merged
}

// checkConsumers reports the NATS consumers that need attention, once for all members.
func checkConsumers(found *Findings, probes []Probe) {
	seen := map[[3]string]bool{}
	for i := range probes {
		for _, frontend := range probes[i].Frontends {
			for _, f := range frontend.Consumers {
				key := [3]string{frontend.Name, f.Account, f.State}
				if !seen[key] {
					seen[key] = true
					f.report(found, frontend.Name)
				}
			}
		}
	}
}

func (f ConsumerFault) report(found *Findings, frontend string) {
	owner, list := f.owner(), "grove nats consumer list"
	if frontend != natsFrontend {
		owner, list = "the frontend "+frontend, list+" --url URL"
	}
	remove := list + ", then grove nats consumer remove NAME"
	consumers := "NATS consumers of " + owner + " are"
	if f.Amount == 1 {
		consumers = "NATS consumer of " + owner + " is"
	}
	state := Warning
	if f.Account == "" { // they may be another team's, which must not change the caller's status
		state, remove = OK, list
	}
	add := func(help, format string, args ...any) { found.add("consumers", state, help, format, args) }
	switch f.State {
	case tooMany:
		add(remove, "the number of NATS consumers of %s is at %d %% of a stream's limit", owner, f.Amount)
	case unwanted:
		add("grove stream set USER PATH..., or a token with fewer paths; for new streams, set nats.account_streams to spaces",
			"no consumer asks for about %d %% of the messages in a NATS stream of %s, and storing them costs CPU and disk", f.Amount, owner)
	case "abandoned":
		add(remove, "%d %s abandoned", f.Amount, consumers)
	case "near_limit":
		add(list, "%d %s near the stream's limit, beyond which it drops unread messages", f.Amount, consumers)
	default:
		add(list, "%d %s %s", f.Amount, consumers, f.State)
	}
}

func (f ConsumerFault) owner() string {
	switch f.Account {
	case "":
		return "this cluster"
	case "(shared)":
		return "the shared stream"
	case "(others)":
		return "further accounts"
	}
	return f.Account
}
