package accountstreams

import (
	"testing"

	"github.com/grove-coordination/grove/adapters/nats/internal/embedded"
	"github.com/grove-coordination/grove/adapters/nats/internal/natstest"
)

func TestFeederTellsItsProgress(t *testing.T) {
	natstest.Run(t, func(t *testing.T) {
		server, err := embedded.Start(embedded.Config{Listen: "127.0.0.1:0", JetStream: true, StoreDir: t.TempDir(), Subject: "grove"}, quiet, nil)
		if err != nil {
			t.Fatal(err)
		}
		defer server.Stop()
		account, err := server.StreamAccounts().Open(7)
		if err != nil {
			t.Fatal(err)
		}
		if got := Filled(t.Context(), server, account); got != 0 {
			t.Errorf("without a feeder the stream has %d %%", got)
		}
		for percent, text := range map[int64]string{37: "37", 99: "99", 100: "true"} { // release 0.8.0 waits for "true"
			stop, err := answerReady(account, func() int64 { return percent })
			if err != nil {
				t.Fatal(err)
			}
			answer, err := account.JetStream.Conn().Request(readySubject, nil, readyTimeout)
			if got := Filled(t.Context(), server, account); err != nil || int64(got) != percent || string(answer.Data) != text {
				t.Errorf("at %d %% the stream has %d %%, and the answer is %+v: %v", percent, got, answer, err)
			}
			stop()
		}
	})
}
