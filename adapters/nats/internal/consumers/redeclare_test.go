package consumers

import (
	"encoding/json"
	"log/slog"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/nats-io/nats-server/v2/server"
	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"

	"github.com/grove-coordination/grove/adapters/nats/internal/natstest"
)

// A mock of JetStream answers the declarations of a saved consumer that has three replicas.
func TestSavedConsumerOutlivesALackOfServers(t *testing.T) {
	tooFew, tooMany := server.NewJSInsufficientResourcesError(), server.NewJSConsumerReplicasExceedsStreamError()
	refused := server.NewJSMaximumConsumersLimitError()
	for name, c := range map[string]struct {
		answers  []*server.ApiError
		replicas []int // of the requests
		retry    bool
		logged   string
	}{
		"all servers are online":       {[]*server.ApiError{nil}, []int{3}, false, ""},
		"a majority is offline":        {[]*server.ApiError{tooFew, tooFew}, []int{3, 0}, true, ""},
		"the stream lacks a replica":   {[]*server.ApiError{tooFew, nil}, []int{3, 0}, false, "must leave num_replicas out"},
		"the new cluster is smaller":   {[]*server.ApiError{tooMany, nil}, []int{3, 0}, false, "must leave num_replicas out"},
		"NATS refuses it in every way": {[]*server.ApiError{refused, refused}, []int{3, 0}, false, "must declare it again"},
	} {
		natstest.Subtest(t, name, func(t *testing.T) {
			js, requests := mockJetStream(t, c.answers)
			var log strings.Builder
			r := recorder{Recorded: Recorded{Name: "GROVE", JetStream: js}, log: slog.New(slog.NewTextHandler(&log, nil))}
			err := r.declare(t.Context(), "mine", savedConsumer{Config: json.RawMessage(`{"durable_name":"mine","num_replicas":3}`)})
			var replicas []int
			for len(requests) > 0 {
				replicas = append(replicas, (<-requests).Config.Replicas)
			}
			if (err != nil) != c.retry || !slices.Equal(replicas, c.replicas) {
				t.Errorf("got %v after requests for %v replicas", err, replicas)
			}
			if !strings.Contains(log.String(), c.logged) || c.logged == "" && log.Len() > 0 {
				t.Errorf("the log has %q, want %q", log.String(), c.logged)
			}
		})
	}
}

// mockJetStream starts a server without JetStream, at which a subscriber answers the requests for consumers.
func mockJetStream(t *testing.T, answers []*server.ApiError) (jetstream.JetStream, <-chan server.CreateConsumerRequest) {
	check := func(err error) {
		if err != nil {
			t.Fatal(err)
		}
	}
	options := &server.Options{Host: "127.0.0.1", Port: server.RANDOM_PORT, NoLog: true, NoSigs: true, NoSystemAccount: true}
	s, err := server.NewServer(options)
	check(err)
	natstest.Listen(t, s, options)
	s.Start()
	t.Cleanup(func() { s.Shutdown(); s.WaitForShutdown() })
	if !s.ReadyForConnections(time.Minute) {
		t.Fatal("the NATS server does not start")
	}
	conn, err := natstest.Connect(s.ClientURL())
	check(err)
	t.Cleanup(conn.Close)
	requests := make(chan server.CreateConsumerRequest, len(answers))
	_, err = conn.Subscribe(server.JSApiPrefix+".CONSUMER.CREATE.>", func(msg *nats.Msg) {
		var request server.CreateConsumerRequest
		if err := json.Unmarshal(msg.Data, &request); err != nil || len(answers) == 0 {
			t.Errorf("unexpected request %s", msg.Data)
			return
		}
		requests <- request
		reply, _ := json.Marshal(server.ApiResponse{Error: answers[0]})
		answers = answers[1:]
		_ = msg.Respond(reply) // the request times out after a failure
	})
	check(err)
	js, err := jetstream.New(conn)
	check(err)
	return js, requests
}
