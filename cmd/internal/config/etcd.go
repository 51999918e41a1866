package config

import (
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/grove-coordination/grove/adapters/etcd"
	"github.com/grove-coordination/grove/cmd/internal/config/parse"
)

// EtcdName is the name of the frontend for etcd's clients among the plugins.
const EtcdName = "etcd"

// Etcd configures the frontend for etcd's clients.
type Etcd struct {
	Listen     string // empty if the frontend is off
	Advertise  string // the URL in the list of members; empty for one made of Listen
	Root       string
	TLS        string   // off, on, or need if clients need a certificate too
	Clients    []string // the common names of the certificates that may connect; empty for all
	Private    string   // auto, true or false
	MaxHistory int64
	Progress   time.Duration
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

// etcdConflict works like conflict for the section etcd.
func (c *Config) etcdConflict() (key string, err error) {
	switch e := &c.Etcd; {
	case e.Listen == "":
	case e.TLS != "off" && c.TLS.Certificate == "":
		return "etcd.tls", errors.New("needs tls.certificate and tls.key")
	case e.TLS == "need" && c.TLS.ClientCA == "":
		return "etcd.tls", errors.New("needs tls.client_ca, the file with the authorities that sign the clients' certificates")
	case len(e.Clients) > 0 && e.TLS != "need":
		return "etcd.clients", errors.New("needs etcd.tls with the value need")
	case slices.ContainsFunc(c.Frontends, func(f Frontend) bool { return f.Name == EtcdName }):
		return "frontends", fmt.Errorf("with etcd.listen, the name %q is that of the built-in frontend", EtcdName)
	}
	return "", nil
}
