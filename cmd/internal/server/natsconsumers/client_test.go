package natsconsumers

import (
	"context"
	"encoding/json"
	"net"
	"testing"
	"testing/synctest"
)

// A listing skips the connection of a frontend that has ended, and fails if no other one comes.
func TestListingWaitsForTheNextFrontend(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		stale, ended := net.Pipe()
		_ = ended.Close()
		fresh, frontend := net.Pipe()
		waiting := make(chan net.Conn, 2)
		waiting <- stale
		waiting <- fresh
		client := New(func(ctx context.Context) (net.Conn, error) {
			select {
			case conn := <-waiting:
				return conn, nil
			case <-ctx.Done():
				return nil, ctx.Err()
			}
		})
		go func() { // it ends with the connection
			var asked json.RawMessage
			_ = json.NewDecoder(frontend).Decode(&asked)
			_, _ = frontend.Write(asked)
		}()
		got, err := client.List(t.Context(), false, []string{"ann"}, []int64{7})
		if string(got) != `{"All":false,"Accounts":["ann"],"Streams":[7]}` || err != nil {
			t.Errorf("the listing: %s, %v", got, err)
		}
		if got, err := client.List(t.Context(), true, nil, nil); err == nil {
			t.Errorf("without a frontend: %s", got)
		}
	})
}
