//go:build slow && unix

package main

import (
	"encoding/json"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"testing"

	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"
)

const withSuperuser = "auth.super: digest:super:lK75jTNcA+U9vtVEw5vB51mj/w4=\n"

// nats runs a subcommand of 'grove nats' at the server's embedded NATS server, and returns all that it prints.
func (s *reloadable) nats(args ...string) string {
	s.t.Helper()
	out, err := s.command(append([]string{"nats", "--retry", "--timeout", "1m"}, append(args, "--url", s.await(0, natsStarted))...)...).CombinedOutput()
	if err != nil {
		s.t.Fatalf("grove nats %s: %v: %s\n%s", args, err, out, s.logged())
	}
	return string(out)
}

// The commands that only look find a resting server healthy, and leave it at rest. A reader of the stream wakes it.
func TestLookingDoesNotWakeNATS(t *testing.T) {
	s := newReloadable(t)
	s.write("koanf.yaml", "")
	s.start()
	s.grove("create", "/before")
	s.metric(`grove_plugin_up\{plugin="nats"\} 1`)
	s.metric(`grove_frontend_nats_resting\{plugin="nats"\} 1`)
	admin := strings.TrimPrefix(s.address("admin"), "http://")
	for range 2 {
		s.expect(s.nats("status"), "n1 +true .* ready; the shared stream is filled at its first use")
		doctor, _ := s.command("doctor", "--server", s.address("ZooKeeper clients"), "--admin", admin).Output() // other checks may warn
		s.expect(string(doctor), "ok +nats +NATS is ready")
	}
	s.metric(`grove_plugin_warning\{plugin="nats"\} 0`)
	s.metric(`grove_plugin_feed_lag_seconds\{plugin="nats"\} 0`)
	if strings.Contains(s.logged(), "JetStream is in use") {
		t.Fatal("the server is awake:\n", s.logged())
	}
	s.expect(s.nats("tail", "--from", "all", "-n", "1"), "grove.created.before")
	if strings.Contains(s.logged(), "JetStream is in use") {
		t.Fatal("the tail has started JetStream:\n", s.logged())
	}
	s.published("grove.created.before")
	s.await(0, "JetStream is in use")
}

// The first NATS client of a restored server comes after further changes. It finds a gap, these changes, and a snapshot.
func TestStreamOfARestoredServerHasAGap(t *testing.T) {
	s := newReloadable(t)
	s.write("koanf.yaml", withSuperuser)
	s.start()
	s.grove("create", "/saved")
	s.grove("backup", "save", "saved.grove", "--auth", "super:secret")

	restored := s.another()
	if out, err := s.command("backup", "restore", "saved.grove", "--data", restored.path("grove-data")).CombinedOutput(); err != nil {
		t.Fatalf("%v: %s", err, out)
	}
	restored.write("koanf.yaml", withSuperuser)
	restored.start()
	restored.grove("create", "/later")
	restored.expect(restored.nats("tail", "--from", "all", "-n", "1"), `\ngap: the changes after zxid 0x0 .*\ngrove.created.later `)
	gap, later, saved := restored.published("grove.gap"), restored.published("grove.created.later"), restored.published("grove.snapshot.saved")
	if gap.Sequence > saved.Sequence || later.Sequence > saved.Sequence {
		t.Errorf("the stream has the gap at %d, the change at %d and the snapshot at %d", gap.Sequence, later.Sequence, saved.Sequence)
	}
}

// A tail finds the NATS server of its cluster, logs in with the next token of its file, and ends when there is none.
func TestTailFollowsItsClusterAndItsToken(t *testing.T) {
	s := newReloadable(t)
	s.write("koanf.yaml", "sasl.users: super:secret\n")
	s.start()
	server := "--server=" + s.address("ZooKeeper clients")
	admin := func(line string) string {
		out, errs, ok := s.run(append(strings.Fields(line), server, "--sasl=super:secret")...)
		if !ok {
			t.Fatal(line, errs)
		}
		return out
	}
	admin("user add ann")
	old, next := admin("token create ann"), admin("token create ann")
	s.write("token", old)
	var said logBuffer
	tail := s.command("nats", "tail", "grove.*.app.>", "--from=all", server, "--token=@token", "--retry", "--timeout", hangLimit.String())
	tail.Stdout, tail.Stderr = &said, &said
	s.must(tail.Start())
	awaitChange := func(name string) {
		admin("create -p /app/" + name)
		s.until("the change of "+name, func() bool {
			said.mu.Lock()
			defer said.mu.Unlock()
			return strings.Contains(said.text.String(), "path=/app/"+name)
		})
	}
	awaitChange("first")
	s.write("token", next)
	admin("token revoke " + old)
	awaitChange("second")
	admin("token revoke " + next)
	if err := tail.Wait(); tail.ProcessState.ExitCode() != 1 {
		t.Errorf("the tail has ended with %v", err)
	}
	s.expect(said.text.String(), `again: .*\ngrove: the connection has ended: nats: Authorization Violation\n\z`)
}

// A team piles up consumers. The operator learns whose they are, no other team does, and the owner removes one.
func TestOperatorFindsTheOwnerWhoRemovesAConsumer(t *testing.T) {
	s := newReloadable(t)
	s.write("koanf.yaml", "sasl.users: super:secret\nnats.users: other:secret\nnats.domain: hub\nnats.account_streams: false\n")
	s.start()
	grove := func(line string) string { return s.grove(strings.Fields(line)...) }
	for _, line := range []string{
		"user add root --password secret", "user grant root admin",
		"user add ann --password secret", "user add bob --password secret", "space add shop /shop --owner ann",
	} {
		grove(line + " --sasl=super:secret")
	}
	token, err := s.command("token", "create", "--allow", "/shop:r", "--user=ann:secret", "--server", s.address("ZooKeeper clients")).Output()
	s.must(err)
	declare := func(login nats.Option, prefix string, count int) {
		conn, err := nats.Connect(s.await(0, natsStarted), login, nats.Timeout(hangLimit))
		s.must(err)
		t.Cleanup(conn.Close)
		js, err := jetstream.NewWithDomain(conn, "hub")
		s.must(err)
		for i := range count {
			s.until("a consumer", func() bool {
				_, err := js.CreateOrUpdateConsumer(t.Context(), "GROVE", jetstream.ConsumerConfig{Durable: fmt.Sprint(prefix, i)})
				return err == nil
			})
		}
	}
	declare(nats.Token(strings.TrimSpace(string(token))), "worker", 205)
	declare(nats.UserInfo("ann", "secret"), "worker", 1)
	declare(nats.UserInfo("bob", "secret"), "printer", 1)

	metrics := func(login string) string {
		_, text := s.get(s.address("admin")+"/metrics", login)
		return text
	}
	for _, account := range []string{"ann", "bob"} { // the owners on the shared stream come one check later
		s.until("the metrics name "+account, func() bool { return strings.Contains(metrics("super:secret"), `nats_consumers{account="`+account) })
	}
	if text := metrics("bob:secret"); strings.Contains(text, `"ann"`) || !strings.Contains(text, `nats_consumers{account="hidden-`) {
		t.Errorf("another team gets %s", text)
	}
	s.expect(grove("doctor --user=root:secret"), `consumers of ann is at 80 %`)
	s.expect(grove("doctor --user=bob:secret"), `consumers of this cluster is at 80 %`)

	for _, step := range [][2]string{
		{"list --user=bob:secret", `\ASTREAM.*\nshared +bob +printer0 .* ok .*\n\z`},
		{"remove worker0 --user=bob:secret", `you have no consumer "worker0"`},
		{"remove worker0 --user=ann:secret", `2 streams have a consumer "worker0"`},
		{"remove worker0 --stream mine", `--stream: "mine" is neither`},
		{"remove worker0 --user=ann:secret --stream shared", `\A\z`},
		{"remove worker0 --user=ann:secret", `\A\z`},
		{"remove worker0 --user=ann:secret", `you have no consumer`},
		{"remove printer0 --login=other:secret", `\A\z`},
		{"list --user=bob:secret --json", `\A\[\]\n\z`},
	} {
		s.expect(grove("nats consumer "+step[0]), step[1])
	}
}

// The HTTP API shows an account its own consumers and the rules that it may see, and an administrator all.
func TestConsumersAndRulesOfEachAccount(t *testing.T) {
	s := newReloadable(t)
	s.write("koanf.yaml", "sasl.users: super:secret\nnats.users: other:secret\n")
	s.start()
	get := func(user, route string, into any) int {
		request, err := http.NewRequestWithContext(t.Context(), http.MethodGet, s.await(0, `(http://\S+)\s+/v1`)+"/v1/"+route, nil)
		s.must(err)
		if user != "" {
			request.SetBasicAuth(user, "secret")
		}
		response, err := http.DefaultClient.Do(request)
		s.must(err)
		defer response.Body.Close()
		s.must(json.NewDecoder(response.Body).Decode(into))
		return response.StatusCode
	}
	type entry struct {
		Name    string
		Pending int
	}
	consumers := func(user string) []entry {
		var list struct{ Consumers []entry }
		get(user, "consumers", &list)
		return list.Consumers
	}
	s.metric(`grove_frontend_nats_resting\{plugin="nats"\} 1`)
	if got := consumers("super"); got == nil || len(got) > 0 || strings.Contains(s.logged(), "JetStream is in use") {
		t.Fatalf("a server at rest has the consumers %v, or has woken", got)
	}

	for _, line := range []string{
		"user add ann --password secret", "user add bob --password secret", "user add cat --password secret",
		"role add ops sessions", "user add olga --password secret --role ops",
		"space add shop /shop --owner ann", "stream set ann /shop", "create -p /public/a", "create /shop/a", "create /shop/b",
		"validator install wide --path /** --cel size(path)<100", "validator install narrow --path /public/b --cel size(path)<100",
	} {
		s.expect(s.grove(append(strings.Fields(line), "--sasl=super:secret")...), `\A(?:[^g].*\n)*\z`) // no line begins with "grove:"
	}
	s.grove("validator", "install", "own", "--path", "/shop/*", "--cel", "size(path)<100", "--user=ann:secret")
	for _, consumer := range [][2]string{{"ann", "grove.created.shop.*"}, {"bob", "grove.created.public.*"}} {
		user, filter := consumer[0], consumer[1]
		conn, err := nats.Connect(s.await(0, natsStarted), nats.UserInfo(user, "secret"), nats.Timeout(hangLimit))
		s.must(err)
		defer conn.Close()
		js, err := jetstream.New(conn)
		s.must(err)
		s.until("the consumer of "+user, func() bool {
			_, err := js.CreateOrUpdateConsumer(t.Context(), "GROVE", jetstream.ConsumerConfig{Durable: "of-" + user, FilterSubject: filter})
			return err == nil
		})
		if user == "ann" { // her own stream works, although the shared stream is idle
			s.metric(`grove_frontend_nats_resting\{plugin="nats"\} 1`)
			doctor, _ := s.command("doctor", "--server", s.address("ZooKeeper clients")).Output() // other checks may warn
			s.expect(string(doctor), "ok +nats +NATS is ready, and publishes changes")
		}
	}
	ann, bob := entry{"of-ann", 2}, entry{"of-bob", 1}
	s.until("each sees its own", func() bool {
		return slices.Equal(consumers("super"), []entry{ann, bob}) && slices.Equal(consumers("ann"), []entry{ann}) &&
			slices.Equal(consumers("bob"), []entry{bob}) && slices.Equal(consumers("olga"), []entry{ann, bob})
	})
	if got := slices.Concat(consumers("cat"), consumers("")); len(got) > 0 {
		t.Errorf("strangers see %v", got)
	}

	for _, c := range []struct {
		user, path, want string
		status           int
	}{
		{"super", "/public/a", "wide", 200}, {"super", "/public/b", "narrow wide", 200}, {"super", "/grove", "", 200},
		{"super", "/shop/a", "wide shop:own", 200}, {"ann", "/shop/a", "shop:own", 200},
		{"bob", "/shop/a", "", 403}, {"bob", "shop", "", 400},
	} {
		var list struct{ Validators []entry }
		status, names := get(c.user, "validators?path="+c.path, &list), []string(nil)
		for _, rule := range list.Validators {
			names = append(names, rule.Name)
		}
		if status != c.status || strings.Join(names, " ") != c.want {
			t.Errorf("%+v: got status %d and %v", c, status, names)
		}
	}
}

// A change keeps failing. Its team finds it in the list and in the HTTP API, skips it, and moves the offset back.
func TestOwnerMovesAndRemovesASubscription(t *testing.T) {
	for _, on := range []string{"true", "false"} {
		t.Run("jetstream "+on, func(t *testing.T) { moveAndRemoveSubscription(t, "nats.jetstream: "+on+"\n") })
	}
}

func moveAndRemoveSubscription(t *testing.T, settings string) {
	s := newReloadable(t)
	s.write("koanf.yaml", "sasl.users: super:secret\n"+settings)
	s.start()
	grove := func(line string) string { return s.grove(strings.Fields(line)...) }
	for _, line := range []string{
		"user add ann --password secret", "user add bob --password secret", "space add shop /shop --owner ann", "create /shop/bad",
	} {
		grove(line + " --sasl=super:secret")
	}
	conn, err := nats.Connect(s.await(0, natsStarted), nats.UserInfo("ann", "secret"), nats.Timeout(hangLimit))
	s.must(err)
	t.Cleanup(conn.Close)
	var page struct {
		Ack     string
		Changes []struct{ Path, Zxid string }
	}
	holds := func() bool {
		reply, err := conn.Request("grove-service.next", fmt.Appendf(nil, `{"name":"worker","paths":["/shop/bad"],"ack":%q}`, page.Ack), hangLimit)
		return err == nil && json.Unmarshal(reply.Data, &page) == nil && len(page.Changes) > 0 && page.Changes[0].Path != ""
	}
	s.until("the worker holds the change", holds)
	page.Ack = ""
	s.until("its successor gets the change", holds)
	for user, sees := range map[string]bool{"ann": true, "super": true, "bob": false} {
		_, text := s.get(s.await(0, `(http://\S+)\s+/v1`)+"/v1/consumers", user+":secret")
		if !strings.Contains(text, `"consumers"`) || strings.Contains(text, `"oldest_path":"/shop/bad"`) != sees {
			t.Errorf("%s gets %s", user, text)
		}
	}
	s.expect(grove("nats consumer seek worker --skip --user=bob:secret"), `you have no subscription "worker"`)
	for _, step := range [][2]string{
		{"list", `LAST DELIVERY\nid:\d+ +ann +worker +\d +\d +ok +\S+\nworker \(id:\d+\) has got a change of /shop/bad 2 times`},
		{"seek worker", `give one of --skip, --zxid and --time`},
		{"seek worker --skip --zxid 1", `give one of`},
		{"seek worker --zxid 0", `--zxid: "0" is no zxid`},
		{"seek worker --time yesterday", `--time: "yesterday" is no time`},
		{"seek worker --skip --id id:1", `you have no subscription`},
		{"seek worker --skip", `\Askipped a change of /shop/bad\n\z`},
		{"seek worker --skip", `has no change to skip`},
		{"seek worker --zxid " + page.Changes[0].Zxid, `\Aworker continues with zxid 0x`},
		{"list --json", `"oldest_path": ?"/shop/bad"`},
		{"seek worker --time 2999-01-31T12:00:00.000Z", `\Aworker continues with zxid 0x`},
		{"list", `worker +0 +0 `},
		{"remove worker --stream shared", `you have no consumer`},
		{"remove worker", `\A\z`},
		{"list --json", `\A\[\]\n\z`},
	} {
		s.expect(grove("nats consumer "+step[0]+" --user=ann:secret"), step[1])
	}
}
