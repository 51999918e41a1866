package usage

import (
	"regexp"
	"unicode/utf8"

	"github.com/grove-coordination/grove/sdk"
)

// A use crosses an [sdk.Meter] as two metrics with the same labels: resource, and user or space.
const (
	amountMetric = "owner_use"
	limitMetric  = "owner_limit"
)

const (
	maxReported   = 300 // uses of a frontend, which leaves it 400 of its 1,000 metrics
	maxLabelBytes = 128
)

// userLabels hold the parts of a user's name, which can be longer than the value of a label.
var userLabels = []string{"user", "user_2", "user_3", "user_4", "user_5"}

var resourceName = regexp.MustCompile(`^[a-z][a-z0-9_]{0,63}$`)

// Metrics returns uses in the form in which a frontend adds them to the result of its [sdk.Meter]. Of more than 300 uses,
// it keeps the fullest of each resource.
func Metrics(uses []Use) []sdk.Metric {
	if len(uses) > maxReported {
		uses = Fullest(uses, maxReported/len(Fullest(uses, 1)))
	}
	metrics := make([]sdk.Metric, 0, 2*len(uses))
	for _, use := range uses {
		labels := labelsOf(use)
		metrics = append(metrics,
			sdk.Metric{Name: amountMetric, Labels: labels, Value: float64(use.Amount)},
			sdk.Metric{Name: limitMetric, Labels: labels, Value: float64(use.Limit)})
	}
	return metrics
}

func labelsOf(use Use) map[string]string {
	labels := map[string]string{"resource": string(use.Resource)}
	if use.Space != "" {
		labels["space"] = use.Space
	}
	for i, rest := 0, use.User; rest != "" && i < len(userLabels); i++ {
		end := min(len(rest), maxLabelBytes)
		for end > 0 && end < len(rest) && !utf8.RuneStart(rest[end]) {
			end--
		}
		labels[userLabels[i]], rest = rest[:end], rest[end:]
	}
	return labels
}

// IsUse reports whether a metric is a part of a use. The server does not export those as they are, since they name users.
func IsUse(m sdk.Metric) bool {
	return (m.Name == amountMetric || m.Name == limitMetric) && resourceName.MatchString(m.Labels["resource"])
}

// FromMetrics returns the uses among the metrics of a frontend.
func FromMetrics(metrics []sdk.Metric) []Use {
	var uses []Use
	places := map[Use]int{} // in uses, by resource and owner
	for _, m := range metrics {
		if !IsUse(m) {
			continue
		}
		key := Use{Resource: Resource(m.Labels["resource"]), Space: m.Labels["space"]}
		for _, label := range userLabels {
			key.User += m.Labels[label]
		}
		i, known := places[key]
		if !known {
			i, places[key] = len(uses), len(uses)
			uses = append(uses, key)
		}
		if m.Name == amountMetric {
			uses[i].Amount = int64(m.Value)
		} else {
			uses[i].Limit = int64(m.Value)
		}
	}
	return uses
}
