//go:build slow && unix

package main

import (
	"fmt"
	"strings"
	"testing"

	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"
)

// A team piles up consumers. The operator learns whose they are, no other team does, and the owner removes one.
func TestOperatorFindsTheOwnerWhoRemovesAConsumer(t *testing.T) {
	s := newReloadable(t)
	s.write("koanf.yaml", "sasl.users: super:secret\nnats.users: other:secret\nnats.domain: hub\n")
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
