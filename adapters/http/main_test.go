package http_test

import (
	"bytes"
	"context"
	"encoding/json"
	"io"
	"log/slog"
	nethttp "net/http"
	"os"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/santhosh-tekuri/jsonschema/v6"
	"go.uber.org/goleak"

	"github.com/grove-coordination/grove/adapters/http"
	"github.com/grove-coordination/grove/core"
	"github.com/grove-coordination/grove/core/replica/disk/disktest"
	"github.com/grove-coordination/grove/sdk"
	"github.com/grove-coordination/grove/sdk/shared/simtest"
)

func TestMain(m *testing.M) {
	disktest.UseMemory()
	goleak.VerifyTestMain(m)
}

// superuser may do everything on the nodes of the tests. Its password is "admin".
var superuser = []sdk.Identity{{Scheme: "digest", ID: "super:xQJmxLMiHGwaqBvst5y6rkB6HQs="}}

// open opens a node that serves, for the time of the test.
func open(t testing.TB, cfg core.Config) *core.Node {
	t.Helper()
	cfg.ID, cfg.Dir, cfg.PeerListener, cfg.Super = "n1", t.TempDir(), simtest.Listen(t), superuser
	cfg.Disk, cfg.SegmentSize = disktest.New(), 1<<20
	node, err := core.Open(cfg)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if err := node.Close(); err != nil {
			t.Error(err)
		}
	})
	await(t, func() bool {
		status, err := node.Status(t.Context())
		return err == nil && status.Serving && node.Level() == core.FeatureLevel
	})
	return node
}

// await waits until a condition holds.
func await(t testing.TB, holds func() bool) {
	t.Helper()
	tick := time.NewTicker(time.Millisecond)
	defer tick.Stop()
	for end := time.Now().Add(time.Minute); !holds(); <-tick.C {
		if time.Now().After(end) {
			t.Fatal("it does not happen")
		}
	}
}

// api is a caller of a Server. Its requests and the answers are compared with the description.
type api struct {
	server         *http.Server
	t              testing.TB
	url            string
	user, password string
	header         nethttp.Header
	client         *nethttp.Client
	stop           func() // ends the server
}

// serve runs a Server for the time of the test.
func serve(t testing.TB, host sdk.Host, cfg http.Config) *api {
	t.Helper()
	cfg.Listener, cfg.Logger = simtest.Listen(t), slog.New(slog.DiscardHandler)
	server := http.New(cfg)
	ctx, cancel := context.WithCancel(context.Background())
	done := make(chan error, 1)
	go func() { done <- server.Serve(ctx, host) }()
	transport := &nethttp.Transport{DialContext: simtest.NetworkOf(t).DialContext}
	stop := sync.OnceFunc(func() {
		transport.CloseIdleConnections()
		cancel()
		if err := <-done; err != nil {
			t.Error(err)
		}
	})
	t.Cleanup(stop)
	return &api{t: t, server: server, stop: stop, url: "http://" + cfg.Listener.Addr().String(), client: &nethttp.Client{Transport: transport}}
}

// as is the same server for another caller.
func (a *api) as(user, password string) *api {
	other := *a
	other.user, other.password = user, password
	return &other
}

// with is the same caller with one more header in its requests.
func (a *api) with(key, value string) *api {
	other := *a
	other.header = a.header.Clone()
	if other.header == nil {
		other.header = nethttp.Header{}
	}
	other.header.Set(key, value)
	return &other
}

// answer is what a request gets.
type answer struct {
	status int
	header nethttp.Header
	text   string
}

// send sends a request. A body is sent as JSON unless the header says otherwise.
func (a *api) send(method, address, body string) answer {
	a.t.Helper()
	request, err := nethttp.NewRequestWithContext(a.t.Context(), method, a.url+address, strings.NewReader(body))
	if err != nil {
		a.t.Fatal(err)
	}
	if body != "" {
		request.Header.Set("Content-Type", "application/json")
	}
	for key := range a.header {
		request.Header.Set(key, a.header.Get(key))
	}
	if host := a.header.Get("Host"); host != "" {
		request.Host = host
	}
	if a.user != "" {
		request.SetBasicAuth(a.user, a.password)
	}
	response, err := a.client.Do(request)
	if err != nil {
		a.t.Fatal(err)
	}
	defer response.Body.Close()
	text, err := io.ReadAll(response.Body)
	if err != nil {
		a.t.Fatal(err)
	}
	got := answer{response.StatusCode, response.Header, string(text)}
	compare(a.t, request, body, got)
	return got
}

// ask sends a request that must succeed, and decodes the answer.
func (a *api) ask(method, address, body string, into any) {
	a.t.Helper()
	got := a.send(method, address, body)
	if got.status >= 300 {
		a.t.Fatalf("%s %.200s %.200s: %d %.300s", method, address, body, got.status, got.text)
	}
	if into != nil {
		if err := json.Unmarshal([]byte(got.text), into); err != nil {
			a.t.Fatal(err)
		}
	}
}

// fails sends a request that must fail with an error of this name, and returns the message.
func (a *api) fails(method, address, body string, status int, name string) string {
	a.t.Helper()
	got := a.send(method, address, body)
	var problem struct{ Error, Message string }
	if err := json.Unmarshal([]byte(got.text), &problem); err != nil || got.status != status || problem.Error != name || problem.Message == "" {
		a.t.Errorf("%s %s %.200s: %d %.300s, want %d %s", method, address, body, got.status, got.text, status, name)
	}
	return problem.Message
}

// operation is one method of an address in the description.
type operation struct {
	RequestBody *struct {
		Content map[string]struct{ Schema schema }
	}
	Responses map[string]struct {
		Content map[string]struct{ Schema schema }
	}
}

type schema struct {
	Ref string `json:"$ref"`
}

// described is openapi.json.
var described = func() (d struct {
	Paths map[string]map[string]operation
}) {
	text, err := os.ReadFile("openapi.json")
	if err != nil {
		panic(err)
	}
	if err := json.Unmarshal(text, &d); err != nil {
		panic(err)
	}
	return d
}()

// compiledSchemas has the schemas that were used so far, by reference.
var compiledSchemas sync.Map

// compile returns a schema of the description.
func (s schema) compile(t testing.TB) *jsonschema.Schema {
	t.Helper()
	if known, ok := compiledSchemas.Load(s.Ref); ok {
		return known.(*jsonschema.Schema)
	}
	file, err := os.Open("openapi.json")
	if err != nil {
		t.Fatal(err)
	}
	defer file.Close()
	document, err := jsonschema.UnmarshalJSON(file)
	if err != nil {
		t.Fatal(err)
	}
	compiler := jsonschema.NewCompiler()
	compiler.DefaultDraft(jsonschema.Draft2020)
	if err := compiler.AddResource("openapi.json", document); err != nil {
		t.Fatal(err)
	}
	compiled, err := compiler.Compile("openapi.json" + s.Ref)
	if err != nil {
		t.Fatal(err)
	}
	compiledSchemas.Store(s.Ref, compiled)
	return compiled
}

// check fails the test if a text does not fit the schema.
func (s schema) check(t testing.TB, text string) {
	t.Helper()
	if s.Ref == "" {
		return
	}
	value, err := jsonschema.UnmarshalJSON(bytes.NewReader([]byte(text)))
	if err == nil {
		err = s.compile(t).Validate(value)
	}
	if err != nil {
		t.Errorf("%.500s is not as %s: %v", text, s.Ref, err)
	}
}

// compare fails the test if an answer, or a request that has succeeded, is not as the description says.
func compare(t testing.TB, request *nethttp.Request, body string, got answer) {
	t.Helper()
	if got.status >= 400 {
		schema{"#/components/schemas/Problem"}.check(t, got.text)
		return
	}
	if request.URL.Path == "/console/answer" { // it is no part of the API
		return
	}
	method, known := described.Paths[request.URL.Path][strings.ToLower(request.Method)]
	if !known {
		t.Errorf("%s %s is not described", request.Method, request.URL.Path)
		return
	}
	response, known := method.Responses[jsonNumber(got.status)]
	content := response.Content[got.header.Get("Content-Type")]
	if _, there := response.Content[got.header.Get("Content-Type")]; !known || !there {
		t.Errorf("%s %s: status %d with %s is not described", request.Method, request.URL.Path, got.status, got.header.Get("Content-Type"))
	}
	content.Schema.check(t, got.text)
	if method.RequestBody != nil {
		method.RequestBody.Content[request.Header.Get("Content-Type")].Schema.check(t, body)
	}
}

func jsonNumber(n int) string {
	text, _ := json.Marshal(n)
	return string(text)
}
