package config

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/grove-coordination/grove/adapters/etcd"
	"github.com/grove-coordination/grove/cmd/internal/config/parse"
	"github.com/grove-coordination/grove/sdk/shared/textfile"
)

// EtcdName is the name of the frontend for etcd's clients among the plugins.
const EtcdName = "etcd"

// Etcd configures the frontend for etcd's clients.
type Etcd struct {
	Listen      string // empty if the frontend is off
	Advertise   string // the URL in the list of members; empty for one made of Listen
	Root        string
	TLS         string   // off, on, want if clients need a certificate or a login too, or need if only the first
	Clients     []string // the common names of the certificates that may connect; empty for all
	ClientsFile string   // has more of them
	Private     string   // auto, true or false
	MaxHistory  int64
	Progress    time.Duration

	MaxRequestBytes, MaxTxnOps int

	Certificate, Key, ClientCA string // for this port alone; empty for those of the section tls
}

// EtcdFiles returns the certificate, its key and the authorities that the port for etcd's clients uses.
func (c *Config) EtcdFiles() (certificate, key, authorities string) {
	if certificate, key = c.Etcd.Certificate, c.Etcd.Key; certificate == "" {
		certificate, key = c.TLS.Certificate, c.TLS.Key
	}
	return certificate, key, cmp.Or(c.Etcd.ClientCA, c.TLS.ClientCA)
}

// maxFrame replaces the default of zookeeper.max_frame, so that rollbacks and imports can write etcd's largest values.
func (e *Etcd) maxFrame() int {
	return max(e.MaxRequestBytes+512<<10, 2<<20)
}

// listsClients reports whether only the certificates on a list may connect.
func (e *Etcd) listsClients() bool { return len(e.Clients) > 0 || e.ClientsFile != "" }

// AllClients returns the names of etcd.clients and of etcd.clients_file. It reads the file at each call.
func (e *Etcd) AllClients() ([]string, error) {
	if e.ClientsFile == "" {
		return e.Clients, nil
	}
	text, err := textfile.Read(e.ClientsFile)
	if err != nil {
		return nil, fmt.Errorf("etcd.clients_file: %w", err)
	}
	all := slices.Concat(e.Clients, EtcdClientsIn(text))
	if len(all) == 0 { // an empty list would accept every certificate
		return nil, fmt.Errorf("etcd.clients_file: %s has no names", e.ClientsFile)
	}
	return all, nil
}

// EtcdClientsIn returns the names in the text of etcd.clients_file.
func EtcdClientsIn(text string) (names []string) {
	for line := range strings.Lines(text) {
		if name := strings.TrimSpace(line); name != "" && name[0] != '#' {
			names = append(names, name)
		}
	}
	return names
}

// ChecksClients reports whether the port asks its clients for a certificate.
func (e *Etcd) ChecksClients() bool { return e.TLS == "want" || e.TLS == "need" }

// Exposed reports whether programs on other machines can use the port without a certificate or a login.
func (e *Etcd) Exposed() bool {
	return !e.ChecksClients() && parse.BeyondLoopback(e.Listen)
}

// checkedText returns a parser for texts that pass a check.
func checkedText(check func(string) error) func(any) (string, error) {
	return func(value any) (string, error) {
		text, err := parse.Text(value)
		if err != nil {
			return "", err
		}
		return text, check(text)
	}
}

var parseEtcdRoot, parseEtcdURL = checkedText(etcd.CheckRoot), checkedText(etcd.CheckURL)

func parseEtcdRequestBytes(value any) (int, error) {
	size, err := parse.Size(value)
	if err == nil {
		err = etcd.CheckRequestBytes(size)
	}
	return int(size), err
}

// etcdConflict works like conflict for the section etcd.
func (c *Config) etcdConflict() (key string, err error) {
	certificate, _, authorities := c.EtcdFiles()
	switch e := &c.Etcd; {
	case e.Listen == "":
	case e.Key != "" && e.Certificate == "":
		return "etcd.key", errors.New("needs etcd.certificate")
	case e.Certificate != "" && e.TLS == "off":
		return "etcd.certificate", errors.New("needs etcd.tls with the value on, want or need")
	case e.ClientCA != "" && !e.ChecksClients():
		return "etcd.client_ca", errors.New("needs etcd.tls with the value want or need")
	case e.TLS != "off" && certificate == "":
		return "etcd.tls", errors.New("needs tls.certificate and tls.key")
	case e.ChecksClients() && authorities == "":
		return "etcd.tls", errors.New("needs tls.client_ca, the file with the authorities that sign the clients' certificates")
	case len(e.Clients) > 0 && !e.ChecksClients():
		return "etcd.clients", errors.New("needs etcd.tls with the value want or need")
	case e.ClientsFile != "" && !e.ChecksClients():
		return "etcd.clients_file", errors.New("needs etcd.tls with the value want or need")
	case slices.ContainsFunc(c.Frontends, func(f Frontend) bool { return f.Name == EtcdName }):
		return "frontends", fmt.Errorf("with etcd.listen, the name %q is that of the built-in frontend", EtcdName)
	}
	return "", nil
}
