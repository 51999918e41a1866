package config

import (
	"errors"
	"fmt"
	"maps"
	"net"
	"net/url"
	"regexp"
	"slices"
	"strings"
	"sync"

	"github.com/grove-coordination/grove/cmd/internal/config/parse"
)

// Provider describes an OpenID Connect provider whose tokens the server accepts.
type Provider struct {
	Name      string // its users are called NAME:USER
	Issuer    string
	Audience  string
	UserClaim string
	Roles     []ClaimRoles // in the order of their claims and values
	Require   []RequiredClaim
	AdmitAll  bool // it has Roles, and yet admits users that nothing names

	CAFile    string // the authorities that sign its certificate; empty for those of the system
	TokenFile string // a bearer token for fetching its keys; may be empty
	KeysFile  string // its public keys; if it is set, the server fetches nothing

	ConsoleScopes []string // for which the console asks; empty if the console does not offer the provider
}

// ClaimRoles gives roles to the tokens in which a claim has a value.
type ClaimRoles struct {
	Claim, Value string
	Roles        []string
}

// RequiredClaim is a claim that must have one of some values in every token.
type RequiredClaim struct {
	Claim  string
	Values []string
}

var roleForm = sync.OnceValue(func() *regexp.Regexp { return regexp.MustCompile(`^([\w-]{1,64}\.)?[\w-]{1,64}$`) })

// schemes lists the schemes of identities. A provider with such a name would make its users look like one.
var schemes = []string{"auth", "digest", "ip", "sasl", "super", "world", "x509"}

// parseProviders parses a YAML list of providers, or a text that contains such a list.
func parseProviders(value any) ([]Provider, error) {
	items, err := sectionList(value, "name, issuer and audience")
	if err != nil {
		return nil, err
	}
	var out []Provider
	for i, item := range items {
		p, err := parseProvider(item)
		for _, other := range out {
			switch {
			case err != nil:
			case other.Name == p.Name:
				err = fmt.Errorf("name: two providers are called %q", p.Name)
			case other.Issuer == p.Issuer && other.Audience == p.Audience:
				err = fmt.Errorf("the provider %s has the same issuer and audience", other.Name)
			}
		}
		if err != nil {
			return nil, fmt.Errorf("entry %d: %w", i+1, err)
		}
		out = append(out, p)
	}
	return out, nil
}

// parseProvider parses one entry of that list.
func parseProvider(item any) (Provider, error) {
	section, ok := item.(map[string]any)
	if !ok {
		return Provider{}, errors.New("must be a section with keys")
	}
	p := Provider{UserClaim: "sub"}
	for _, key := range slices.Sorted(maps.Keys(section)) {
		var err error
		switch value := section[key]; key {
		case "name":
			p.Name, err = parse.Name(value)
		case "issuer":
			p.Issuer, err = parse.Text(value)
		case "audience":
			p.Audience, err = parse.Text(value)
		case "user_claim":
			p.UserClaim, err = parse.NonEmpty(value)
		case "roles":
			p.Roles, err = parseClaimRoles(value)
		case "require":
			p.Require, err = parseRequired(value)
		case "admit_all":
			p.AdmitAll, err = parse.Bool(value)
		case "ca_file":
			p.CAFile, err = parse.Text(value)
		case "token_file":
			p.TokenFile, err = parse.Text(value)
		case "keys_file":
			p.KeysFile, err = parse.Text(value)
		case "console_scopes":
			p.ConsoleScopes, err = parse.List(value)
		default:
			return p, fmt.Errorf("unknown key %s", key)
		}
		if err != nil {
			return p, fmt.Errorf("%s: %w", key, err)
		}
	}
	return p, p.check()
}

// check returns an error if a key is missing, or contradicts another.
func (p *Provider) check() error {
	switch {
	case p.Name == "":
		return errors.New("name is missing")
	case slices.Contains(schemes, p.Name):
		return fmt.Errorf("name: %q is the name of a scheme", p.Name)
	case p.Issuer == "":
		return errors.New("issuer is missing")
	case p.Audience == "":
		return errors.New("audience is missing; without it, a token for any other service would log in")
	case p.KeysFile != "" && (p.CAFile != "" || p.TokenFile != "" || len(p.ConsoleScopes) > 0):
		return errors.New("with keys_file the server asks the provider nothing, so leave out ca_file, token_file and console_scopes")
	case p.KeysFile != "":
		return nil
	case len(p.ConsoleScopes) > 0 && !slices.Contains(p.ConsoleScopes, "openid"):
		return errors.New("console_scopes: must contain openid")
	case strings.ContainsAny(p.Issuer, "?#"):
		return errors.New("issuer: must be a URL without a query")
	}
	if err := p.CheckURL(p.Issuer); err != nil {
		return fmt.Errorf("issuer: %w", err)
	}
	return nil
}

// CheckURL returns an error unless an address of the provider has TLS. Only an issuer without TLS on loopback may name
// addresses without it, which must be on loopback too.
func (p *Provider) CheckURL(address string) error {
	u, err := url.Parse(address)
	if err != nil || u.Hostname() == "" || u.User != nil {
		return errors.New("must be a URL such as https://login.example.com, without a password")
	}
	local := u.Hostname() == "localhost" || net.ParseIP(u.Hostname()).IsLoopback()
	if u.Scheme != "https" && (u.Scheme != "http" || !local || !strings.HasPrefix(p.Issuer, "http:")) {
		return fmt.Errorf("%.200q must begin with https://; http:// is only for a provider on loopback", address)
	}
	return nil
}

// parseClaimRoles parses a section whose keys are CLAIM=VALUE, and whose values are lists of roles.
func parseClaimRoles(value any) (out []ClaimRoles, err error) {
	section, ok := value.(map[string]any)
	if !ok && value != nil {
		return nil, errors.New("must be a section such as {groups=ops: admin}")
	}
	for _, key := range slices.Sorted(maps.Keys(section)) {
		var entry ClaimRoles
		if entry.Claim, entry.Value, err = splitClaim(key); err != nil {
			return nil, err
		}
		if entry.Roles, err = parse.List(section[key]); err != nil || len(entry.Roles) == 0 {
			return nil, fmt.Errorf("%s: must be a role, or a list of roles", key)
		}
		if i := slices.IndexFunc(entry.Roles, func(role string) bool { return !roleForm().MatchString(role) }); i >= 0 {
			return nil, fmt.Errorf("%s: no role can have the name %q", key, entry.Roles[i])
		}
		out = append(out, entry)
	}
	return out, nil
}

// parseRequired parses a list of CLAIM=VALUE, and gathers the values of each claim.
func parseRequired(value any) (out []RequiredClaim, err error) {
	list, err := parse.List(value)
	if err != nil {
		return nil, errors.New("must be a list such as [groups=staff]")
	}
	for _, item := range list {
		claim, wanted, err := splitClaim(item)
		if err != nil {
			return nil, err
		}
		at := slices.IndexFunc(out, func(r RequiredClaim) bool { return r.Claim == claim })
		if at < 0 {
			at, out = len(out), append(out, RequiredClaim{Claim: claim})
		}
		out[at].Values = append(out[at].Values, wanted)
	}
	return out, nil
}

func splitClaim(text string) (claim, value string, err error) {
	claim, value, _ = strings.Cut(text, "=")
	claim, value = strings.TrimSpace(claim), strings.TrimSpace(value)
	if claim == "" || value == "" {
		return "", "", fmt.Errorf("%q is not CLAIM=VALUE", text)
	}
	return claim, value, nil
}
