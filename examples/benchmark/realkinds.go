package main

import (
	"context"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"

	"github.com/grove-coordination/grove/sdk"
)

// The ports of the first member. Those of the others follow. The network namespace has no other servers.
const (
	groveClients, grovePeers         = 2281, 2888 // as grove init chooses them
	groveHTTP, groveAdmin, groveNATS = 4768, 9180, 4222
	zooClients, zooPeers, zooVotes   = 3100, 3200, 3300
	etcdClients, etcdPeers, etcdHTTP = 3400, 3500, 3600
)

// at returns the address of a server's port.
func (s *server) at(host string, firstPort int) string {
	return fmt.Sprint(host, ":", firstPort+s.number-1)
}

// clusterFiles is the folder that grove init has written. All three systems use its certificates.
type clusterFiles struct {
	dir     string
	clients *tls.Config // trusts the members, and has no certificate
}

func initCluster(ctx context.Context, grove, dir string) (clusterFiles, error) {
	f := clusterFiles{dir: filepath.Join(dir, "cluster"), clients: &tls.Config{ServerName: farHost, RootCAs: x509.NewCertPool()}}
	if _, err := execute(ctx, grove, "init", "--dir="+f.dir, "--members="+farHost+strings.Repeat(","+farHost, members-1)); err != nil {
		return f, err
	}
	for i := range members {
		if _, err := execute(ctx, grove, "key", "new", f.of(&server{number: i + 1}, "data.key")); err != nil {
			return f, err
		}
	}
	authority, err := os.ReadFile(f.admins("ca.pem"))
	f.clients.RootCAs.AppendCertsFromPEM(authority)
	return f, err
}

// of returns the path of a member's file.
func (f clusterFiles) of(s *server, name string) string {
	return filepath.Join(f.dir, "members", fmt.Sprint("n", s.number), name)
}

// admins returns the path of a file of the administrator.
func (f clusterFiles) admins(name string) string { return filepath.Join(f.dir, "users", "admin", name) }

// placed returns a function for kind.place. Clients use loopback, so only the members are distant.
func (s *site) placed(name string, clients int) func(*server) {
	return func(at *server) {
		at.dir, at.client = filepath.Join(s.disks[at.number-1], fmt.Sprint(name, "-", at.number)), at.at("127.0.0.1", clients)
	}
}

// securedGroves returns Grove as grove init configures it, with a data key. Each team has an account that owns a space.
func securedGroves(program string, at *site, files clusterFiles) kind {
	j := &securedJute{tls: files.clients, scheme: sdk.SchemeAccount, acl: sdk.OpenACL()}
	j.termAt = func(ctx context.Context, s *server) (int, error) {
		pair, err := tls.LoadX509KeyPair(files.admins("client.pem"), files.admins("client.pem"))
		if err != nil {
			return 0, err
		}
		monitor := files.clients.Clone()
		monitor.Certificates = []tls.Certificate{pair}
		return gauge(ctx, monitor, s.at("127.0.0.1", groveAdmin), "grove_term")
	}
	return kind{name: "grove", secured: j, version: groves(program).version, place: at.placed("grove", groveClients),
		command: func(s *server, _ []*server) (*exec.Cmd, error) {
			return exec.Command(program, "serve", "--config="+files.of(s, "koanf.yaml"), "--data.dir="+filepath.Join(s.dir, "data"),
				"--data.key_file="+files.of(s, "data.key"), "--listen.zookeeper_tls="+s.client, // farHost is no address to listen on
				"--listen.peer="+s.at(nearHost, grovePeers), "--listen.admin="+s.at("127.0.0.1", groveAdmin),
				"--listen.http_tls="+s.at(nearHost, groveHTTP), "--nats.listen="+s.at(nearHost, groveNATS)), nil
		},
		prepare: func(ctx context.Context, s *server) error {
			admin := func(args ...string) (string, error) {
				return execute(ctx, append([]string{program, "--profile=" + files.admins("profile.yaml"), "--server=" + s.client,
					"--tls-name=" + farHost}, args...)...)
			}
			err := together(teams, func(i int) error {
				password, err := admin("user", "add", team(i).name())
				if err == nil {
					j.passwords[i] = strings.TrimSpace(password)
					_, err = admin("space", "add", team(i).name(), team(i).root(), "--owner="+team(i).name())
				}
				return err
			})
			if err != nil {
				return err
			}
			return j.lay(ctx, s.client)
		}}
}

// securedZooKeepers returns ZooKeeper with TLS at all ports. Each team logs in by digest, and its ACLs admit nobody else.
func securedZooKeepers(jars string, at *site, files clusterFiles) kind {
	j := &securedJute{tls: files.clients, scheme: sdk.SchemeDigest, acl: []sdk.ACL{{Perms: sdk.PermAll, Identity: sdk.Identity{Scheme: "auth"}}}}
	j.termAt = j.epoch
	for i := range j.passwords {
		j.passwords[i] = rand.Text()
	}
	return kind{name: "zookeeper", secured: j, version: zookeepers("", jars, "").version, place: at.placed("zookeeper", zooClients),
		command: func(s *server, all []*server) (*exec.Cmd, error) {
			file := filepath.Join(s.dir, "zoo.cfg")
			return zooCommand(jars, file), errors.Join(os.WriteFile(file, []byte(securedZooCfg(s, all, files)), 0o600),
				os.WriteFile(filepath.Join(s.dir, "myid"), fmt.Append(nil, s.number), 0o600))
		},
		prepare: func(ctx context.Context, s *server) error {
			if err := j.makeRoots(ctx, s.client); err != nil {
				return err
			}
			return j.lay(ctx, s.client)
		}}
}

// securedZooCfg returns the sample configuration with TLS and required logins. Its backlog is Grove's and etcd's.
func securedZooCfg(s *server, all []*server, files clusterFiles) string {
	text := fmt.Sprintf("tickTime=2000\ninitLimit=10\nsyncLimit=5\ndataDir=%s\nsecureClientPort=%d\n", s.dir, zooClients+s.number-1) +
		"admin.enableServer=false\n4lw.commands.whitelist=srvr\nquorumListenOnAllIPs=true\nclientPortListenBacklog=4096\n" +
		"serverCnxnFactory=org.apache.zookeeper.server.NettyServerCnxnFactory\nsslQuorum=true\nssl.clientAuth=none\n" +
		"enforce.auth.enabled=true\nenforce.auth.schemes=digest\n"
	for _, prefix := range []string{"ssl", "ssl.quorum"} {
		text += fmt.Sprintf("%[1]s.keyStore.location=%[2]s\n%[1]s.trustStore.location=%[3]s\n", prefix, files.of(s, "member.pem"),
			files.of(s, "ca.pem"))
	}
	for _, other := range all {
		text += fmt.Sprintf("server.%d=%s:%d\n", other.number, other.at(farHost, zooPeers), zooVotes+other.number-1)
	}
	return text
}

// securedEtcds returns etcd with TLS at all ports. Each team has a user whose role admits it to one prefix. HTTP has a port of
// its own, without which etcd serves gRPC in a slower way.
func securedEtcds(program string, at *site, files clusterFiles) kind {
	e := &securedEtcd{tls: files.clients}
	return kind{name: "etcd", secured: e, version: etcds(program).version, place: at.placed("etcd", etcdClients),
		command: func(s *server, all []*server) (*exec.Cmd, error) {
			var list []string
			for _, other := range all {
				list = append(list, fmt.Sprintf("n%d=https://%s", other.number, other.at(farHost, etcdPeers)))
			}
			own := files.of(s, "member.pem")
			return exec.Command(program, fmt.Sprint("--name=n", s.number), "--data-dir="+filepath.Join(s.dir, "data"),
				"--listen-client-urls=https://"+s.client, "--advertise-client-urls=https://"+s.client,
				"--listen-client-http-urls=https://"+s.at("127.0.0.1", etcdHTTP), "--listen-peer-urls=https://"+s.at(nearHost, etcdPeers),
				"--initial-advertise-peer-urls=https://"+s.at(farHost, etcdPeers), "--initial-cluster="+strings.Join(list, ","),
				"--cert-file="+own, "--key-file="+own, "--peer-cert-file="+own, "--peer-key-file="+own, "--peer-client-cert-auth",
				"--peer-trusted-ca-file="+files.of(s, "ca.pem"), "--auth-token-ttl=3600", "--log-level=error"), nil
		},
		prepare: func(ctx context.Context, s *server) error { return e.setUp(ctx, s.client) }}
}
