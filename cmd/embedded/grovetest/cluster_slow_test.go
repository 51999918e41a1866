//go:build slow

package grovetest_test

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"log"
	"log/slog"
	"net/http"
	"os"
	"path/filepath"
	"runtime/metrics"
	"strings"
	"testing"
	"time"

	"github.com/nats-io/nats.go"
	"go.uber.org/goleak"

	"github.com/grove-coordination/grove/cmd/embedded/grovetest"
	"github.com/grove-coordination/grove/sdk"
	"github.com/grove-coordination/grove/sdk/client"
	"github.com/grove-coordination/grove/sdk/mirror"
	"github.com/grove-coordination/grove/sdk/mirror/natsmirror"
)

func check(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// processState describes the settings of this process, and lists its children.
func processState(t *testing.T) string {
	collector := []metrics.Sample{{Name: "/gc/gogc:percent"}, {Name: "/gc/gomemlimit:bytes"}}
	metrics.Read(collector)
	state := fmt.Sprintf("GOGC %d, GOMEMLIMIT %d, logger %p, %d bytes of environment\n",
		collector[0].Value.Uint64(), collector[1].Value.Uint64(), slog.Default(), len(strings.Join(os.Environ(), "")))
	children, err := filepath.Glob("/proc/self/task/*/children")
	check(t, err)
	for _, file := range append(children, "/proc/self/limits") {
		text, _ := os.ReadFile(file) // a thread may have ended
		state += string(text)
	}
	return state
}

// startWatched starts a cluster that must not change the process, use the default logger, or leave a goroutine.
func startWatched(t *testing.T, opts grovetest.Options) *grovetest.Cluster {
	var logged bytes.Buffer
	before, running, output := processState(t), goleak.IgnoreCurrent(), log.Writer()
	log.SetOutput(&logged)
	t.Cleanup(func() {
		goleak.VerifyNone(t, running)
		log.SetOutput(output)
		if strings.Contains(logged.String(), "room=") { // the test's subscriber may log there
			t.Errorf("the default logger got: %s", &logged)
		}
	})
	cluster := grovetest.Start(t, opts)
	t.Cleanup(func() {
		if now := processState(t); now != before {
			t.Errorf("the process was:\n%s\nand is:\n%s", before, now)
		}
	})
	return cluster
}

// useAllPorts creates a node, and uses every port of one member.
func useAllPorts(t *testing.T, cluster *grovetest.Cluster, index int, path string) {
	t.Helper()
	at, config := cluster.Member(index).Addresses(), cluster.ClientConfig()
	config.Servers = config.Servers[index : index+1]
	c, err := client.Dial(t.Context(), config)
	check(t, err)
	defer c.Close()
	_, err = c.Create(t.Context(), path, []byte("1"), sdk.ModePersistent, sdk.OpenACL())
	check(t, err)

	user, password := cluster.Login()
	web := http.Client{Transport: &http.Transport{TLSClientConfig: cluster.TLS(), DisableKeepAlives: true}}
	call := func(method, url, body, token string) []byte {
		request, err := http.NewRequestWithContext(t.Context(), method, url, strings.NewReader(body))
		check(t, err)
		if token != "" {
			request.Header.Set("Authorization", token)
		} else if user != "" && method == "GET" {
			request.SetBasicAuth(user, password)
		}
		response, err := web.Do(request)
		check(t, err)
		defer response.Body.Close()
		text, err := io.ReadAll(response.Body)
		if err != nil || response.StatusCode != http.StatusOK {
			t.Fatalf("%s: %s: %s, %v", url, response.Status, text, err)
		}
		return text
	}
	call("GET", at.Admin+"/metrics", "", "")
	call("GET", at.HTTP+"/v1/node?path="+path, "", "")
	var login struct{ Token string }
	if user != "" {
		answer := call("POST", at.Etcd+"/v3/auth/authenticate", fmt.Sprintf(`{"name": %q, "password": %q}`, user, password), "")
		check(t, json.Unmarshal(answer, &login))
	}
	call("POST", at.Etcd+"/v3/kv/put", `{"key": "YQ==", "value": "Yg=="}`, login.Token)

	options := []nats.Option{nats.Timeout(time.Minute)}
	if user != "" {
		options = append(options, nats.Secure(cluster.TLS()), nats.UserInfo(user, password))
	}
	conn, err := nats.Connect(at.NATS, options...)
	check(t, err)
	defer conn.Close()
	err = mirror.Keep(t.Context(), natsmirror.Source(conn, ""), path, func(u mirror.Update) error {
		if string(u.Nodes[path]) == "2" {
			return io.EOF
		}
		_, err := c.Set(t.Context(), path, []byte("2"), sdk.AnyVersion)
		return err
	})
	if !errors.Is(err, io.EOF) {
		t.Fatalf("the subscriber: %v", err)
	}
}

func TestTwoWholeServersLeaveNothingBehind(t *testing.T) {
	open, secured := startWatched(t, grovetest.Options{}), grovetest.Start(t, grovetest.Options{Secured: true})
	useAllPorts(t, open, 0, "/a")
	useAllPorts(t, secured, 0, "/a")

	stranger := secured.ClientConfig()
	stranger.Auth = nil
	c, err := client.Dial(t.Context(), stranger)
	if err == nil {
		defer c.Close()
		_, _, err = c.Get(t.Context(), "/a")
	}
	if !errors.Is(err, sdk.CodeAuthRequired) {
		t.Errorf("a client without a login: %v", err)
	}
}

func TestLeaderStopsAndReturns(t *testing.T) {
	for _, secured := range []bool{false, true} {
		t.Run(fmt.Sprint("secured=", secured), func(t *testing.T) {
			cluster := startWatched(t, grovetest.Options{Members: 3, Secured: secured})
			first, err := cluster.Leader(t.Context())
			check(t, err)
			addresses := cluster.Member(first).Addresses()
			useAllPorts(t, cluster, first, "/a")

			check(t, cluster.Stop(first))
			second, err := cluster.Leader(t.Context())
			check(t, err)
			if second == first {
				t.Fatal("the stopped member leads")
			}
			useAllPorts(t, cluster, second, "/a/b")

			check(t, cluster.Restart(t.Context(), first))
			if now := cluster.Member(first).Addresses(); now != addresses {
				t.Errorf("the addresses were %v, and are %v", addresses, now)
			}
			useAllPorts(t, cluster, first, "/a/b/c")

			check(t, cluster.Restart(t.Context(), 0, 1, 2))
			useAllPorts(t, cluster, first, "/a/b/c/d")
		})
	}
}

func TestPortInUseFailsTheStart(t *testing.T) {
	taken := startWatched(t, grovetest.Options{}).Member(0).Addresses().ZooKeeper
	for _, key := range []string{"listen.zookeeper", "nats.listen", "etcd.listen"} {
		_, err := grovetest.Open(t.Context(), grovetest.Options{Settings: map[string]any{key: taken}})
		if err == nil || !strings.Contains(err.Error(), "in use") {
			t.Errorf("%s: %v", key, err)
		}
	}
}

// The example builds a module, so only the slow tests run it.
func ExampleCluster_InstallRule_output() {
	running := goleak.IgnoreCurrent()
	ExampleCluster_InstallRule()
	fmt.Println("goroutines left:", goleak.Find(running))
	// Output:
	// <nil>
	// refused by frozen
	// goroutines left: <nil>
}
