package config

import (
	"fmt"
	"strings"
	"testing"
)

func TestRequireLoginChangesOnlyDefaults(t *testing.T) {
	for flag, want := range map[string]string{
		"--auth.require_login=false": "[] public false",
		"--tls.admin=off":            "[sasl x509] open false",
		"--tls.admin=on":             "[sasl x509] open true",
		"--zookeeper.require=x509":   "[x509] open false",
		"--nats.data=public":         "[sasl x509] public false",
		"--nats.url=nats://bus:4222": "[sasl x509] public false",
	} {
		c, err := Load(parsed(t, "--auth.require_login", "--tls.certificate=member.pem", flag))
		if got := fmt.Sprintf("%v %s %t", c.ZooKeeper.Require, c.NATS.Data, c.AdminRequiresLogin()); err != nil || got != want {
			t.Errorf("%s: got %s, %v; want %s", flag, got, err, want)
		}
	}
}

func TestRequireLoginRefusesContradictions(t *testing.T) {
	for _, test := range []struct{ key, value, want string }{
		{"zookeeper.require", "sasl,digest", "digest contradicts"},
		{"zookeeper.four_letter_words", "ruok,wchp", "could send wchp"},
		{"zookeeper.four_letter_words", "*", "cons, crst, dump, srst, stat, wchc, wchp"},
		{"frontends", `[{name: a, command: a, grant: ["as:world:anyone"]}]`, "a: the grant"},
		{"frontends", `[{name: a, command: a, grant: ["as:world"]}]`, "a: the grant"},
		{"frontends", `[{name: a, command: a, args: [frontend, etcd], config: {logins: false}}]`, "logins: false"},
	} {
		if _, err := Load(parsed(t, "--"+test.key, test.value)); err != nil {
			t.Errorf("without auth.require_login: %v", err)
		}
		_, err := Load(parsed(t, "--auth.require_login", "--"+test.key, test.value))
		for _, want := range []string{"configuration: " + test.key, "auth.require_login", test.want} {
			if !strings.Contains(fmt.Sprint(err), want) {
				t.Errorf("%s: got %v, want %q", test.value, err, want)
			}
		}
	}
}

func TestRequireLoginReachesASecondNATSOrEtcdFrontend(t *testing.T) {
	for entry, want := range map[string]string{
		"args: [frontend, nats]":                             "map[require_login:true]",
		`args: [frontend, etcd], grant: ["as:world:anyone"]`: "map[logins:true]",
		"args: [frontend, etcd], config: {tls_ca: ca.pem}":   "map[tls_ca:ca.pem]", // logins would make the certificate optional
		"args: [other]": "map[]",
	} {
		c, err := Load(parsed(t, "--auth.require_login", "--frontends", "[{name: a, command: grove, "+entry+"}]"))
		if err != nil {
			t.Fatal(err)
		}
		if f, err := c.WithRequiredLogin(c.Frontends[0]); err != nil || fmt.Sprint(f.Config) != want {
			t.Errorf("%s: got %v, %v; want %s", entry, f.Config, err, want)
		}
	}
}
