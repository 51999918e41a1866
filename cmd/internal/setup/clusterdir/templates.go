package clusterdir

import (
	"fmt"
	"slices"
	"strings"

	"github.com/grove-coordination/grove/cmd/internal/config"
	"github.com/grove-coordination/grove/cmd/internal/config/parse"
)

// Either of these comments begins a member's configuration. New files get the first.
const (
	configHeader    = "# 'grove init configure' changes this file for all members."
	oldConfigHeader = "# 'grove init' wrote this file, and never changes it."
)

// configTemplate has DIR/ in place of config.FolderPrefix, and ADMIN in place of the key for the superuser.
// Names and hosts are checked, so %q quotes them as YAML does.
const configTemplate = configHeader + ` 'grove manual settings' explains the keys.
node:
  id: %q
data:
  dir: DIR/data
listen:
  zookeeper: "off"
  zookeeper_tls: %q
  peer: %q
  http: "off"
  http_tls: %q
  admin: %q
cluster:
  members: %s
  join: %s
  clients: %q
auth:
  ADMIN
  close_root: true
  require_login: true
zookeeper:
  require: [sasl, x509]
sasl:
  users_file: DIR/users
tls:
  certificate: DIR/member.pem
  key: DIR/member.pem
  client_ca: DIR/clients-ca.pem
  client_auth: want
  admin: login
  peer_certificate: DIR/member.pem
  peer_key: DIR/member.pem
  peer_ca: DIR/ca.pem
nats:
  listen: %q
  replicated: %q
  data: open
  users_file: DIR/nats-users.conf
  tls_cert: DIR/member.pem
  tls_key: DIR/member.pem
`

// etcdSection continues configTemplate. A member without that port has the section too, for a port that is added later.
const etcdSection = `etcd:
  tls: want
  clients_file: ` + config.FolderPrefix + etcdFile + `
  private: "true"
`

// configText returns the configuration of a member that founds a cluster with others, or that joins those in join.
func (f *Folder) configText(m Member, founders, join roster) []byte {
	admin := "first_admin: DIR/" + firstAdminFile
	if f.firstAdmin == nil {
		admin = `super: ["sasl:` + Superuser + `"]`
	}
	template := strings.Replace(configTemplate, "ADMIN", admin, 1)
	list := func(r roster, text func(Member) string) string {
		return "[" + strings.Join(r.each(func(m Member) string { return fmt.Sprintf("%q", text(m)) }), ", ") + "]"
	}
	text := fmt.Appendf(nil, strings.ReplaceAll(template, "DIR/", config.FolderPrefix), m.ID,
		m.listenAddress(m.Ports.ZooKeeper), m.listenAddress(m.Ports.Peer), m.listenAddress(m.Ports.HTTP), m.listenAddress(m.Ports.Admin),
		list(founders, func(m Member) string { return m.ID + "=" + m.peerAddress() }), list(join, Member.peerAddress), m.Address(m.Ports.ZooKeeper),
		m.listenAddress(m.Ports.NATS), m.Replicated)
	if m.AccountStreams {
		text = append(text, "  account_streams: auto\n"...)
	}
	text = append(text, etcdSection...)
	if m.Ports.Etcd == 0 {
		return text
	}
	return fmt.Appendf(text, "  listen: %q\n  advertise: %q\n", m.listenAddress(m.Ports.Etcd), m.EtcdURL())
}

// natsURLs returns the members' NATS ports. If nats.listen has another interface or port, the list has both addresses,
// because a router may forward the member's usual address to it.
func (f *Folder) natsURLs() (urls []string) {
	for _, m := range f.members {
		urls = append(urls, "tls://"+m.Address(m.Ports.NATS))
		c, err := f.readConfig(m)
		if err != nil { // the operator may have moved the file to its machine
			continue
		}
		listen := c.Text("nats.listen")
		host, port, err := parse.HostPort(listen)
		if parse.IsWildcard(listen) {
			host = m.Host
		}
		if err == nil && port != 0 && (!isLoopback(host) || isLoopback(m.Host)) {
			urls = append(urls, "tls://"+Member{Host: host}.Address(int(port)))
		}
	}
	return slices.Compact(urls)
}

// profileText returns a profile for the command line, with those credentials for which has returns true. Its timeout
// covers the first start, at which NATS may need ten seconds to create its stream.
func profileText(members roster, natsURLs []string, account bool, has func(file string) bool) []byte {
	loginKey := "sasl"
	if account {
		loginKey = "user"
	}
	text := fmt.Appendf(nil, "# For 'grove --profile FILE' or GROVE_PROFILE. The commands of 'grove init' rewrite this file.\n"+
		"server: %q\nnats-url: %q\ntls-ca: %s\ntimeout: 30s\nretry: true\n", members.servers(), strings.Join(natsURLs, ","), authorityFile)
	for _, line := range []struct{ key, prefix, file string }{
		{"tls-cert", "", clientFile}, {loginKey, "@", loginFile}, {"nats-login", "@", natsLoginFile},
	} {
		if has(line.file) {
			text = fmt.Appendf(text, "%s: %q\n", line.key, line.prefix+line.file)
		}
	}
	return text
}
