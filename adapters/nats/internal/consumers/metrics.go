package consumers

import (
	"cmp"
	"maps"
	"slices"
	"strings"

	"github.com/grove-coordination/grove/sdk"
)

const (
	maxLabeled = 50  // accounts that the metrics name
	maxNamed   = 20  // silent consumers that the metrics name
	maxLabel   = 128 // bytes; see sdk.Metric

	// These values of the label account name no account.
	labelShared    = "(shared)"    // the shared stream, and its consumers without a known owner
	labelAnonymous = "(anonymous)" // the subscriptions of clients without an account
	labelOthers    = "(others)"    // the accounts beyond maxLabeled
)

// states lists the states in the order of total.unwell.
var states = [...]string{missedChanges, abandoned, nearLimit, lagging, noAnswer}

// total sums up some consumers.
type total struct {
	consumers   int
	inJetStream int // those of them that are no subscriptions
	deliveries  int // the most deliveries of a subscription's oldest unacknowledged change
	unwell      [len(states)]int
	unfinished  uint64  // the most messages that one of them has not finished
	limitUsed   float64 // the consumers of the fullest stream, as a fraction of their limit
	unwanted    float64 // the highest sample.unwanted of their streams
}

// totalOf returns the total of one consumer.
func totalOf(state string, unfinished uint64) total {
	t := total{consumers: 1, unfinished: unfinished}
	t.count(state)
	return t
}

// count adds one consumer to those in a state.
func (t *total) count(state string) {
	i := slices.Index(states[:], state)
	if i >= 0 {
		t.unwell[i]++
	}
}

func (t total) missed() int { return t.unwell[slices.Index(states[:], missedChanges)] }

// urgency returns a number that is higher for an account that needs more attention.
func (t total) urgency() float64 {
	return float64(slices.Max(t.unwell[:])) + max(t.limitUsed, t.unwanted/2)
}

// totals holds a total for each value of the label account.
type totals map[string]total

// add adds to the total of an account, which is "" for the shared stream.
func (all totals) add(account string, t total) {
	label := cmp.Or(labelOf(account), labelShared)
	sum := all[label]
	sum.consumers += t.consumers
	sum.inJetStream += t.inJetStream
	sum.deliveries = max(sum.deliveries, t.deliveries)
	for i, n := range t.unwell {
		sum.unwell[i] += n
	}
	sum.unfinished, sum.limitUsed = max(sum.unfinished, t.unfinished), max(sum.limitUsed, t.limitUsed)
	sum.unwanted = max(sum.unwanted, t.unwanted)
	all[label] = sum
}

func (all totals) addAll(more totals) {
	for account, t := range more {
		all.add(account, t)
	}
}

func labelOf(name string) string { return strings.ToValidUTF8(name[:min(len(name), maxLabel)], "") }

// faultMetrics names the first consumers that do not answer, and the servers that lack replicas.
func faultMetrics(streams []checked) (list []sdk.Metric) {
	silent := map[[2]string]int{}
	for _, s := range streams {
		for _, name := range s.silent {
			if len(silent) < maxNamed {
				silent[[2]string{cmp.Or(labelOf(s.owners[name]), labelShared), labelOf(name)}]++
			}
		}
	}
	for key, n := range silent {
		labels := map[string]string{"account": key[0], "consumer": key[1]}
		list = append(list, sdk.Metric{Name: "nats_consumers_silent", Labels: labels, Value: float64(n)})
	}
	for name, n := range missingReplicas(streams) {
		list = append(list, sdk.Metric{Name: "nats_missing_replicas", Labels: map[string]string{"server": labelOf(name)}, Value: float64(n)})
	}
	return list
}

// metrics returns the series of the accounts that need the most attention, and one set for all others.
func (all totals) metrics() (list []sdk.Metric) {
	ranked := slices.SortedFunc(maps.Keys(all), func(a, b string) int {
		// A loss comes first, because 'grove doctor' finds its owner by the label.
		return cmp.Or(cmp.Compare(all[b].missed(), all[a].missed()), cmp.Compare(all[b].urgency(), all[a].urgency()), cmp.Compare(a, b))
	})
	labeled := totals{}
	for i, account := range ranked {
		if i < maxLabeled || account == labelShared || account == labelAnonymous {
			labeled.add(account, all[account])
		} else {
			labeled.add(labelOthers, all[account])
		}
	}
	for _, account := range slices.Sorted(maps.Keys(labeled)) {
		t, labels := labeled[account], map[string]string{"account": account}
		list = append(list,
			sdk.Metric{Name: "nats_consumers", Labels: labels, Value: float64(t.consumers)},
			sdk.Metric{Name: "nats_consumers_in_jetstream", Labels: labels, Value: float64(t.inJetStream)},
			sdk.Metric{Name: "nats_consumers_max_deliveries", Labels: labels, Value: float64(t.deliveries)},
			sdk.Metric{Name: "nats_consumers_max_pending", Labels: labels, Value: float64(t.unfinished)},
			sdk.Metric{Name: "nats_consumers_unwanted_ratio", Labels: labels, Value: t.unwanted},
			sdk.Metric{Name: "nats_consumers_limit_ratio", Labels: labels, Value: t.limitUsed})
		for i, n := range t.unwell {
			labels := map[string]string{"account": account, "state": states[i]}
			list = append(list, sdk.Metric{Name: "nats_consumers_unwell", Labels: labels, Value: float64(n)})
		}
	}
	return list
}
