package doctor

import (
	"slices"
	"strings"
	"testing"

	"github.com/grove-coordination/grove/sdk"
)

func TestDoctorNamesTheOwnersOfConsumersOnlyToSuperusers(t *testing.T) {
	metric := func(name, account, state string, value float64) sdk.Metric {
		return sdk.Metric{Name: "nats_consumers_" + name, Labels: map[string]string{"account": account, "state": state}, Value: value}
	}
	probe := Probe{Vitals: Vitals{Frontends: []Frontend{{Name: natsFrontend, Consumers: ConsumerFaults([]sdk.Metric{
		metric("unwell", "ann", "abandoned", 1), metric("unwell", "ann", "lagging", 0), metric("limit_ratio", "ann", "", 0.79),
		metric("unwell", "(shared)", "abandoned", 2), metric("limit_ratio", "ben", "", 0.8),
	})}}}}
	check := func(p Probe, want ...string) {
		t.Helper()
		state := Warning
		if p.Partial { // the consumers of one team do not change the status of another
			state = OK
		}
		var found Findings
		checkConsumers(&found, []Probe{p, p})
		if !slices.EqualFunc(found, want, func(f Finding, text string) bool { return f.Text == text && f.State == state }) {
			t.Errorf("got %+v, want %q", found, want)
		}
	}
	check(probe.Redacted(), "3 NATS consumers of this cluster are abandoned", "the number of NATS consumers of this cluster is at 80 % of a stream's limit")
	check(probe, "1 NATS consumer of ann is abandoned", "2 NATS consumers of the shared stream are abandoned",
		"the number of NATS consumers of ben is at 80 % of a stream's limit")
}

func TestDoctorNamesStreamsThatStoreWhatNoConsumerAsksFor(t *testing.T) {
	var metrics []sdk.Metric
	for account, ratio := range map[string]float64{"ann": 0.95, "ben": 0.5} {
		metrics = append(metrics, sdk.Metric{Name: "nats_consumers_unwanted_ratio", Labels: map[string]string{"account": account}, Value: ratio})
	}
	var found Findings
	checkConsumers(&found, []Probe{{Vitals: Vitals{Frontends: []Frontend{{Name: natsFrontend, Consumers: ConsumerFaults(metrics)}}}}})
	const want = "no consumer asks for about 95 % of the messages in a NATS stream of ann, and storing them costs CPU and disk"
	if len(found) != 1 || found[0].State != OK || found[0].Text != want || !strings.HasPrefix(found[0].Help, "grove stream set") {
		t.Errorf("got %+v", found)
	}
}

func TestDoctorNamesAQueueGroupWithoutFailing(t *testing.T) {
	labels := map[string]string{"account": "ann", "group": "workers", "client": "at 10.0.0.1:5000"}
	faults := ConsumerFaults([]sdk.Metric{{Name: "nats_split_queue_groups", Labels: labels, Value: 1}})
	for want, visible := range map[string][]ConsumerFault{
		`the NATS queue group "workers" of ann, with the client at 10.0.0.1:5000, gets`: faults,
		"a NATS queue group of this cluster gets":                                       withoutOwners(faults),
	} {
		var found Findings
		checkConsumers(&found, []Probe{{Vitals: Vitals{Frontends: []Frontend{{Name: natsFrontend, Consumers: visible}}}}})
		if len(found) != 1 || found[0].State != OK || !strings.HasPrefix(found[0].Text, want) || !strings.Contains(found[0].Help, "pool") {
			t.Errorf("got %+v, want %s", found, want)
		}
	}
}

func TestDoctorDoesNotConfirmNATSWhileAConsumerIsSilent(t *testing.T) {
	probe := Probe{Vitals: Vitals{Frontends: []Frontend{{Name: natsFrontend, Consumers: ConsumerFaults([]sdk.Metric{
		{Name: "nats_consumers_unwell", Labels: map[string]string{"account": "ann", "state": "no_answer"}, Value: 1},
		{Name: "nats_consumers_silent", Labels: map[string]string{"account": "ann", "consumer": "worker"}, Value: 1},
		{Name: "nats_missing_replicas", Labels: map[string]string{"server": "n2"}, Value: 4},
	})}}}}
	const lack = "n2 lacks replicas of JetStream streams and consumers (4)"
	for want, p := range map[string]Probe{
		`1 JetStream consumer of ann does not answer: "worker"`: probe, "1 JetStream consumer of this cluster does not answer": probe.Redacted(),
	} {
		var found Findings
		checkJetStream(&found, []Probe{p, p})
		confirmFrontends(&found, []Probe{p, p})
		checkConsumers(&found, []Probe{p, p})
		if !slices.EqualFunc(found, []string{want, lack}, func(f Finding, text string) bool { return f.Text == text && f.State == Warning }) {
			t.Errorf("got %+v, want %s", found, want)
		}
	}
}

func TestDoctorNamesTheOwnerOfAChangeThatKeepsFailing(t *testing.T) {
	var metrics []sdk.Metric
	for account, deliveries := range map[string]float64{"(anonymous)": 12, "ben": 9} {
		metrics = append(metrics, sdk.Metric{Name: "nats_consumers_max_deliveries", Labels: map[string]string{"account": account}, Value: deliveries})
	}
	var found Findings
	checkConsumers(&found, []Probe{{Vitals: Vitals{Frontends: []Frontend{{Name: natsFrontend, Consumers: ConsumerFaults(metrics)}}}}})
	const want = "a subscription of clients without an account has got the same change 12 times"
	if len(found) != 1 || found[0].State != Warning || found[0].Text != want || !strings.Contains(found[0].Help, "seek NAME --skip") {
		t.Errorf("got %+v", found)
	}
}
