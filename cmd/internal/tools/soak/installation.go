package soak

import (
	"bytes"
	"cmp"
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"sync/atomic"
	"time"
)

// soakUser is the user of all clients that belong to no team. It has a certificate and a login for NATS, and no role.
const soakUser = "soak"

// installation is the folder of "grove init", and the operator who copies its files to the members and runs commands.
type installation struct {
	program, dir string
	nodes        []*node // with the spare one
	servers      string  // the value of --server

	tls atomic.Pointer[tls.Config] // of soakUser
}

// hostName returns the name by which the other members reach a node.
func (n *node) hostName() string { return n.ID + ".soak.test" }

// file returns the path of a file in the folder with the node's configuration.
func (n *node) file(name string) string { return filepath.Join(n.Dir+".config", name) }

// install runs "grove init", and gives each node its files.
func install(c *cluster) (*installation, error) {
	in := &installation{program: c.cfg.Binary, dir: filepath.Join(c.cfg.Dir, "grove-cluster"), nodes: c.all(),
		servers: strings.Join(c.clients(0).Servers, ",")}
	var hosts []string
	for _, n := range in.nodes {
		hosts = append(hosts, n.hostName())
	}
	for _, args := range [][]string{
		{"init", "--dir", in.dir, "--etcd", "--members", strings.Join(hosts, ",")},
		{"init", "--dir", in.dir, "add-client", soakUser, "--etcd"},
		{"init", "--dir", in.dir, "add-user", soakUser, "--nats"},
		{"key", "new", in.keyFile()},
	} {
		if _, err := in.run(args...); err != nil {
			return nil, err
		}
	}
	for _, n := range in.nodes {
		files, err := os.ReadDir(in.path("members", n.ID))
		err = errors.Join(err, os.MkdirAll(n.file(""), 0o700))
		for _, file := range files {
			err = errors.Join(err, in.deploy(n, file.Name(), nil))
		}
		if err != nil {
			return nil, err
		}
	}
	return in, in.loadTLS()
}

func (in *installation) path(names ...string) string {
	return filepath.Join(in.dir, filepath.Join(names...))
}

func (in *installation) keyFile() string { return in.path("data.key") }

// deploy replaces a file of a node atomically, as Kubernetes does with a mounted secret. It appends more to the content.
func (in *installation) deploy(n *node, name string, more []byte) error {
	content, err := os.ReadFile(in.path("members", n.ID, name))
	if err != nil {
		return err
	}
	if err := os.WriteFile(n.file("next"), append(content, more...), 0o600); err != nil {
		return err
	}
	return os.Rename(n.file("next"), n.file(name))
}

// loadTLS gives the clients their present certificate, and the authorities that the members trust.
func (in *installation) loadTLS() error {
	file := in.path("users", soakUser, "client.pem")
	certificate, err := tls.LoadX509KeyPair(file, file)
	if err != nil {
		return err
	}
	authorities, err := os.ReadFile(in.nodes[0].file("ca.pem"))
	if err != nil {
		return err
	}
	config := &tls.Config{Certificates: []tls.Certificate{certificate}, RootCAs: x509.NewCertPool(), ServerName: "localhost"}
	config.RootCAs.AppendCertsFromPEM(authorities)
	in.tls.Store(config)
	return nil
}

// dialWithoutCertificate connects with TLS for a client that logs in to an account.
func (in *installation) dialWithoutCertificate(ctx context.Context, network, address string) (net.Conn, error) {
	config := in.tls.Load().Clone()
	config.Certificates = nil
	return (&tls.Dialer{Config: config}).DialContext(ctx, network, address)
}

// renew replaces all certificates, and the authority of a group unless that is "". The members trust the authority before it
// too. They get no SIGHUP.
func (in *installation) renew(group string) error {
	trusted := "ca.pem"
	if group == "clients" {
		trusted = "clients-ca.pem"
	}
	before, err := os.ReadFile(in.path("members", in.nodes[0].ID, trusted))
	if err != nil {
		return err
	}
	if _, err := in.run("init", "--dir", in.dir, "renew", "--new-authority="+group); err != nil {
		return err
	}
	for _, n := range in.nodes {
		err = errors.Join(err, in.deploy(n, trusted, before), in.deploy(n, "member.pem", nil))
	}
	return errors.Join(err, in.loadTLS())
}

// natsLogin returns the user and the password of soakUser at NATS.
func (in *installation) natsLogin() (user, password string) {
	login, _ := os.ReadFile(in.path("users", soakUser, "nats.login")) // the server refuses an empty login
	user, password, _ = strings.Cut(strings.TrimSpace(string(login)), ":")
	return user, password
}

// run runs a command of grove once, and returns its output.
func (in *installation) run(args ...string) (string, error) {
	ctx, cancel := context.WithTimeout(context.Background(), patience)
	defer cancel()
	var said bytes.Buffer
	cmd := exec.CommandContext(ctx, in.program, args...)
	cmd.Stderr = &said
	out, err := cmd.Output()
	if err != nil {
		return "", errors.New(cmp.Or(strings.TrimSpace(said.String()), err.Error()))
	}
	return strings.TrimSpace(string(out)), nil
}

// adminFlags returns the flags with which a command logs in as the administrator.
func (in *installation) adminFlags() []string {
	return []string{"--profile", in.path("users", "admin", "profile.yaml"), "--tls-name", "localhost"}
}

// The errors of a command that an earlier attempt has already done.
var (
	alreadyMade = regexp.MustCompile(`\bexists\b|already`)
	alreadyGone = regexp.MustCompile(`does not exist|no such|there is no|not installed`)
)

// administer repeats a command of the administrator until it is done, or a rule refuses it.
func (in *installation) administer(args ...string) (string, error) {
	done := alreadyMade
	if slices.ContainsFunc(args, func(arg string) bool { return arg == "remove" || arg == "delete" || arg == "revoke" }) {
		done = alreadyGone
	}
	end := time.Now().Add(patience)
	for {
		out, err := in.run(slices.Concat(in.adminFlags(), []string{"--server", in.servers}, args)...)
		switch {
		case err == nil, done.MatchString(err.Error()):
			return out, nil
		case strings.Contains(err.Error(), "refused by"), strings.Contains(err.Error(), "usage: "):
			return "", err
		case time.Now().After(end):
			return "", fmt.Errorf("for %v: %w", patience, err)
		}
		time.Sleep(500 * time.Millisecond)
	}
}
