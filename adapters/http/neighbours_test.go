package http_test

import (
	"bufio"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"net"
	nethttp "net/http"
	"os"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/grove-coordination/grove/adapters/http"
	"github.com/grove-coordination/grove/core"
	"github.com/grove-coordination/grove/sdk"
	"github.com/grove-coordination/grove/sdk/budget"
	"github.com/grove-coordination/grove/sdk/shared/simtest"
)

// begin sends the beginning of a request on a new connection, and reads nothing.
func (a *api) begin(format string, args ...any) net.Conn {
	conn := simtest.Dial(a.t, strings.TrimPrefix(a.url, "http://"))
	a.t.Cleanup(func() { conn.Close() })
	_, _ = fmt.Fprintf(conn, format, args...) // the server may have given the client up
	return conn
}

const (
	get    = "GET %s HTTP/1.1\r\nHost: localhost\r\n\r\n"
	upload = "%s HTTP/1.1\r\nHost: localhost\r\nContent-Type: application/json\r\nContent-Length: 1000000\r\n\r\n%s"
)

// within fails the test if requests take longer than so much virtual time.
func within(t *testing.T, limit time.Duration, requests func()) {
	t.Helper()
	synctest.Wait()
	began := time.Now()
	if requests(); time.Since(began) > limit {
		t.Errorf("the requests have waited for %v", time.Since(began))
	}
}

// budgeted is a host whose gate shows its budget.
type budgeted struct {
	*core.Node
	*budget.Budget
}

type budgetedClient struct {
	sdk.Client
	account *budget.Account
}

func (c budgetedClient) Hold() sdk.Hold { return c.account.Hold() }
func (c budgetedClient) Close()         { c.account.Close() }

func (b budgeted) Admit(frontend, address string, disconnect func(error)) sdk.Client {
	return budgetedClient{sdk.UnimplementedHost{}.Admit(frontend, address, nil), b.Budget.Open(address, disconnect)}
}

func (b budgeted) Open(ctx context.Context, login sdk.Login) (sdk.Session, error) {
	login.Client = nil
	return b.Node.Open(ctx, login)
}

func serveWithBudget(t *testing.T, limit int64) (*api, *budget.Budget) {
	host := budgeted{open(t, core.Config{}), budget.New(limit)}
	go host.Budget.Run(t.Context())
	return serve(t, host, http.Config{Subtrees: emptyExport{}}), host.Budget
}

// TestStalledUploads: requests whose bodies do not arrive take no place of any kind, even from their own login.
func TestStalledUploads(t *testing.T) {
	simtest.Run(t, func(t *testing.T) {
		a := serve(t, open(t, core.Config{}), http.Config{Subtrees: emptyExport{}})
		held := a.take(a.lease())
		for _, address := range []string{"PUT /v1/data?path=/a", "PUT /v1/lease?lease=" + held.Lease, "POST /v1/import", "GET /v1/snapshot?path=/"} {
			for range 260 {
				a.begin(upload, address, "{")
			}
		}
		within(t, time.Second, func() {
			a.ask("PUT", "/v1/lease?lease="+held.Lease, "", nil)
			a.ask("PUT", "/v1/data?path=/b&create=true", "x", nil)
			a.ask("GET", "/v1/export?path=/b", "", nil)
			a.ask("GET", "/v1/snapshot?path=/b", "", nil)
			a.has("DELETE", held.release(), "", `"released":true`)
		})
	})
}

// emptyExport is a Subtrees whose export is 2 MiB of blanks.
type emptyExport struct{ http.Subtrees }

func (emptyExport) Export(context.Context, http.Caller, http.ExportOptions) (*http.Exported, error) {
	return &http.Exported{File: strings.Repeat(" ", 2<<20)}, nil
}

// TestUnreadAnswers: a client that reads no export and no snapshot keeps nobody from getting one.
func TestUnreadAnswers(t *testing.T) {
	simtest.Run(t, func(t *testing.T) {
		a := serve(t, open(t, core.Config{}), http.Config{Subtrees: emptyExport{}})
		for i := range 3 {
			a.ask("PUT", fmt.Sprint("/v1/data?create=true&path=/big/", i), strings.Repeat("x", 500_000), nil)
		}
		for range 2 {
			a.begin(get, "/v1/export?path=/big")
			a.begin(get, "/v1/snapshot?path=/big")
		}
		within(t, time.Second, func() { a.ask("GET", "/v1/export?path=/big", "", nil) })
		within(t, 3*time.Second, func() { a.ask("GET", "/v1/snapshot?path=/big/0", "", nil) })
	})
}

// TestManyWatches: a client that opens watches without end leaves places for others.
func TestManyWatches(t *testing.T) {
	simtest.Run(t, func(t *testing.T) {
		a := serve(t, open(t, core.Config{}), http.Config{})
		for range 780 {
			a.begin(get, "/v1/watch")
		}
		time.Sleep(time.Second)
		within(t, time.Second, func() { a.as("bob", "x").watch("", "").want("ready", "") })
	})
}

// TestRenewalsPassWrites: the session of a login hangs in a write, and all its places are taken. Its lease is renewed and
// its lock is released all the same.
func TestRenewalsPassWrites(t *testing.T) {
	simtest.Run(t, func(t *testing.T) {
		stuck := make(chan struct{})
		defer close(stuck)
		a := serve(t, tampering{open(t, core.Config{}), func(op *sdk.Op) {
			if op.Path == "/slow" {
				<-stuck
			}
		}}, http.Config{})
		held := a.take(a.lease())
		for range 300 {
			a.begin("PUT /v1/data?path=/slow HTTP/1.1\r\nHost: localhost\r\n\r\n")
		}
		within(t, time.Second, func() {
			a.ask("PUT", "/v1/lease?lease="+held.Lease, "", nil)
			a.has("DELETE", held.release(), "", `"released":true`)
			a.as("bob", "x").ask("PUT", "/v1/data?path=/b&create=true", "x", nil)
		})
	})
}

// TestBudget: whatever a client leaves half done counts against the budget, and the server frees it when the budget is used
// up.
func TestBudget(t *testing.T) {
	const limit = 8 << 20
	for name, test := range map[string]struct {
		use     sdk.MemoryUse
		request string
		count   int
	}{
		"connections": {sdk.ForRequest, "GET", 300},
		"headers":     {sdk.ForRequest, "GET / HTTP/1.1\r\n" + strings.Repeat("A: "+strings.Repeat("b", 33)+"\r\n", 400), 50},
		"bodies":      {sdk.ForRequest, fmt.Sprintf(upload, "PUT /v1/data?path=/a", strings.Repeat("x", 600_000)), 12},
		"replies":     {sdk.ForReply, fmt.Sprintf(get, "/v1/node?path=/big&encoding=base64"), 8},
		"events":      {sdk.ForReply, fmt.Sprintf(get, "/v1/watch?since=0&data=true"), 12},
	} {
		t.Run(name, func(t *testing.T) {
			simtest.Run(t, func(t *testing.T) {
				a, memory := serveWithBudget(t, limit)
				big := strings.Repeat("x", 900_000)
				for range 2 {
					a.ask("PUT", "/v1/data?create=true&path=/big", big, nil)
				}
				a.begin("%s", test.request)
				time.Sleep(100 * time.Millisecond)
				if one := memory.Used(test.use); one*int64(test.count) < limit {
					t.Errorf("one request counts with %d bytes", one)
				}
				for range test.count {
					a.begin("%s", test.request)
				}
				time.Sleep(4 * time.Second) // less than any timeout
				if used := memory.Used(test.use); used >= limit {
					t.Errorf("the clients hold %d bytes", used)
				}
				a.client.CloseIdleConnections()
				within(t, 2*time.Second, func() { a.ask("PUT", "/v1/data?path=/big", big, nil) })
				a.stop()
				time.Sleep(time.Second)
				for use := range sdk.ForState + 1 {
					if left := memory.Used(use); left != 0 {
						t.Errorf("%d bytes are left for %v", left, use)
					}
				}
			})
		})
	}
}

// TestUploadPaysAsItArrives: an announced length costs nothing, and a client that is given up learns why.
func TestUploadPaysAsItArrives(t *testing.T) {
	simtest.Run(t, func(t *testing.T) {
		a, memory := serveWithBudget(t, 4<<20)
		a.begin(upload, "PUT /v1/data?path=/a", "x")
		if synctest.Wait(); memory.Used(sdk.ForRequest) != 32<<10 {
			t.Errorf("one byte of a body counts with %d bytes", memory.Used(sdk.ForRequest))
		}
		answers := make(chan string, 5)
		var reading sync.WaitGroup
		defer reading.Wait()
		for range cap(answers) {
			conn := a.begin(upload, "PUT /v1/data?path=/a", strings.Repeat("x", 900_000))
			reading.Go(func() {
				if response, err := nethttp.ReadResponse(bufio.NewReader(conn), nil); err == nil {
					text, _ := io.ReadAll(response.Body)
					answers <- fmt.Sprint(response.StatusCode, " ", string(text))
				}
			})
		}
		if first := <-answers; !strings.HasPrefix(first, `503 {"error":"Busy"`) || !strings.Contains(first, "a request that it has not finished") {
			t.Error(first)
		}
	})
}

// TestLongLists: the items of a body or a file count before they are decoded, and an error quotes only part of a request.
func TestLongLists(t *testing.T) {
	simtest.Run(t, func(t *testing.T) {
		a, _ := serveWithBudget(t, 8<<20)
		ops := func(n int) string { return `{"ops":[{}` + strings.Repeat(",{}", n-1) + `]}` }
		a.fails("POST", "/v1/multi", ops(100_001), 413, "TooLarge")
		if message := a.fails("POST", "/v1/multi", ops(20_000), 503, "Busy"); !strings.Contains(message, "one client may take 4096 KiB") {
			t.Error(message)
		}
		a.fails("POST", "/v1/import", `{"data":"[`+strings.Repeat("a,", 50_000)+`]"}`, 503, "Busy")
		if message := a.fails("POST", "/v1/node", `{"path":"`+strings.Repeat("/a", 100_000)+`/"}`, 400, "BadArguments"); len(message) > 9000 {
			t.Errorf("the message has %d bytes", len(message))
		}
	})
}

// deaf is a connection that reads nothing more after so many bytes, until the test ends.
type deaf struct {
	net.Conn
	left  int
	ended <-chan struct{}
}

func (d *deaf) Read(into []byte) (int, error) {
	if d.left <= 0 {
		<-d.ended
	}
	n, err := d.Conn.Read(into)
	d.left -= n
	return n, err
}

// TestUnreadStreams: the server closes an HTTP/2 connection whose requests it gives up, because only that frees their
// replies.
func TestUnreadStreams(t *testing.T) {
	simtest.Run(t, func(t *testing.T) {
		certificate, authority := selfSigned(t, "server")
		host := budgeted{open(t, core.Config{}), budget.New(8 << 20)}
		go host.Budget.Run(t.Context())
		serve(t, host, http.Config{}).ask("PUT", "/v1/data?create=true&path=/big", strings.Repeat("x", 900_000), nil)
		a := serve(t, host, http.Config{TLS: &tls.Config{Certificates: []tls.Certificate{certificate}}})
		conn := a.begin("")
		client := &nethttp.Client{Transport: &nethttp.Transport{
			TLSClientConfig: &tls.Config{RootCAs: authority}, ForceAttemptHTTP2: true, MaxConnsPerHost: 1,
			DialContext: func(context.Context, string, string) (net.Conn, error) {
				return &deaf{conn, 50_000, t.Context().Done()}, nil
			},
		}}
		for range 12 {
			go func() { // ends with the test
				request, _ := nethttp.NewRequestWithContext(t.Context(), "GET", "https"+a.url[4:]+"/v1/data?path=/big", nil)
				_, _ = client.Do(request)
			}()
			synctest.Wait()
		}
		time.Sleep(5 * time.Second)
		_ = conn.SetReadDeadline(time.Now().Add(time.Second))
		if _, err := io.Copy(io.Discard, conn); errors.Is(err, os.ErrDeadlineExceeded) {
			t.Error("the connection is still open")
		}
	})
}

// slowExport is a Subtrees whose exports end when the channel is closed.
type slowExport struct {
	http.Subtrees
	done chan struct{}
}

func (s slowExport) Export(context.Context, http.Caller, http.ExportOptions) (*http.Exported, error) {
	<-s.done
	return &http.Exported{}, nil
}

// slowGuard admits each login when the channel is closed.
type slowGuard struct {
	sdk.LoginGuard
	done chan struct{}
}

func (s slowGuard) AdmitPassword(context.Context, sdk.LoginAttempt) error {
	<-s.done
	return nil
}

// TestWaitingIsNoStall: requests wait for a place and for the login guard while others use up the budget. They get their
// answers, and none keeps the right to exceed the budget while it waits.
func TestWaitingIsNoStall(t *testing.T) {
	simtest.Run(t, func(t *testing.T) {
		host, done := budgeted{open(t, core.Config{}), budget.New(8 << 20)}, make(chan struct{})
		go host.Budget.Run(t.Context())
		a := serve(t, host, http.Config{Subtrees: slowExport{done: done}, Logins: slowGuard{done: done}})
		a.begin(get, "/v1/export?path=/")
		synctest.Wait()
		waiting := []net.Conn{a.begin("GET /v1/node?path=/ HTTP/1.1\r\nHost: localhost\r\nAuthorization: Basic YTpi\r\n\r\n")}
		synctest.Wait()
		for range 2 {
			host.Budget.Open("other", func(error) {}).Hold().Note(sdk.ForWork, 4<<20)
		}
		waiting = append(waiting, a.begin(upload, "GET /v1/export?path=/", strings.Repeat(" ", 1_000_000)))
		time.Sleep(5 * time.Second)
		within(t, time.Second, func() { a.ask("PUT", "/v1/data?create=true&path=/big", strings.Repeat("x", 200_000), nil) })
		close(done)
		for i, conn := range waiting {
			if response, err := nethttp.ReadResponse(bufio.NewReader(conn), nil); err != nil || response.StatusCode != 200 {
				t.Errorf("request %d: %v, %v", i, response, err)
			}
		}
	})
}

// TestLargeTransactions: a watch gets a transaction that is larger than a client's memory, and a gap for one change that
// is. It goes on behind both.
func TestLargeTransactions(t *testing.T) {
	simtest.Run(t, func(t *testing.T) {
		node := open(t, core.Config{})
		writer, host := serve(t, node, http.Config{}), budgeted{node, budget.New(1 << 20)}
		go host.Budget.Run(t.Context())
		events := serve(t, host, http.Config{}).watch("data=true", "")
		events.want("ready", "")
		var ops, want []string
		for i := range 300 {
			ops = append(ops, fmt.Sprintf(`{"op":"create","path":"/%d","data":"%s"}`, i, strings.Repeat("x", 1000)))
			want = append(want, fmt.Sprint("created /", i))
		}
		writer.ask("POST", "/v1/multi", `{"ops":[`+strings.Join(ops, ",")+`]}`, nil)
		events.want("change", strings.Join(want, ", "))
		writer.ask("PUT", "/v1/data?path=/0", strings.Repeat("x", 300_000), nil)
		writer.ask("PUT", "/v1/data?path=/1", "x", nil)
		events.want("gap", "")
		events.want("change", "changed /1")
	})
}
