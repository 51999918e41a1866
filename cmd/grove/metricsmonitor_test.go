package main

import (
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/go-zookeeper/zk"
)

// Programs that monitor ZooKeeper by the commands of its AdminServer, or by its metrics, find the same names and values.
func TestMonitorsOfZooKeeper(t *testing.T) {
	t.Parallel()
	simulate(t, func(t *testing.T) {
		e := newEnsemble(t)
		leader := e.leader()
		conn := connect(t, leader.zookeeper)
		if _, err := conn.Create("/e", []byte("x"), zk.FlagEphemeral, zk.WorldACL(zk.PermAll)); err != nil {
			t.Fatal(err)
		}
		if _, _, _, err := conn.GetW("/e"); err != nil {
			t.Fatal(err)
		}
		session := fmt.Sprint(conn.SessionID())
		for _, test := range []struct{ command, want string }{
			{"ruok", `{"command":"ruok","error":null}`},
			{"leader", `{"command":"leader","error":null,"is_leader":true,"leader_id":"` + leader.id + `","leader_ip":"127.0.0.1"}`},
			{"lead", `"is_leader":true`},
			{"is_read_only", `"read_only":false`},
			{"watch_summary", `"num_connections":1,"num_paths":1,"num_total_watches":1`},
			{"watches", `"session_id_to_watched_paths":{"` + session + `":["/e"]}`},
			{"watches_by_path", `"path_to_session_ids":{"/e":[` + session + `]}`},
			{"dump", `"session_id_to_ephemeral_paths":{"` + session + `":["/e"]}`},
			{"connections", `"session_id":` + session},
			{"server_stats", `"num_alive_client_connections":1`},
			{"stats", `"secure_connections":[]`},
			{"voting_view", `"learner_type":"participant"`},
			{"configuration", `"server_id":"` + leader.id + `"`},
			{"environment", `"zookeeper.version":"3.9.0-grove`},
			{"observers", `"observers":[],"synced_observers":0`},
			{"zabstate", `"voting":true`},
			{"monitor", `"ephemerals_count":1,`},
			{"monitor", `"updatelatency_count":`},
			{"mntr", `"synced_followers":2,`},
			{"no<such>", `{"command":"no<such>","error":"Unknown command: no<such>"}`},
		} {
			if got := compact(t, "http://"+leader.admin+"/commands/"+test.command); !strings.Contains(got, test.want) {
				t.Errorf("%s: no %s in\n%s", test.command, test.want, got)
			}
		}
		metrics := pageOf(t, "http://"+leader.admin+"/metrics")
		for _, name := range metricNames(t) {
			if strings.HasPrefix(name, "grove_") {
				continue // ZooKeeper has no such metric
			}
			if !regexp.MustCompile(`(?m)^` + name + `[ {]`).MatchString(metrics) {
				t.Errorf("no metric %s in\n%s", name, metrics)
			}
		}
		if count := regexp.MustCompile(`(?m)^fsynctime_count ([1-9]\d*)$`); !count.MatchString(metrics) {
			t.Error("no sync of the log was measured")
		}
		if links := strings.Count(pageOf(t, "http://"+leader.admin+"/commands"), "<a href"); links < 18 {
			t.Errorf("%d links to commands", links)
		}
		i := slices.IndexFunc(e.servers, func(s *serverProcess) bool { return s != leader })
		if got := compact(t, "http://"+e.servers[i].admin+"/commands/leader"); !strings.Contains(got, `"is_leader":false,"leader_id":"`+leader.id+`"`) {
			t.Errorf("a follower says %s", got)
		}
	})
}

func pageOf(t *testing.T, url string) string {
	t.Helper()
	resp, err := httpClient(t).Get(url)
	if err != nil {
		t.Fatal(err)
	}
	defer resp.Body.Close()
	text, err := io.ReadAll(resp.Body)
	if err != nil || resp.StatusCode != http.StatusOK {
		t.Fatalf("%s: %s, %v", url, resp.Status, err)
	}
	return string(text)
}

// compact is a JSON page without blanks, its keys in order.
func compact(t *testing.T, url string) string {
	t.Helper()
	decoder := json.NewDecoder(strings.NewReader(pageOf(t, url)))
	decoder.UseNumber()
	var value any
	if err := decoder.Decode(&value); err != nil {
		t.Fatalf("%s: %v", url, err)
	}
	var out strings.Builder
	encoder := json.NewEncoder(&out)
	encoder.SetEscapeHTML(false)
	if err := encoder.Encode(value); err != nil {
		t.Fatal(err)
	}
	return strings.TrimSpace(out.String())
}
