package http_test

import (
	"context"
	"fmt"
	nethttp "net/http"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/grove-coordination/grove/adapters/http"
	"github.com/grove-coordination/grove/core"
	"github.com/grove-coordination/grove/sdk"
	"github.com/grove-coordination/grove/sdk/shared/simtest"
)

// lacksReceipt fails the test unless the server says that it does not know the outcome of the caller's request.
func (a *api) lacksReceipt() {
	a.t.Helper()
	got := a.send("GET", "/console/answer", "")
	if got.status != 404 || !strings.Contains(got.text, `"unknown_outcome":true`) {
		a.t.Errorf("%d %s, want an unknown outcome", got.status, got.text)
	}
}

func TestSenderGetsTheAnswerToItsWriteAgain(t *testing.T) {
	simtest.Run(t, func(t *testing.T) {
		ann := serve(t, open(t, core.Config{}), http.Config{}).as("ann", "secret")
		const job = `{"path":"/job"}`
		for i, status := range []int{201, 409} {
			sender := ann.with("Grove-Request", fmt.Sprint(i))
			sender.lacksReceipt()
			first := sender.send("POST", "/v1/node", job)
			for _, again := range []answer{sender.send("GET", "/console/answer", ""), sender.send("POST", "/v1/node", job)} {
				if again.status != status || again.text != first.text {
					t.Errorf("%d %s, want %d %s", again.status, again.text, status, first.text)
				}
			}
			sender.as("ann", "guess").lacksReceipt()
			sender.as("", "").lacksReceipt()
		}

		ann.ask("DELETE", "/v1/node?path=/job", "", nil)
		refused := ann.with("Grove-Request", "1")
		refused.fails("POST", "/v1/node", job, 409, "NodeExists") // the repeat is no new write
		ann.fails("GET", "/v1/node?path=/job", "", 404, "NoNode")
		time.Sleep(10 * time.Minute)
		refused.lacksReceipt()
	})
}

func TestReceiptsAreLimitedAndHaveNoToken(t *testing.T) {
	simtest.Run(t, func(t *testing.T) {
		a := serve(t, open(t, core.Config{}), http.Config{}).as("super", "admin")
		a.ask("POST", "/v1/users", `{"name":"ann"}`, nil)
		a.with("Grove-Request", "token").ask("POST", "/v1/tokens", `{"user":"ann","ttl":60000}`, nil)
		a.with("Grove-Request", "token").lacksReceipt()

		path := `"path":"/` + strings.Repeat("x", 1000) + `"`
		a.ask("POST", "/v1/node", "{"+path+"}", nil)
		checks := func(count int) string { // its answer has about so many kilobytes
			return `{"ops":[` + strings.Repeat(`{"op":"check",`+path+`},`, count) + `{"op":"check","path":"/"}]}`
		}
		large := a.with("Grove-Request", "large")
		large.ask("POST", "/v1/multi", checks(80), nil)
		large.has("GET", "/console/answer", "", "{}")
		for i := range 25 {
			a.with("Grove-Request", fmt.Sprint(i)).ask("POST", "/v1/multi", checks(50), nil)
		}
		large.lacksReceipt()
		a.with("Grove-Request", "24").has("GET", "/console/answer", "", `"zxid"`)
	})
}

// slowOpener opens no session until its channel is closed.
type slowOpener struct {
	*core.Node
	resume chan struct{}
}

func (h slowOpener) Open(ctx context.Context, login sdk.Login) (sdk.Session, error) {
	<-h.resume
	return h.Node.Open(ctx, login)
}

func TestWriteWithAnIDOutlastsItsConnection(t *testing.T) {
	simtest.Run(t, func(t *testing.T) {
		host := slowOpener{open(t, core.Config{}), make(chan struct{})}
		a := serve(t, host, http.Config{}).with("Grove-Request", "lost")
		ctx, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		request, err := nethttp.NewRequestWithContext(ctx, "POST", a.url+"/v1/node", strings.NewReader(`{"path":"/job"}`))
		if err != nil {
			t.Fatal(err)
		}
		request.Header = a.with("Content-Type", "application/json").header
		if _, err := a.client.Do(request); err == nil {
			t.Fatal("the request has got an answer")
		}
		synctest.Wait()
		time.AfterFunc(time.Second, func() { close(host.resume) })
		if got := a.send("GET", "/console/answer", ""); got.status != 201 {
			t.Errorf("%d %s", got.status, got.text)
		}
	})
}
