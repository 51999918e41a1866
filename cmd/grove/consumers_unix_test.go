//go:build slow && unix

package main

import (
	"encoding/json"
	"net/http"
	"slices"
	"strings"
	"testing"

	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"
)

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
	if got := consumers("super"); got == nil || len(got) > 0 || strings.Contains(s.logged(), "NATS is in use") {
		t.Fatalf("a server at rest has the consumers %v, or has woken", got)
	}

	for _, line := range []string{
		"user add ann --password secret", "user add bob --password secret", "user add cat --password secret",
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
			slices.Equal(consumers("bob"), []entry{bob})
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
