package main

import (
	"fmt"
	"io"
	"net/http"
	"path/filepath"
	"regexp"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/grove-coordination/grove/cmd/internal/system/network"
	"github.com/grove-coordination/grove/cmd/internal/system/network/networktest"
	"github.com/grove-coordination/grove/core/replica"
	"github.com/grove-coordination/grove/sdk/shared/simtest"
)

// An ordinary account follows a cluster that loses its members one by one.
func TestStatusWhileMembersFail(t *testing.T) {
	t.Parallel()
	simulate(t, func(t *testing.T) {
		e := newEnsembleWith(t, func(string) []string { return []string{superFlag, "--listen.http=off", "--data.min_free=80MiB"} })
		e.leader()
		servers := e.servers[2].zookeeper + "," + e.servers[0].zookeeper
		expect := func(line string, want int, patterns ...string) {
			t.Helper()
			out, errs, status := runGrove(t, append(strings.Fields(line), "--server", servers)...)
			if status != want {
				t.Fatalf("%s: status %d, want %d:\n%s%s", line, status, want, out, errs)
			}
			for _, pattern := range patterns {
				if !regexp.MustCompile("(?m)" + pattern).MatchString(out + errs) {
					t.Errorf("%s: no match for %q:\n%s%s", line, pattern, out, errs)
				}
			}
		}
		time.Sleep(10 * time.Second)
		expect("--auth super:secret user add ann --password a", 0)
		expect("--auth super:secret space add shop /shop --owner ann", 0)
		const status = "status --user ann:a"
		expect(status, 0, `^leader: +n\d$`, `^voters: +3 of 3 up`, `^n\d +leader +up +\S+:\d+ +0 +\w+s +[\d.]+ GiB`)

		e.kill(e.servers[2])
		time.Sleep(20 * time.Second)
		expect(status, 0, `^health: +warning \(reported by n1\)`, `^voters: +2 of 3 up`, `^n3 +voter +down `, `^warning +members +n3 is down`)

		silent, err := network.Listen(networktest.Context(t), e.servers[2].zookeeper) // like a member that hangs
		if err != nil {
			t.Fatal(err)
		}
		expect(status, 0, `reported by n1`, `^n2 +\w+ +up .* GiB`)
		expect("member list", 0, `^n3 .* down: `)
		silent.Close()

		e.kill(e.servers[1])
		time.Sleep(20 * time.Second)
		expect(status, 4, `^health: +problem`, `^leader: +none known`, `^n1 +voter +up +\S+ +- +\w+s `, `^problem +quorum `)
		expect(status+" --json", 4, `^\{"health":"problem","reported_by":"n1","voters":3,"voters_up":1,"quorum":2,"members":\[\{"id":"n1",`,
			`"uptime_seconds":[1-9]`, `"check":"quorum","state":"problem"`)

		e.kill(e.servers[0])
		expect(status, 1, `\Agrove: connect to .*\n\z`)
	})
}

// runBehindFirewall runs a command on a machine whose packets to some addresses are dropped.
func runBehindFirewall(t *testing.T, dropped []string, args ...string) (output string, status int, took time.Duration) {
	var out logBuffer
	firewall, begun := &killableNetwork{Network: simtest.NetworkOf(t), dropped: dropped}, time.Now()
	status = run(network.With(t.Context(), firewall), args, strings.NewReader(""), &out, &out)
	took = time.Since(begun)
	firewall.drop() // net/http continues to dial after a request has ended
	time.Sleep(2 * time.Second)
	return out.text.String(), status, took
}

func TestStatusNamesAnAdminPortThatAFirewallDrops(t *testing.T) {
	t.Parallel()
	simulate(t, func(t *testing.T) {
		e := newEnsembleWith(t, func(string) []string { return []string{"--listen.http=off", "--data.min_free=80MiB"} })
		e.leader()
		time.Sleep(20 * time.Second)
		ports := []string{e.servers[0].admin, e.servers[1].admin, e.servers[2].admin}
		for _, dropped := range [][]string{ports[:1], ports} {
			for command, want := range map[string]int{"status": 0, "doctor": 3} {
				out, status, took := runBehindFirewall(t, dropped, command, "--server", e.servers[0].zookeeper, "--timeout=30s")
				if status != want || took > 5*time.Second || !strings.Contains(out, "lead") || strings.Count(out, "not be checked") != len(dropped) {
					t.Errorf("%s without %v: status %d after %v:\n%s", command, dropped, status, took, out)
				}
				for _, port := range dropped {
					if !strings.Contains(out, "its admin port at "+port+" does not answer") {
						t.Errorf("%s does not name %s:\n%s", command, port, out)
					}
				}
			}
		}
	})
}

func TestCommandsSayThatTheAdminPortIsOff(t *testing.T) {
	t.Parallel()
	for flag, text := range map[string]string{
		"--listen.admin=off": "its admin port is off", "--zookeeper.four_letter_words=ruok": "does not say where its admin port is",
	} {
		simulate(t, func(t *testing.T) {
			e := newEnsembleWith(t, func(string) []string { return []string{"--listen.http=off", "--data.min_free=80MiB", flag} })
			time.Sleep(20 * time.Second)
			for line, want := range map[string]int{"status": 0, "doctor": 3, "ready": 1, "ready --retry": 1, "top": 1, "member list": 0} {
				args := append(strings.Fields(line), "--server", e.servers[0].zookeeper)
				out, status, took := runBehindFirewall(t, []string{"127.0.0.1:80", ":80"}, args...)
				if status != want || took > time.Second || line != "member list" && !strings.Contains(out, text) {
					t.Errorf("%s with %s: status %d after %v:\n%s", line, flag, status, took, out)
				}
			}
		})
	}
}

func TestStatusWarnsThatRetiredMembersHaveTheOnlyCopy(t *testing.T) {
	t.Parallel()
	simulate(t, func(t *testing.T) {
		listener := simtest.Listen(t)
		defer listener.Close()
		go func() { // ends with the listener
			for conn, err := listener.Accept(); err == nil; conn, err = listener.Accept() {
				_, _ = conn.Read(make([]byte, 4))
				fmt.Fprintf(conn, `{"node":"n2","members":[],"problem":%q}`, replica.Retired.Error())
				conn.Close()
			}
		}()
		for _, line := range []string{"status", "doctor", "member list"} {
			out, errs, _ := runGrove(t, append(strings.Fields(line), "--server", listener.Addr().String())...)
			if !regexp.MustCompile(`only copy .* undo .*grove manual rescue.* move the data directory away.* only itself in cluster.members`).MatchString(out + errs) {
				t.Errorf("%s says:\n%s%s", line, out, errs)
			}
		}
	})
}

// After a stop of the whole cluster, one member starts alone, and cannot check the login of an account.
func TestCommandsOfAnAccountAtAStartingMember(t *testing.T) {
	t.Parallel()
	simulate(t, func(t *testing.T) {
		dir := t.TempDir()
		pair(t, dir, "server")
		certificate := filepath.Join(dir, "server.pem")
		secure := map[string]string{"n1": freeAddress(t), "n2": freeAddress(t), "n3": freeAddress(t)}
		e := newEnsembleWith(t, func(id string) []string {
			return []string{superFlag, "--listen.http=off", "--data.min_free=80MiB", "--listen.zookeeper_tls", secure[id], "--tls.admin=login",
				"--tls.certificate", certificate, "--tls.key", filepath.Join(dir, "server.key"), "--tls.client_ca", certificate}
		})
		expect := func(line string, want int, pattern string) {
			out, errs, status := runGrove(t, append(strings.Fields(line), "--server", secure["n1"], "--tls-ca", certificate)...)
			if status != want || !regexp.MustCompile(pattern).MatchString(errs+out) || strings.Contains(out, "admin port is reachable") {
				t.Errorf("%s: status %d, want %d and %q:\n%s%s", line, status, want, pattern, errs, out)
			}
		}
		time.Sleep(20 * time.Second)
		expect("--auth super:secret user add ann --password a", 0, "")
		for _, s := range e.servers {
			e.kill(s)
		}
		e.start(e.servers[0])
		time.Sleep(5 * time.Second)
		const reason = "the server does not serve clients: .*it is starting"
		var waiting sync.WaitGroup
		for line, want := range map[string]int{"ready": 1, "top --once": 1, "validator status": 1, "status": 4, "doctor": 4} {
			expect(line+" --user ann:a", want, reason)
		}
		for line, pattern := range map[string]string{
			"ready": "^ok", "validator status": "", "status": `^note: waiting up to 1m0s .*--retry=false.*: n1 .*\nhealth: +warning`,
		} {
			waiting.Go(func() { expect(line+" --user ann:a --retry --timeout 1m", 0, pattern) })
		}
		time.Sleep(10 * time.Second)
		e.start(e.servers[1])
		waiting.Wait()
	})
}

// page returns the status and the text of a page of the admin port; 0 if the server does not answer.
func (s *serverProcess) page(path string) (status int, text string) {
	answer, err := s.http.Get("http://" + s.admin + path)
	if err != nil {
		return 0, ""
	}
	defer answer.Body.Close()
	body, _ := io.ReadAll(answer.Body) // a part of the text fails the caller's check
	return answer.StatusCode, string(body)
}

// count returns how often the process has printed a text.
func (b *logBuffer) count(text string) int {
	b.mu.Lock()
	defer b.mu.Unlock()
	return strings.Count(b.text.String(), text)
}

// Two of three servers die. The third one says so in every place, and serves again when one of them returns.
func TestLossOfTheQuorumIsTold(t *testing.T) {
	t.Parallel()
	simulate(t, func(t *testing.T) {
		const metric, line = `grove_trouble{state="no_quorum"} `, `level=ERROR msg="this server serves no clients" room=replica state=no_quorum`
		e := newEnsemble(t)
		last := e.leader()
		if _, _, err := connect(t, last.zookeeper).Exists("/"); err != nil {
			t.Fatal(err)
		}
		var dead *serverProcess
		for _, s := range e.servers {
			if s != last {
				dead = s
				e.kill(s)
			}
		}
		eventually(t, "the server logs the loss", func() bool { return last.log.count(line) > 0 })
		if status, text := last.page("/readyz"); status != http.StatusServiceUnavailable || !strings.Contains(text, "no quorum") {
			t.Errorf("/readyz answers %d, %q", status, text)
		}
		if _, text := last.page("/metrics"); !strings.Contains(text, metric+"1") {
			t.Errorf("the metrics lack %q", metric+"1")
		}
		if said, _, status := runGrove(t, "doctor", "--server", last.zookeeper); status != 4 || !strings.Contains(said, "no quorum") {
			t.Errorf("grove doctor ends with status %d:\n%s", status, said)
		}

		e.start(dead)
		e.leader()
		eventually(t, "the server logs the end", func() bool { return last.log.count("this server serves clients again") > 0 })
		if _, text := last.page("/metrics"); !strings.Contains(text, metric+"0") {
			t.Errorf("the metrics lack %q", metric+"0")
		}
	})
}
