//go:build slow && unix

package main

import (
	"bytes"
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"regexp"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/nats-io/nats.go"
	"google.golang.org/grpc/status"

	"github.com/grove-coordination/grove/sdk"
	"github.com/grove-coordination/grove/sdk/client"
	"github.com/grove-coordination/grove/sdk/shared/wire"
)

// gateRequests are the writes that every frontend sends, and what each must give. The patterns of the reply apply to
// "CODE TEXT". The node of each frontend is /etcd/NAME/NODE, which etcd's clients know as /NAME/NODE.
var gateRequests = []struct {
	reason, node string // the reason in the metric
	size         int
	reply, audit string
}{
	{"too_large", "large", 1792 << 10, `^-8 .*the request is too large`, `"result":"failure","error":"bad arguments","reason":"the request is too large`},
	{"forbidden", "closed", 1, `^-102 .*not authorized`, `"result":"failure","error":"not authorized"`},
	{"too_fast", "open", 1, `^$`, `"result":"success"`},
}

// gateFrontend says how a client uses one frontend.
type gateFrontend struct {
	name    string
	set     func(path string, data []byte) (reply string)
	deafen  func(path string) // adds a client that reads a node many times, and takes no reply
	replies map[string]string // by reason: the pattern of a reply that the protocol words differently
	unread  string            // the pattern of the metric or the log line for such a client, if it is not the gate's
}

func (s *reloadable) gateFrontends() []gateFrontend {
	return []gateFrontend{
		{name: "zookeeper", set: s.setByZooKeeper(), deafen: s.deafenZooKeeper},
		{name: "relaying", set: s.setByPlugin, deafen: func(path string) { s.send(http.MethodPost, s.frontendURL("relaying")+"/deaf?path="+path, nil) }},
		{
			name: "http", set: s.setByHTTP, deafen: s.deafenHTTP,
			// HTTP has its own numbers.
			replies: map[string]string{"too_large": `^413 .*the request is too large`, "forbidden": `^40[13] .*not authorized`},
		},
		{
			name: "etcd", set: s.setByEtcd(), deafen: s.deafenEtcd,
			// etcd's clients recognize an error by its exact text.
			replies: map[string]string{"too_large": `^InvalidArgument etcdserver: request is too large$`, "forbidden": `^PermissionDenied `},
			// The frontend uses the gate's budget, and counts for itself.
			unread: `grove_frontend_etcd_limited_total{.*result="disconnected"} [1-9]`,
		},
		{
			name: "nats", set: s.setByNATS(), deafen: s.deafenNATS,
			// The replies wait in the NATS server, which does not know that they come from Grove.
			unread: `a NATS client is disconnected, because it does not read`,
		},
	}
}

func TestEveryFrontendPassesTheSameGate(t *testing.T) {
	s := newReloadable(t)
	s.write("koanf.yaml", withEtcd+`
log.audit: audit.log
zookeeper.max_frame: 1MiB
session.max_write_rate: 2
memory: {limit: 384MiB, clients: 16MiB}
nats: {requests: true, writes: ["/etcd/**"]}
frontends: [{name: relaying, command: grove-relaying, grant: [read, write]}]`)
	s.start()
	frontends := s.gateFrontends()
	admin, err := s.dial("digest", "admin:secret")
	s.must(err)
	defer admin.Close()
	nodes := sdk.Op{Kind: sdk.OpMulti, Ops: []sdk.Op{{Kind: sdk.OpPut, Path: "/etcd/big", Data: bytes.Repeat([]byte("x"), 1e6)}}}
	for _, f := range frontends {
		for _, r := range gateRequests {
			put := sdk.Op{Kind: sdk.OpPut, Path: "/etcd/" + f.name + "/" + r.node, Data: []byte{}}
			if r.node == "closed" {
				put.ACL = []sdk.ACL{{Perms: sdk.PermRead, Identity: sdk.Anyone}}
			}
			nodes.Ops = append(nodes.Ops, put)
		}
	}
	_, err = admin.Do(s.ctx, nodes)
	s.must(err)

	limited := func(f gateFrontend, reason string) string {
		return fmt.Sprintf(`grove_gate_limited_total{frontend=%q,reason=%q} `, f.name, reason)
	}
	for _, r := range gateRequests {
		s.inParallel(frontends, func(f gateFrontend) {
			// Three times the rate comes at once, until the gate has slowed a write down.
			path, times := "/etcd/"+f.name+"/"+r.node, 1
			if r.reason == "too_fast" {
				times = 6
			}
			for again := true; again && s.ctx.Err() == nil; again = times > 1 && !s.shows(limited(f, r.reason)+"[1-9]") {
				s.inParallel(slices.Repeat([]gateFrontend{f}, times), func(f gateFrontend) {
					reply, want := f.set(path, bytes.Repeat([]byte("x"), r.size)), cmp.Or(f.replies[r.reason], r.reply)
					if !regexp.MustCompile(want).MatchString(reply) {
						t.Errorf("%s, %s: got %q, want %q", f.name, r.reason, reply, want)
					}
				})
			}
		})
		if t.Failed() {
			return
		}
		for _, f := range frontends {
			s.metric(limited(f, r.reason) + "[1-9]")
			s.expect(s.auditLine("/etcd/"+f.name+"/"+r.node), r.audit)
		}
	}

	// Clients that take no reply come until one of each frontend is disconnected. The others go on working.
	s.inParallel(frontends, func(f gateFrontend) {
		tick := time.NewTicker(250 * time.Millisecond)
		defer tick.Stop()
		for ; s.ctx.Err() == nil && !s.shows(cmp.Or(f.unread, limited(f, "unread")+"[1-9]")); <-tick.C {
			f.deafen("/etcd/big")
		}
	})
	for _, f := range frontends {
		s.until(f.name+" to disconnect a client", func() bool { return s.shows(cmp.Or(f.unread, limited(f, "unread")+"[1-9]")) })
		s.expect(f.set("/etcd/"+f.name+"/open", nil), `^$`)
		s.metric(fmt.Sprintf(`grove_gate_request_seconds_count{frontend=%q,kind="write"} [1-9]`, f.name))
	}
}

func (s *reloadable) inParallel(frontends []gateFrontend, do func(gateFrontend)) {
	var running sync.WaitGroup
	for _, f := range frontends {
		running.Go(func() { do(f) })
	}
	running.Wait()
}

// shows reports whether the metrics or the log have a pattern.
func (s *reloadable) shows(pattern string) bool {
	_, page := s.send(http.MethodGet, s.address("admin")+"/metrics", nil)
	return regexp.MustCompile(pattern).MatchString(page + s.logged())
}

// auditLine waits for the first line about a node that is not the superuser's.
func (s *reloadable) auditLine(path string) (found string) {
	s.t.Helper()
	s.until("the audit line of "+path, func() bool {
		text, _ := os.ReadFile(s.path("audit.log"))
		for line := range strings.Lines(string(text)) {
			if strings.Contains(line, `"znode":"`+path+`"`) && !strings.Contains(line, "admin") && !strings.Contains(line, `"operation":"check`) {
				found = line
				return true
			}
		}
		return false
	})
	return found
}

// send returns the status and the body of a reply, or 0 and the error.
func (s *reloadable) send(method, url string, body []byte) (int, string) {
	request, _ := http.NewRequestWithContext(s.ctx, method, url, bytes.NewReader(body))
	response, err := http.DefaultClient.Do(request)
	if err != nil {
		return 0, err.Error()
	}
	defer response.Body.Close()
	text, _ := io.ReadAll(response.Body)
	return response.StatusCode, string(text)
}

// sendAndForget opens a connection, and sends a greeting and then a request many times. It never reads.
func (s *reloadable) sendAndForget(url string, greeting, request []byte) {
	conn, err := net.Dial("tcp", url[strings.LastIndexByte(url, '/')+1:])
	if err != nil {
		s.t.Error(err)
		return
	}
	s.t.Cleanup(func() { _ = conn.Close() })
	_, _ = conn.Write(append(greeting, bytes.Repeat(request, deafReads)...))
}

func (s *reloadable) setByZooKeeper() func(string, []byte) string {
	c, err := client.Dial(s.ctx, client.Config{Servers: []string{s.address("ZooKeeper clients")}, Timeout: 40 * time.Second, RequestLimit: 4 << 20})
	s.must(err)
	s.t.Cleanup(func() { _ = c.Close() })
	return func(path string, data []byte) string {
		_, err := c.Do(s.ctx, sdk.Op{Kind: sdk.OpSetData, Path: path, Data: data, Version: sdk.AnyVersion})
		return inWords(err)
	}
}

func (s *reloadable) deafenZooKeeper(path string) {
	read, _ := wire.AppendRequest(nil, 1, &sdk.Op{Kind: sdk.OpGetData, Path: path})
	s.sendAndForget(s.address("ZooKeeper clients"), wire.AppendConnectRequest(nil, &wire.ConnectRequest{TimeoutMillis: 40_000, Password: make([]byte, 16)}), read)
}

func (s *reloadable) setByPlugin(path string, data []byte) string {
	_, reply := s.send(http.MethodPost, s.frontendURL("relaying")+"/set?path="+path, data)
	return reply
}

func (s *reloadable) setByHTTP(path string, data []byte) string {
	if code, reply := s.send(http.MethodPut, s.address("console, HTTP API")+"/v1/data?path="+path, data); code/100 != 2 {
		return fmt.Sprint(code, " ", strings.Join(strings.Fields(reply), " "))
	}
	return ""
}

func (s *reloadable) deafenHTTP(path string) {
	s.sendAndForget(s.address("console, HTTP API"), nil, []byte("GET /v1/data?path="+path+" HTTP/1.1\r\nHost: localhost\r\n\r\n"))
}

func (s *reloadable) setByEtcd() func(string, []byte) string {
	kv := s.etcdClient(nil)
	return func(path string, data []byte) string {
		if _, err := s.putKey(kv, strings.TrimPrefix(path, "/etcd"), string(data)); err != nil {
			return fmt.Sprint(status.Code(err), " ", status.Convert(err).Message())
		}
		return ""
	}
}

func (s *reloadable) deafenEtcd(path string) {
	body, _ := json.Marshal(map[string][]byte{"key": []byte(strings.TrimPrefix(path, "/etcd"))})
	s.sendAndForget(s.etcdURL(), nil, fmt.Appendf(nil, "POST /v3/kv/range HTTP/1.1\r\nHost: etcd\r\nContent-Length: %d\r\n\r\n%s", len(body), body))
}

func (s *reloadable) setByNATS() func(string, []byte) string {
	conn, err := connectNATS(s.frontendURL("nats"))
	s.must(err)
	s.t.Cleanup(conn.Close)
	s.until("the service", func() bool {
		_, err := conn.RequestWithContext(s.ctx, "grove-service.set", nil)
		return !errors.Is(err, nats.ErrNoResponders)
	})
	return func(path string, data []byte) string {
		body, _ := json.Marshal(map[string]string{"path": path, "data": string(data)})
		reply, err := conn.RequestWithContext(s.ctx, "grove-service.set", body)
		for err == nil && reply.Header.Get("Nats-Service-Error-Code") == "-4" { // a busy machine has exceeded the frontend's timeout
			reply, err = conn.RequestWithContext(s.ctx, "grove-service.set", body)
		}
		if err != nil {
			return err.Error()
		}
		return strings.TrimSpace(reply.Header.Get("Nats-Service-Error-Code") + " " + reply.Header.Get("Nats-Service-Error"))
	}
}

// deafenNATS asks once, and subscribes to the reply many times. So the backlog is there at once, before nats-server's own
// timeout ends the connection, however slowly the service answers.
func (s *reloadable) deafenNATS(path string) {
	inbox, body := nats.NewInbox(), `{"path":"`+path+`"}`
	script := []byte("CONNECT {\"verbose\":false}\r\n")
	for id := range 16 {
		script = fmt.Appendf(script, "SUB %s %d\r\n", inbox, id+1)
	}
	s.sendAndForget(s.frontendURL("nats"), fmt.Appendf(script, "PUB grove-service.get %s %d\r\n%s\r\n", inbox, len(body), body), nil)
}
