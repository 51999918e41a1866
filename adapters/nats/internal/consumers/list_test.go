package consumers

import (
	"context"
	"testing"

	"github.com/nats-io/nats.go/jetstream"
)

// answering is a JetStream whose stream has the consumers "a" and "b", and lists the given answers.
type answering struct {
	jetstream.JetStream
	answers nameLister
	group   *jetstream.ClusterInfo // of the stream
}

func (a answering) Stream(context.Context, string) (jetstream.Stream, error) {
	return answeringStream{answers: a.answers, group: a.group}, nil
}

type answeringStream struct {
	jetstream.Stream
	answers nameLister
	group   *jetstream.ClusterInfo
}

func (s answeringStream) CachedInfo() *jetstream.StreamInfo {
	return &jetstream.StreamInfo{Cluster: s.group, Config: jetstream.StreamConfig{Replicas: 3}, State: jetstream.StreamState{Consumers: 2}}
}

func (s answeringStream) ListConsumers(context.Context) jetstream.ConsumerInfoLister {
	return s.answers
}

func (answeringStream) ConsumerNames(context.Context) jetstream.ConsumerNameLister {
	return nameLister{"a", "b"}
}

type nameLister []string

func (nameLister) Err() error { return nil }

func (l nameLister) Name() <-chan string {
	names := make(chan string, len(l))
	defer close(names)
	for _, name := range l {
		names <- name
	}
	return names
}

func (l nameLister) Info() <-chan *jetstream.ConsumerInfo {
	infos := make(chan *jetstream.ConsumerInfo, len(l))
	defer close(infos)
	for _, name := range l {
		infos <- &jetstream.ConsumerInfo{Name: name}
	}
	return infos
}

func TestDuplicateDoesNotHideASilentConsumer(t *testing.T) {
	m := Manager{Inspector: &Inspector{Monitor: &Monitor{}, Streams: func(context.Context) ([]Stream, error) {
		return []Stream{{JetStream: answering{answers: nameLister{"a", "a"}}}}, nil
	}}}
	got := m.List(t.Context(), Viewer{All: true}, nil)
	if len(got.Consumers) != 2 || got.Consumers[0].Name != "b" || got.Consumers[0].State != noAnswer ||
		got.Note != `some consumers cannot be read now: "b" does not answer` {
		t.Errorf("got %+v", got)
	}
	if got := m.List(t.Context(), Viewer{Streams: []int64{7}}, nil); len(got.Consumers) != 0 || got.Note != "" {
		t.Errorf("another team gets %+v", got)
	}
}
