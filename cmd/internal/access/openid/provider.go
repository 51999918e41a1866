package openid

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/coreos/go-oidc/v3/oidc"
	"github.com/go-jose/go-jose/v4"

	"github.com/grove-coordination/grove/cmd/internal/config"
	"github.com/grove-coordination/grove/core"
)

// algorithms lists the signatures with a public key. A token with a shared secret or without a signature is refused.
var algorithms = []string{
	oidc.RS256, oidc.RS384, oidc.RS512, oidc.PS256, oidc.PS384, oidc.PS512, oidc.ES256, oidc.ES384, oidc.ES512, oidc.EdDSA,
}

// provider verifies the tokens of one entry of the configuration.
type provider struct {
	config.Provider
	keys  *keyring
	users *userList
}

func newProvider(settings config.Provider) (*provider, error) {
	p := &provider{Provider: settings, users: new(userList)}
	if p.KeysFile != "" {
		keys, err := readKeys(p.KeysFile)
		p.keys = newKeyring(keys, func(context.Context) (*keySet, endpoints, error) {
			keys, err := readKeys(p.KeysFile)
			return keys, endpoints{}, err
		})
		return p, err
	}
	remote, err := newIssuer(&p.Provider)
	if err != nil {
		return nil, err
	}
	p.keys = newKeyring(nil, remote.fetch)
	return p, nil
}

// verify returns the user of a token, and the keys among which one has signed it.
func (p *provider) verify(ctx context.Context, token string) (core.ProviderUser, *keySet, error) {
	accepted := make([]jose.SignatureAlgorithm, len(algorithms))
	for i, name := range algorithms {
		accepted[i] = jose.SignatureAlgorithm(name)
	}
	signed, err := jose.ParseSignedCompact(token, accepted)
	if err != nil {
		return core.ProviderUser{}, nil, errors.New("it is malformed, or not signed with a public key")
	}
	keys, payload, err := p.keys.check(ctx, signed)
	if err != nil {
		return core.ProviderUser{}, nil, err
	}
	rules := &oidc.Config{ClientID: p.Audience, SupportedSigningAlgs: algorithms}
	checked, err := oidc.NewVerifier(p.Issuer, signedPayload(payload), rules).Verify(ctx, token)
	if err != nil {
		return core.ProviderUser{}, nil, err
	}
	var all claims
	if err := checked.Claims(&all); err != nil {
		return core.ProviderUser{}, nil, err
	}
	user, err := p.userOf(all)
	if err != nil {
		return core.ProviderUser{}, nil, err
	}
	user.Expires = checked.Expiry
	p.users.add(user)
	return user, keys, nil
}

// signedPayload hands go-oidc the payload whose signature the keyring has checked. go-oidc would hide the keyring's errors.
type signedPayload []byte

// VerifySignature implements oidc.KeySet.
func (p signedPayload) VerifySignature(context.Context, string) ([]byte, error) { return p, nil }

// userOf returns the name and the roles that the claims of a token give.
func (p *provider) userOf(all claims) (user core.ProviderUser, err error) {
	// Many providers let users enter any address.
	unverified := !slices.Equal(texts(all["email_verified"]), []string{"true"})
	name, _ := all.find(p.UserClaim).(string)
	switch {
	case name == "":
		return user, fmt.Errorf("it lacks a text in the claim %s, which names the user", p.UserClaim)
	case p.UserClaim == "email" && unverified:
		return user, fmt.Errorf("the address %.200q is not verified: the claim email_verified must be true", name)
	}
	holds := func(claim, value string) bool {
		return slices.Contains(texts(all.find(claim)), value) && (claim != "email" || !unverified)
	}
	for _, required := range p.Require {
		if !slices.ContainsFunc(required.Values, func(value string) bool { return holds(required.Claim, value) }) {
			return user, fmt.Errorf("the token of %.200q lacks the required claim %s=%s", name, required.Claim, strings.Join(required.Values, " or "))
		}
	}
	user.Name = p.Name + ":" + name
	for _, entry := range p.Roles {
		if holds(entry.Claim, entry.Value) {
			user.Roles = append(user.Roles, entry.Roles...)
		}
	}
	slices.Sort(user.Roles)
	user.Roles = slices.Compact(user.Roles)
	user.OnlyIfNamed = len(p.Roles) > 0 && len(user.Roles) == 0 && !p.AdmitAll
	return user, nil
}

// claims holds the payload of a token, or an object in it.
type claims map[string]any

// find returns the value of a claim, or nil. A dot leads into an object, and can also be a part of a name, as in
// kubernetes.io.namespace.
func (c claims) find(name string) any {
	if value, ok := c[name]; ok {
		return value
	}
	for end := strings.LastIndexByte(name, '.'); end > 0; end = strings.LastIndexByte(name[:end], '.') {
		if inner, ok := c[name[:end]].(map[string]any); ok {
			return claims(inner).find(name[end+1:])
		}
	}
	return nil
}

// texts returns a text or a truth value as a list of one text, and of a list the items of these kinds.
func texts(value any) (list []string) {
	switch v := value.(type) {
	case string:
		return []string{v}
	case bool:
		return []string{strconv.FormatBool(v)}
	case []any:
		for _, item := range v {
			list = append(list, texts(item)...)
		}
	}
	return list
}
