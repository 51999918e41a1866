package doctor

import (
	"os"
	"slices"
	"testing"
)

func TestDoctorNamesThePortsWithoutALogin(t *testing.T) {
	t.Chdir(t.TempDir())
	write := func(name, text string) {
		if err := os.WriteFile(name, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	write("users", "authorization {users: [{user: a, password: b}]}")
	write("guests", "authorization {users: [{user: a, password: b}]}\nno_auth_user: a")
	const (
		open, closed = " logins the server serves clients without a login at ", "ok logins every client port requires a login"
		admin        = " logins the server shows paths and settings without a login at listen.admin"
		sasl, key    = "zookeeper.require: sasl, ", "auth.require_login: true, "
		exposed      = "etcd.listen: ':2379', nats.listen: ':4222'"
		frontends    = `nats.enabled: false, frontends: [{name: a, command: a, listen: ':1'},
 {name: b, command: b, listen: ':2', grant: ['as:world:anyone']}, {name: c, command: c, args: [frontend, etcd]},
 {name: d, command: d, args: [frontend, nats]}, {name: e, command: e, args: [frontend, nats], config: {users: ['a:b']}}]`
	)
	for _, test := range []struct{ settings, want string }{
		{"", "ok" + open + "listen.zookeeper, listen.http, nats.listen"},
		{exposed, "ok" + open + "etcd.listen, nats.listen, listen.zookeeper, listen.http"},
		{"zookeeper.require: digest, nats.users: 'a:b'", "ok" + open + "listen.zookeeper, listen.http"},
		{sasl, "ok" + open + "nats.listen"},
		{sasl + exposed, "warning" + open + "etcd.listen, nats.listen"},
		{sasl + "nats.users_file: users", closed},
		{sasl + "nats.users_file: guests", "ok" + open + "nats.listen"},
		{sasl + "nats.users: 'a:b', zookeeper.four_letter_words: wchp", "ok" + open + "zookeeper.four_letter_words"},
		{sasl + frontends, "warning" + open + "the frontend b, the frontend c, the frontend d"},
		{sasl + "nats.enabled: false, listen.admin: ':9180'", "ok" + admin},
		{key + exposed, closed},
		{key + "listen.admin: ':9180'", "warning" + admin},
		{key + "listen.admin: ':9180', tls.admin: 'on', tls.certificate: a.pem", closed},
	} {
		write("settings", "{"+test.settings+"}")
		var found Findings
		CheckConfig(t.Context(), &found, "settings", acceptContents)
		expect(t, slices.DeleteFunc(found, func(f Finding) bool { return f.Check != "logins" }), test.want)
	}
}

func TestDoctorFindsTheMemberThatRequiresNoLogin(t *testing.T) {
	closed := Probe{ID: "n1", Vitals: Vitals{Logins: &Logins{Required: true, Everywhere: true}}}
	var found Findings
	checkLogins(&found, []Probe{closed, {ID: "older"}})
	expect(t, found)
	checkLogins(&found, []Probe{closed, {ID: "n2", Vitals: Vitals{Logins: &Logins{Exposed: []string{"listen.http"}}}}})
	expect(t, found, "warning logins n2 serves clients without a login at listen.http")
}
