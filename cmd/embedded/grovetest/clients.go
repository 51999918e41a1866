package grovetest

import (
	"context"
	"crypto/tls"
	"encoding/json"
	"fmt"
	"strings"

	"github.com/grove-coordination/grove/cmd/internal/rules"
	"github.com/grove-coordination/grove/sdk"
	"github.com/grove-coordination/grove/sdk/client"
)

// Login returns the account of a secured cluster's administrator, which works at every port. It passes all ACLs, so the
// example adds an ordinary account. In an open cluster both results are empty.
func (c *Cluster) Login() (user, password string) { return c.user, c.password }

// TLS returns a new configuration with which a client trusts the members, or nil in an open cluster.
func (c *Cluster) TLS() *tls.Config { return c.tls.Clone() }

// ClientConfig returns what [client.Dial] needs: the addresses of all members, and in a secured cluster TLS and the
// administrator's login.
func (c *Cluster) ClientConfig() client.Config {
	config := client.Config{TLS: c.TLS()}
	for i := range c.members {
		at := c.Member(i).Addresses()
		address := at.ZooKeeper
		if c.tls != nil {
			address = at.ZooKeeperTLS
		}
		config.Servers = append(config.Servers, address)
	}
	if c.user != "" {
		config.Auth = []client.Credential{{Scheme: sdk.SchemeAccount, Secret: []byte(c.user + ":" + c.password)}}
	}
	return config
}

// InstallRule adds or replaces a rule. rule is its JSON, such as {"paths": ["/app/*"]}; "grove manual validator-reference"
// lists the keys. module is the code of its WebAssembly module, or nil for another kind of rule.
func (c *Cluster) InstallRule(ctx context.Context, name, rule string, module []byte) error {
	named := rules.Named{Name: name}
	decoder := json.NewDecoder(strings.NewReader(rule))
	decoder.DisallowUnknownFields()
	if err := decoder.Decode(&named.Rule); err != nil {
		return fmt.Errorf("rule %s: %w", name, err)
	}
	var code *rules.Module
	if module != nil {
		code = rules.NewModule(module)
		named.Module = code.Digest
	}
	vetting := rules.Vetting{Edition: named.Edition}
	vetting.Check(&named.Rule)
	session, err := client.Dial(ctx, c.ClientConfig())
	if err != nil {
		return err
	}
	defer session.Close()
	return rules.Install(ctx, session, named, code)
}
