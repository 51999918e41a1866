//go:build slow

package backlog

import (
	"encoding/json"
	"errors"
	"fmt"
	"reflect"
	"testing"
	"time"

	"github.com/nats-io/nats-server/v2/server"
	"github.com/nats-io/nats.go/jetstream"

	"github.com/grove-coordination/grove/sdk"
)

var filters = [][]string{
	nil, {"grove.>"}, {"grove.*.a.>"}, {"grove.changed.b"}, {"grove.*.*.n1"}, {"grove.deleted.>", "grove.created.b.*"}, {"grove.created.none"},
}

func TestASurveyAnswersAsTheFilledStreamDoes(t *testing.T) {
	w := openTree(t)
	w.do(create("/old", ""))
	floor := w.config().Until
	w.writeHistory(4)
	start := time.Now().Add(-time.Hour).UnixMilli()
	for name, change := range map[string]func(*Config){
		"all":  func(*Config) {},
		"json": func(c *Config) { c.Format.Body, c.Format.Details, c.Format.MaxPayload = "json", true, smallPayload },
		"full": func(c *Config) { c.MaxBytes = 300_000 },
		"filter": func(c *Config) {
			c.Filter, c.Before = filterOf(t, []string{"/a/**"}, nil), time.UnixMilli(start).Add(time.Hour/2)
		},
		"gap":   func(c *Config) { c.Host.(*editedHost).floor = floor },
		"empty": func(c *Config) { c.Until = 0 },
	} {
		t.Run(name, func(t *testing.T) {
			c, b := w.config(), startBroker(t, 0)
			c.Host = &editedHost{Host: c.Host, edit: func(txn *sdk.Transaction) error { txn.Time = start + (txn.Zxid-floor)/2; return nil }}
			change(&c)
			index, err := Survey(t.Context(), c)
			check(t, err)
			b.fill(c)
			state := b.stream().CachedInfo().State
			if !reflect.DeepEqual(index.State(), state) {
				t.Fatalf("the survey has\n%+v, and the stream\n%+v", index.State(), state)
			}
			sequences := []uint64{1, max(state.FirstSeq, 2) - 1, state.FirstSeq + 1, state.FirstSeq + 20, max(state.LastSeq, 1), state.LastSeq + 1, 9999}
			times := []time.Time{time.Unix(1, 0), time.UnixMilli(start + 70), state.FirstTime, state.LastTime, time.Now()}
			comparePending(t, index, b, sequences, times)
			compareGet(t, index, b, sequences, times)
		})
	}
}

func comparePending(t *testing.T, index *Index, b *broker, sequences []uint64, times []time.Time) {
	configs := []jetstream.ConsumerConfig{
		{}, {DeliverPolicy: jetstream.DeliverNewPolicy}, {DeliverPolicy: jetstream.DeliverLastPolicy}, {DeliverPolicy: jetstream.DeliverLastPerSubjectPolicy},
	}
	for _, sequence := range sequences {
		configs = append(configs, jetstream.ConsumerConfig{DeliverPolicy: jetstream.DeliverByStartSequencePolicy, OptStartSeq: sequence})
	}
	for _, at := range times {
		configs = append(configs, jetstream.ConsumerConfig{DeliverPolicy: jetstream.DeliverByStartTimePolicy, OptStartTime: &at})
	}
	for _, config := range configs {
		for _, filter := range filters {
			if config.FilterSubjects, config.MemoryStorage = filter, true; filter == nil && config.DeliverPolicy == jetstream.DeliverLastPerSubjectPolicy {
				continue // the server refuses it
			}
			consumer, err := b.js.CreateConsumer(t.Context(), spec.Name, config)
			check(t, err)
			if got, want := index.Pending(config), consumer.CachedInfo().NumPending; got != want {
				t.Errorf("%v %d %v %s: %d messages are pending, want %d", config.DeliverPolicy, config.OptStartSeq, config.OptStartTime, filter, got, want)
			}
		}
	}
}

func compareGet(t *testing.T, index *Index, b *broker, sequences []uint64, times []time.Time) {
	subjects := []string{"", "grove.>", "grove.*.a.>", "grove.changed.b", "grove.created.none"}
	starts := []*time.Time{nil}
	for _, at := range times {
		starts = append(starts, &at)
	}
	requests := []server.JSApiMsgGetRequest{{Seq: 5, NoHeaders: true}, {Seq: 5, Batch: 2}, {Seq: 5, LastFor: ">"}, {Seq: 5, StartTime: starts[1]}}
	for _, subject := range subjects {
		requests = append(requests, server.JSApiMsgGetRequest{LastFor: subject})
		for _, sequence := range sequences {
			requests = append(requests, server.JSApiMsgGetRequest{Seq: sequence, NextFor: subject})
		}
		for _, at := range starts {
			requests = append(requests, server.JSApiMsgGetRequest{StartTime: at, NextFor: subject})
		}
	}
	for _, request := range requests {
		asked, err := json.Marshal(request)
		check(t, err)
		want, err := b.conn.Request(fmt.Sprintf(server.JSApiMsgGetT, spec.Name), asked, patience)
		check(t, err)
		answer := server.JSApiMsgGetResponse{ApiResponse: server.ApiResponse{Type: server.JSApiMsgGetResponseType}}
		if answer.Message, err = index.Get(t.Context(), request); err != nil && !errors.As(err, &answer.Error) {
			t.Fatalf("%s: %v", asked, err)
		}
		if got, _ := json.Marshal(answer); string(got) != string(want.Data) {
			t.Errorf("%s: the survey answers\n%.700s\nand the stream\n%.700s", asked, got, want.Data)
		}
	}
}
