package jsapi

import (
	"context"
	"testing"

	"github.com/nats-io/nats-server/v2/server"
)

// Grove gives a consumer up after a refusal, so an error that ends by itself must not count as a refusal.
func TestOnlyALastingErrorIsARefusal(t *testing.T) {
	for err, want := range map[error]bool{
		server.NewJSInsufficientResourcesError():         false,
		server.NewJSClusterNotAvailError():               false,
		context.DeadlineExceeded:                         false,
		server.NewJSConsumerReplicasExceedsStreamError(): true,
		server.NewJSMaximumConsumersLimitError():         true,
	} {
		if got := IsRefusal(err); got != want {
			t.Errorf("IsRefusal(%v) = %v", err, got)
		}
	}
}
