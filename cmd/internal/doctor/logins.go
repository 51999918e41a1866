package doctor

import (
	"cmp"
	"encoding/json"
	"slices"
	"strings"

	"github.com/grove-coordination/grove/adapters/nats"
	"github.com/grove-coordination/grove/cmd/internal/config"
	"github.com/grove-coordination/grove/cmd/internal/config/parse"
)

// Logins says which ports of a server serve a client without a login. A port has the name of its setting.
type Logins struct {
	Required   bool     `json:"required,omitempty"`   // ZooKeeper's clients must log in
	Everywhere bool     `json:"everywhere,omitempty"` // auth.require_login is set
	Exposed    []string `json:"exposed,omitempty"`    // the open client ports beyond loopback
	Other      []string `json:"other,omitempty"`      // the open client ports on loopback, or at an unknown address
	Admin      bool     `json:"admin,omitempty"`      // the admin port is open, and beyond loopback
}

// ExamineLogins finds the open ports of a configuration. It reads the files with the users of NATS.
func ExamineLogins(c *config.Config) *Logins {
	l := &Logins{Everywhere: c.RequireLogin}
	l.Admin = c.TLS.Admin != "need" && !c.AdminRequiresLogin() && parse.BeyondLoopback(c.Listen.Admin)
	open := c.OpenListeners()
	l.addPort("listen.zookeeper", c.Listen.ZooKeeper, open.ZooKeeper)
	l.addPort("listen.zookeeper_tls", c.Listen.ZooKeeperTLS, open.TLS)
	l.Required = len(l.Exposed)+len(l.Other) == 0
	if c.RequireLogin {
		return l
	}
	l.addPort("listen.http", c.Listen.PlainHTTP(), open.HTTP)
	l.addPort("listen.http_tls", c.Listen.HTTPTLS, open.TLS)
	l.addPort("zookeeper.four_letter_words", addressForWords(c), l.Required && len(c.ZooKeeper.SensitiveWords()) > 0)
	l.addPort("etcd.listen", c.Etcd.Listen, !c.Etcd.ChecksClients())
	l.addPort("nats.listen", c.NATS.Listen, c.NATS.Enabled && isOpenNATS(&c.NATS))
	for _, f := range c.Frontends {
		if isOpenFrontend(&f, l.Required) {
			l.add("the frontend "+f.Name, cmp.Or(f.Listen, f.Text("listen")))
		}
	}
	return l
}

func (l *Logins) addPort(name, address string, open bool) {
	if open && address != "" {
		l.add(name, address)
	}
}

func (l *Logins) add(name, address string) {
	if parse.BeyondLoopback(address) {
		l.Exposed = append(l.Exposed, name)
	} else {
		l.Other = append(l.Other, name)
	}
}

// addressForWords returns the most exposed address at which a client without a certificate can send four-letter words.
func addressForWords(c *config.Config) string {
	if c.TLS.ClientAuth == "need" || parse.BeyondLoopback(c.Listen.ZooKeeper) {
		return c.Listen.ZooKeeper
	}
	return cmp.Or(c.Listen.ZooKeeperTLS, c.Listen.ZooKeeper)
}

func isOpenNATS(c *config.NATS) bool {
	switch {
	case c.URL != "" || c.TLSCA != "":
		return false
	case c.UsersFile == "":
		return len(c.Users) == 0
	}
	// Only no_auth_user makes a valid file invalid when a login is required.
	return readNATSUsers(c.Users, c.UsersFile, true) != nil && readNATSUsers(c.Users, c.UsersFile, false) == nil
}

// readNATSUsers returns the error that the embedded NATS server would have with these users.
func readNATSUsers(users []string, file string, requireLogin bool) error {
	settings, _ := json.Marshal(map[string]any{ // never fails
		"jetstream": false, "users": users, "users_file": file, "require_login": requireLogin,
	})
	return nats.New().Configure(settings)
}

// isOpenFrontend reports whether a frontend can serve a client without a login. For required, see Logins.Required.
func isOpenFrontend(f *config.Frontend, required bool) bool {
	switch f.GroveProtocol() {
	case "":
		return !required || f.MayActAnonymously()
	case config.EtcdName:
		return f.Config["logins"] != true && f.Text("tls_ca") == ""
	}
	users, _ := parse.List(f.Config["users"]) // the frontend reports a wrong list
	c := config.NATS{URL: f.Text("url"), TLSCA: f.Text("tls_ca"), Users: users, UsersFile: f.Text("users_file")}
	return f.Config["require_login"] != true && isOpenNATS(&c)
}

// checkLogins names the open ports of each member. A port causes a warning only if other machines can reach it, and some
// member requires a login: a cluster without any logins may be open on purpose.
func checkLogins(found *Findings, probes []Probe) {
	expected := slices.ContainsFunc(probes, func(p Probe) bool { return p.Logins != nil && p.Logins.Required })
	for i := range probes {
		if p := &probes[i]; p.Logins != nil {
			p.Logins.report(found, p.ID, expected)
		}
	}
	if !slices.ContainsFunc(probes, func(p Probe) bool { return p.Logins == nil }) {
		found.okIfNone("logins", "every client port requires a login")
	}
}

func (l *Logins) report(found *Findings, member string, expected bool) {
	const help, text = "to require a login, set auth.require_login", "%s serves clients without a login at %s"
	ports := strings.Join(slices.Concat(l.Exposed, l.Other), ", ")
	if expected && len(l.Exposed) > 0 {
		found.warn("logins", help, text, member, ports)
	} else if ports != "" {
		found.add("logins", OK, help, text, []any{member, ports})
	}
	if !l.Admin {
		return
	}
	state, adminHelp := OK, "to require a login, set tls.admin to login"
	if l.Everywhere {
		state, adminHelp = Warning, "set tls.admin to on or login"
	}
	found.add("logins", state, adminHelp, "%s shows paths and settings without a login at listen.admin", []any{member})
}
