package embedded

import (
	"errors"
	"log/slog"
	"testing"

	"github.com/nats-io/nats-server/v2/server"

	"github.com/grove-coordination/grove/adapters/nats/internal/natstest"
)

func TestSubscriptionsAreKnownOnlyIfTheMonitoringShowsThem(t *testing.T) {
	for _, want := range []error{nil, errHiddenSubscription} {
		natstest.Run(t, func(t *testing.T) {
			s, err := Start(Config{Listen: "127.0.0.1:0", Subject: "grove"}, slog.New(slog.DiscardHandler), nil)
			noError(t, err)
			defer s.Stop()
			all := s.Subscriptions()
			_, err = all.exporter()
			noError(t, err)
			if want != nil { // the imports bypass the monitored account
				other, _ := s.NATS.LookupOrRegisterAccount("other")
				all.exporter = func() (*server.Account, error) { return other, other.AddStreamExport(all.subject, nil) }
			}
			for range 2 {
				_, _, err = all.Version()
				if !errors.Is(err, want) {
					t.Errorf("got %v, want %v", err, want)
				}
			}
		})
	}
}
