package doctor

import (
	"fmt"
	"slices"

	"github.com/grove-coordination/grove/sdk"
)

const (
	tooMany          = "too_many" // the state of a stream that can take few more consumers
	maxConsumerUsage = 0.8        // fraction of a stream's limit of consumers

	unwanted    = "unwanted" // the state of a stream that mostly stores what no consumer asks for
	maxUnwanted = 0.75       // fraction of a stream's messages

	missedChanges = "missed_changes" // the state of a consumer whose stream has dropped changes that it may have needed

	splitGroup = "split_group" // the state of a plain queue group that can get duplicates
)

// ConsumerFault counts the NATS consumers of one owner that need the same attention.
type ConsumerFault struct {
	Account string `json:"account,omitempty"` // the label of the metrics; empty for a caller that may not see it
	State   string `json:"state"`
	Amount  int    `json:"amount"` // of consumers; for too_many, in percent of their limit; for unwanted, of the messages

	// Group and Client name a subscriber, for split_group.
	Group  string `json:"group,omitempty"`
	Client string `json:"client,omitempty"`
}

// ConsumerFaults returns what the metrics of a NATS frontend say against its consumers.
func ConsumerFaults(metrics []sdk.Metric) (faults []ConsumerFault) {
	for _, m := range metrics {
		switch {
		case m.Name == "nats_consumers_unwell" && m.Value > 0:
			faults = append(faults, ConsumerFault{Account: m.Labels["account"], State: m.Labels["state"], Amount: int(m.Value)})
		case m.Name == "nats_consumers_limit_ratio" && m.Value >= maxConsumerUsage:
			faults = append(faults, ConsumerFault{Account: m.Labels["account"], State: tooMany, Amount: int(100 * m.Value)})
		case m.Name == "nats_split_queue_groups":
			faults = append(faults, ConsumerFault{
				Account: m.Labels["account"], State: splitGroup, Amount: int(m.Value), Group: m.Labels["group"], Client: m.Labels["client"],
			})
		case m.Name == "nats_consumers_unwanted_ratio" && m.Value >= maxUnwanted:
			faults = append(faults, ConsumerFault{Account: m.Labels["account"], State: unwanted, Amount: int(100 * m.Value)})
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

// HasLosses reports whether a NATS consumer may have missed changes.
func (p Probe) HasLosses() bool {
	return slices.ContainsFunc(p.Frontends, func(f Frontend) bool {
		return slices.ContainsFunc(f.Consumers, func(c ConsumerFault) bool { return c.State == missedChanges })
	})
}

// ShowLosses makes a redacted copy of a probe name some accounts if their consumers may have missed changes.
func (p *Probe) ShowLosses(original Probe, accounts []string) {
	for i, frontend := range original.Frontends {
		var own, others []ConsumerFault
		for _, f := range frontend.Consumers {
			if f.State == missedChanges && slices.Contains(accounts, f.Account) {
				own = append(own, f)
			} else {
				others = append(others, f)
			}
		}
		p.Frontends[i].Consumers = append(own, withoutOwners(others)...)
	}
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
	noun, verb := "NATS consumers of "+owner, " are"
	if f.Amount == 1 {
		noun, verb = "NATS consumer of "+owner, " is"
	}
	consumers := noun + verb
	state := Warning
	if f.Account == "" { // they may be another team's, which must not change the caller's status
		state, remove = OK, list
	}
	if f.State == unwanted || f.State == splitGroup { // advice: the programs may work as their authors want
		state = OK
	}
	add := func(help, format string, args ...any) { found.add("consumers", state, help, format, args) }
	switch f.State {
	case tooMany:
		add(remove, "the number of NATS consumers of %s is at %d %% of a stream's limit", owner, f.Amount)
	case unwanted:
		add("grove stream set USER PATH..., or a token with fewer paths; for new streams, set nats.account_streams to spaces",
			"no consumer asks for about %d %% of the messages in a NATS stream of %s, and storing them costs CPU and disk", f.Amount, owner)
	case splitGroup:
		group := "a NATS queue group of " + owner
		if f.Client != "" {
			group = fmt.Sprintf("the NATS queue group %q of %s, with the client %s,", f.Group, owner, f.Client)
		}
		add("let the workers share a durable pull consumer", "%s gets each change once for each member and login that it uses", group)
	case missedChanges:
		add(list, "%d %s may have missed changes", f.Amount, noun)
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
