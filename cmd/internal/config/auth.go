package config

import (
	"encoding/base64"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/grove-coordination/grove/adapters/zookeeper/sasl"
	"github.com/grove-coordination/grove/cmd/internal/config/parse"
	"github.com/grove-coordination/grove/core"
	"github.com/grove-coordination/grove/sdk"
	"github.com/grove-coordination/grove/sdk/access"
	"github.com/grove-coordination/grove/sdk/shared/digest"
	"github.com/grove-coordination/grove/sdk/shared/textfile"
)

// Superusers returns the identities that may do everything: those of auth.super, and the SASL user "super" if it is among
// users. ZooKeeper's documentation gives the superuser that name in JAAS files.
func (c *Config) Superusers(users []sasl.User) []sdk.Identity {
	if slices.ContainsFunc(users, func(u sasl.User) bool { return u.Name == "super" }) {
		return append(slices.Clip(c.Super), sdk.Identity{Scheme: "sasl", ID: "super"})
	}
	return c.Super
}

// lacksSuperuser reports whether the configuration is known to name no superuser. A server that cannot read sasl.users_file
// reports that when it reads its credentials.
func (c *Config) lacksSuperuser() bool {
	if len(c.Super) > 0 || c.FirstAdmin != "" {
		return false
	}
	users, err := c.SASL.AllUsers()
	return err == nil && len(c.Superusers(users)) == 0
}

// parseIdentities parses a list of SCHEME:ID. An item with a comma needs quotes.
func parseIdentities(value any) ([]sdk.Identity, error) {
	items, err := parse.List(value)
	if err != nil {
		return nil, err
	}
	var out []sdk.Identity
	for _, item := range items {
		scheme, id, _ := strings.Cut(item, ":")
		scheme, id = strings.ToLower(strings.TrimSpace(scheme)), strings.TrimSpace(id)
		if id == "" || !slices.Contains([]string{"digest", "x509", "sasl"}, scheme) {
			return nil, errors.New("must be digest:user:hash, x509:subject or sasl:user") // the value may hold a hash
		}
		out = append(out, sdk.Identity{Scheme: scheme, ID: id})
	}
	return out, nil
}

// parseMonitors parses the list of auth.monitors.
func parseMonitors(value any) (monitors []sdk.Identity, err error) {
	items, err := parse.List(value)
	for _, item := range items {
		scheme, id, _ := strings.Cut(item, ":")
		monitor := sdk.Identity{Scheme: strings.ToLower(strings.TrimSpace(scheme)), ID: strings.TrimSpace(id)}
		if monitor != sdk.Anyone && (monitor.ID == "" || monitor.Scheme != "x509" && monitor.Scheme != sdk.SchemeSASL) {
			return nil, errors.New("must be x509:subject, sasl:user or world:anyone")
		}
		monitors = append(monitors, monitor)
	}
	return monitors, err
}

// parseAlgorithm parses the Java name of a hash function.
func parseAlgorithm(value any) (digest.Algorithm, error) {
	name, err := parse.Text(value)
	if err != nil {
		return digest.Algorithm{}, err
	}
	return digest.ParseAlgorithm(name)
}

// opensslName returns the name that openssl uses for a hash function.
func opensslName(algorithm digest.Algorithm) string {
	name := strings.ToLower(algorithm.String())
	if !strings.HasPrefix(name, "sha3-") {
		name = strings.ReplaceAll(name, "sha-", "sha")
	}
	return strings.ReplaceAll(name, "/", "-")
}

// checkHashes returns an error for a digest identity that no password can prove. Usually the user has entered the password
// in place of its hash.
func checkHashes(super []sdk.Identity, algorithm digest.Algorithm) error {
	for _, identity := range super {
		if identity.Scheme == sdk.SchemeDigest && !hasHash(identity.ID, algorithm) {
			return fmt.Errorf("digest:USER:HASH needs the hash that 'printf %%s USER:PASSWORD | openssl dgst -%s -binary | base64'"+
				" prints, and not the password", opensslName(algorithm))
		}
	}
	return nil
}

// hasHash reports whether id has the form USER:HASH, with a hash of the right length.
func hasHash(id string, algorithm digest.Algorithm) bool {
	_, hash, _ := strings.Cut(id, ":")
	sum, err := base64.StdEncoding.Strict().DecodeString(hash)
	return err == nil && len(sum) == algorithm.Size()
}

// LoginRequired reports whether every ZooKeeper client must log in or present a certificate before it can read anything.
func (c *Config) LoginRequired() bool {
	open := c.Listen.ZooKeeper != "" || c.Listen.ZooKeeperTLS != "" && c.TLS.ClientAuth != "need"
	return len(c.ZooKeeper.Require) > 0 || !open
}

// OpenListeners says which ports of the section listen accept a client without valid credentials, if they are on.
type OpenListeners struct {
	ZooKeeper, HTTP bool // without TLS
	TLS             bool // both protocols with TLS
}

// OpenListeners returns the open ports. A required digest login stops no client, because every password gives an identity.
func (c *Config) OpenListeners() OpenListeners {
	require := c.ZooKeeper.Require
	if len(require) > 0 && !slices.Contains(require, sdk.SchemeDigest) {
		return OpenListeners{}
	}
	return OpenListeners{ZooKeeper: true, HTTP: len(require) > 0 || !c.LoginRequired(), TLS: c.TLS.ClientAuth != "need"}
}

// ReadFirstAdmin reads the file of auth.first_admin. Without that key it returns nil.
func (c *Config) ReadFirstAdmin() (*core.FirstAdmin, error) {
	if c.FirstAdmin == "" {
		return nil, nil
	}
	text, err := textfile.Read(c.FirstAdmin)
	if err != nil {
		return nil, fmt.Errorf("auth.first_admin: %w", err)
	}
	name, password, isLogin := strings.Cut(textfile.Trim(text), ":")
	if isLogin && !strings.HasPrefix(name, "{") && access.CheckName(name) == nil && !strings.Contains(password, "\n") {
		hash, err := access.HashPassword(name, password, true)
		if err != nil {
			return nil, fmt.Errorf("auth.first_admin: %s: %w", c.FirstAdmin, err)
		}
		return &core.FirstAdmin{Name: name, Password: *hash}, nil
	}
	admin := new(core.FirstAdmin)
	if json.Unmarshal([]byte(text), admin) != nil || !admin.Valid() || access.CheckName(admin.Name) != nil {
		return nil, fmt.Errorf("auth.first_admin: %s has neither USER:PASSWORD nor a name and a hash, as 'grove init' writes them", c.FirstAdmin)
	}
	return admin, nil
}
