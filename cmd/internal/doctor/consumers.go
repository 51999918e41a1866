package doctor

import (
	"fmt"
	"iter"
	"slices"
	"strings"

	"github.com/grove-coordination/grove/sdk"
)

const (
	tooMany          = "too_many" // the state of a stream that can take few more consumers
	maxConsumerUsage = 0.8        // fraction of a stream's limit of consumers

	unwanted    = "unwanted" // the state of a stream that mostly stores what no consumer asks for
	maxUnwanted = 0.75       // fraction of a stream's messages

	missedChanges = "missed_changes" // the state of a consumer whose stream has dropped changes that it may have needed

	splitGroup = "split_group" // the state of a plain queue group that can get duplicates

	noAnswer        = "no_answer"        // the state of a JetStream consumer without a leader
	missingReplicas = "missing_replicas" // the state of a NATS server that lacks replicas of streams or consumers

	failing       = "failing" // the state of a subscription that gets the same change again and again
	maxDeliveries = 10
)

// ConsumerFault counts the NATS consumers of one owner that need the same attention.
type ConsumerFault struct {
	Account string `json:"account,omitempty"` // the label of the metrics; empty for a caller that may not see it
	State   string `json:"state"`
	Amount  int    `json:"amount"` // of consumers; for too_many, in percent of their limit; for unwanted, of the messages

	Names  []string `json:"names,omitempty"`  // of some of the consumers, for no_answer
	Server string   `json:"server,omitempty"` // for missing_replicas

	// Group and Client name a subscriber, for split_group.
	Group  string `json:"group,omitempty"`
	Client string `json:"client,omitempty"`
}

// ConsumerFaults returns what the metrics of a NATS frontend say against its consumers.
func ConsumerFaults(metrics []sdk.Metric) (faults []ConsumerFault) {
	for _, m := range metrics {
		switch {
		case m.Name == "nats_consumers_unwell" && m.Value > 0:
			f := ConsumerFault{Account: m.Labels["account"], State: m.Labels["state"], Amount: int(m.Value)}
			if f.State == noAnswer {
				f.Names = silentConsumers(metrics, f.Account)
			}
			faults = append(faults, f)
		case m.Name == "nats_missing_replicas" && m.Value > 0:
			faults = append(faults, ConsumerFault{Server: m.Labels["server"], State: missingReplicas, Amount: int(m.Value)})
		case m.Name == "nats_consumers_max_deliveries" && m.Value >= maxDeliveries:
			faults = append(faults, ConsumerFault{Account: m.Labels["account"], State: failing, Amount: int(m.Value)})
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

// silentConsumers returns the sorted names of an account's consumers that do not answer.
func silentConsumers(metrics []sdk.Metric, account string) (names []string) {
	for _, m := range metrics {
		if m.Name == "nats_consumers_silent" && m.Labels["account"] == account {
			names = append(names, m.Labels["consumer"])
		}
	}
	slices.Sort(names)
	return names
}

// withoutOwners returns one fault for each state, for a caller that may not see the names of others.
func withoutOwners(faults []ConsumerFault) (merged []ConsumerFault) {
	for _, f := range faults {
		i := slices.IndexFunc(merged, func(m ConsumerFault) bool { return m.State == f.State && m.Server == f.Server })
		switch {
		case i < 0:
			merged = append(merged, ConsumerFault{State: f.State, Server: f.Server, Amount: f.Amount})
		case f.State == tooMany, f.State == unwanted, f.State == failing:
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
	for frontend, f := range distinctFaults(probes) {
		if f.State != noAnswer && f.State != missingReplicas {
			f.report(found, frontend)
		}
	}
}

// checkJetStream reports the consumers that do not answer, and the servers that lack replicas. No team causes these faults,
// so every caller gets a warning.
func checkJetStream(found *Findings, probes []Probe) {
	for frontend, f := range distinctFaults(probes) {
		check, owner, where := "nats", f.owner(), ""
		if frontend != natsFrontend {
			check = "frontends"
			owner = "the frontend " + frontend
			where = " for " + owner
		}
		names := ""
		if len(f.Names) > 0 {
			names = strings.Trim(fmt.Sprintf("%q", f.Names), "[]")
		}
		const help = "start the NATS servers that are down, and see 'grove nats consumer list'"
		switch {
		case f.State == noAnswer && f.Amount == 1:
			found.warn(check, help, "1 JetStream consumer of %s does not answer: %s", owner, names)
		case f.State == noAnswer:
			found.warn(check, help, "%d JetStream consumers of %s do not answer: %s", f.Amount, owner, names)
		case f.State == missingReplicas:
			found.warn(check, "keep the other servers running until it has them, and read its log if that lasts",
				"%s lacks replicas of JetStream streams and consumers%s (%d)", f.Server, where, f.Amount)
		}
	}
}

// distinctFaults returns each fault once, with the name of its frontend.
func distinctFaults(probes []Probe) iter.Seq2[string, ConsumerFault] {
	return func(yield func(string, ConsumerFault) bool) {
		seen := map[[4]string]bool{}
		for i := range probes {
			for _, frontend := range probes[i].Frontends {
				for _, f := range frontend.Consumers {
					key := [4]string{frontend.Name, f.Account, f.State, f.Server}
					if !seen[key] && !yield(frontend.Name, f) {
						return
					}
					seen[key] = true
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
		add("let the workers share a subscription, with the option pool", "%s gets each change once for each member and login that it uses", group)
	case failing:
		add(list+", then correct its program, or run grove nats consumer seek NAME --skip",
			"a subscription of %s has got the same change %d times", owner, f.Amount)
	case missedChanges:
		add(list, "%d %s may have missed changes", f.Amount, noun)
	case "abandoned":
		add(remove, "%d %s abandoned", f.Amount, consumers)
	case "near_limit":
		add(list, "%d %s near the limit beyond which Grove drops unread changes", f.Amount, consumers)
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
	case "(anonymous)":
		return "clients without an account"
	case "(others)":
		return "further accounts"
	}
	return f.Account
}
