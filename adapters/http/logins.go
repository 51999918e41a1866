package http

import (
	"context"
	"crypto/rand"
	"crypto/sha256"
	"errors"
	"net/http"
	"slices"
	"strings"

	"github.com/grove-coordination/grove/adapters/internal/clientip"
	"github.com/grove-coordination/grove/adapters/internal/share"
	"github.com/grove-coordination/grove/sdk"
	"github.com/grove-coordination/grove/sdk/access"
)

// Why a login fails.
var (
	errTooManyLogins = &failure{http.StatusTooManyRequests, "Busy", sdk.ErrTooManyLogins.Error()}
	errWrongPassword = &failure{http.StatusUnauthorized, "AuthFailed", "the password is wrong, or has been replaced"}
	errWrongToken    = &failure{http.StatusUnauthorized, "AuthFailed", "the token is wrong, has expired or was revoked"}
	errRevoked       = &failure{http.StatusUnauthorized, "AuthFailed",
		"the login has ended: its password was replaced, its token has expired or was revoked, or its user was removed"}
)

// login tells the senders of requests apart. Requests with the same login share a session. It has no secret.
type login struct {
	address    string            // without the port
	addresses  int               // identities that the address proves; see clientip.Identities
	subject    string            // of the client certificate; "" for none
	credential string            // names the password or the token of an account, with any local credential; "" for none
	password   [sha256.Size]byte // a salted hash of a user and a password that belong to no account
	fileUser   bool              // Config.Login has accepted them
	edition    uint64            // see Config.Edition
	user       string            // against whose limits the requests count; "" for none
}

func (l *login) owner() share.Owner { return share.OwnerOf(l.user, l.address) }

// proof has what a session needs to open for a login.
type proof struct {
	who []sdk.Identity // without that of the scheme digest, whose hash the session computes

	digest         bool // the next two are set. A login to an account has no digest, which would put a fast hash into the log
	user, password string

	fileUser func(context.Context) []sdk.Identity // returns what Config.Login proves now; nil if it has proved nothing
}

// logins finds out who has sent a request. Config describes the fields after salt.
type logins struct {
	host sdk.Host
	salt string // of login.password

	require       sdk.Requirement
	subject       func(rawSubject []byte) string
	login         func(user, password string) []sdk.Identity
	wrongPassword func(mechanism, user, password string) bool
	edition       func() uint64
	guard         sdk.LoginGuard
	inspector     Inspector
}

func newLogins(cfg *Config, host sdk.Host) *logins {
	require := sdk.Requirement{Schemes: cfg.Require}
	return &logins{host, rand.Text(), require, cfg.Subject, cfg.Login, cfg.WrongPassword, cfg.Edition, cfg.Logins, cfg.Inspector}
}

func (g *logins) routes() []route { return []route{{"GET /v1/whoami", "path", plain, g.whoAmI}} }

// identify sets the login and the proof of a call. It returns an error if the server does not serve this caller.
func (g *logins) identify(c *call) error {
	c.login.address = clientip.Of(c.r.RemoteAddr)
	c.proof.who = clientip.Identities(c.r.RemoteAddr)
	c.login.addresses = len(c.proof.who)
	if g.edition != nil {
		c.login.edition = g.edition()
	}
	if c.r.TLS != nil && len(c.r.TLS.VerifiedChains) > 0 {
		c.login.subject = g.subject(c.r.TLS.VerifiedChains[0][0].RawSubject)
	}
	if c.login.subject != "" {
		c.proof.who = append(c.proof.who, sdk.Identity{Scheme: "x509", ID: c.login.subject})
	}
	if c.r.Header.Get("Authorization") == "" {
		return g.admit(c)
	}
	user, secret, basic := c.r.BasicAuth()
	if !basic {
		if secret = bearerToken(c.r); secret == "" {
			return errWrongToken.saying("the header Authorization has neither a user and a password (Basic) nor a token (Bearer)")
		}
	}
	if !basic || user != "" || access.IsAnyToken(secret) { // the scheme digest also accepts a user without a name
		if err := g.logInToAccount(c, user, secret); !errors.Is(err, sdk.ErrNoAccount) {
			return err
		}
	}
	g.acceptPassword(c, user, secret)
	return g.guardLogin(c, g.admit(c))
}

// bearerToken returns the token in the header Authorization, or "".
func bearerToken(r *http.Request) string {
	if scheme, token, _ := strings.Cut(r.Header.Get("Authorization"), " "); strings.EqualFold(scheme, "Bearer") {
		return strings.TrimSpace(token)
	}
	return ""
}

// logInToAccount lets the host check a secret. The host also counts and delays a failure.
func (g *logins) logInToAccount(c *call, user, secret string) error {
	who, err := g.ask(c.ctx, c.login.address, user, secret)
	switch {
	case errors.Is(err, sdk.ErrTooManyLogins):
		return errTooManyLogins
	case errors.Is(err, sdk.ErrWrongLogin) && (user == "" || access.IsAnyToken(secret)):
		return errWrongToken
	case errors.Is(err, sdk.ErrWrongLogin):
		return errWrongPassword
	case err != nil:
		return err
	}
	c.proof.who = append(c.proof.who, who...)
	for _, id := range who {
		if id.Scheme == sdk.SchemeCredential {
			c.login.credential += id.ID
		}
	}
	return g.admit(c)
}

func (g *logins) ask(ctx context.Context, address, user, secret string) ([]sdk.Identity, error) {
	return sdk.LogIn(ctx, g.host, sdk.Credentials{
		User: user, Secret: secret, Frontend: frontend, Address: address, AccountsOnly: true, AnyKeyUser: true,
	})
}

// credentialIn returns the ID of the first credential of an account among some identities, or "".
func credentialIn(who []sdk.Identity) string {
	for _, id := range who {
		if id.Scheme == sdk.SchemeCredential && !isLocalCredential(id) {
			return id.ID
		}
	}
	return ""
}

// acceptPassword gives a call what the password of a name without an account proves.
func (g *logins) acceptPassword(c *call, user, password string) {
	known, address := g.login(user, password), c.login.address
	c.login.password = sha256.Sum256([]byte(g.salt + user + ":" + password))
	c.proof = proof{who: append(c.proof.who, known...), digest: true, user: user, password: password}
	if len(known) == 0 {
		return
	}
	c.login.fileUser = true
	c.proof.fileUser = func(ctx context.Context) []sdk.Identity {
		if _, err := g.ask(ctx, address, user, password); !errors.Is(err, sdk.ErrNoAccount) || !slices.Equal(g.login(user, password), known) {
			return nil
		}
		return known
	}
}

// admit refuses a caller that has not proved what Config.Require asks for. The host's gate would refuse its session, but a
// stranger must neither open one, nor send a body, nor use the routes that need none.
func (g *logins) admit(c *call) error {
	if g.require.Admits(c.proof.who) || c.proof.digest && g.require.Admits([]sdk.Identity{{Scheme: sdk.SchemeDigest}}) {
		return nil
	}
	for _, id := range slices.Backward(c.proof.who) { // the certificate comes before the address
		who, err := sdk.LinkedLogin(c.ctx, g.host, id)
		if err != nil {
			return err
		}
		if g.require.Admits(who) && c.login.credential == "" {
			c.login.credential = credentialIn(who)
			c.proof.who = withCredentials(c.proof.who, who) // a request that lasts then ends with the link
			return nil
		}
	}
	return &failure{http.StatusUnauthorized, "AuthRequired", "this server requires " + requiredLogin(g.require.Schemes)}
}

// passesTLS reports whether the caller has a client certificate, or the server accepts other logins too.
func (g *logins) passesTLS(c *call) bool {
	return c.login.subject != "" || !slices.Equal(g.require.Schemes, []string{"x509"})
}

// requiredLogin names what a caller must send to prove one of the schemes.
func requiredLogin(schemes []string) string {
	if slices.Equal(schemes, []string{"x509"}) {
		return "a TLS client certificate"
	}
	return "a login"
}

// guardLogin passes a password that belongs to no account through Config.Logins. refusal is why the server does not serve
// the caller, or nil. guardLogin returns it, unless the guard refuses the request for other reasons.
func (g *logins) guardLogin(c *call, refusal error) error {
	if g.guard == nil {
		return refusal
	}
	attempt := sdk.LoginAttempt{
		Frontend: frontend, Mechanism: sdk.MechanismBasic, Address: c.login.address, User: c.proof.user, Password: c.proof.password,
	}
	var err error
	if refusal != nil {
		err = g.guard.Admit(c.ctx, attempt, errors.New("the user is unknown, or the password is wrong"))
	} else {
		err = g.guard.AdmitPassword(c.ctx, attempt)
	}
	if err != nil {
		return errTooManyLogins
	}
	return refusal
}

// isWrong reports whether the configuration has another password for the user of a proof.
func (g *logins) isWrong(p *proof) bool {
	return p.digest && g.wrongPassword != nil && g.wrongPassword(sdk.MechanismBasic, p.user, p.password)
}

// mentionPassword adds a wrong password as the cause to a refusal that the caller would also get without a login. It cannot
// tell that for a password that only ACLs know.
func (g *logins) mentionPassword(c *call, f *failure) *failure {
	switch {
	case !c.proof.digest || slices.ContainsFunc(c.proof.who, func(id sdk.Identity) bool { return id.Scheme == sdk.SchemeSASL }):
	case f.name == "AuthRequired" && slices.Contains(g.require.Schemes, sdk.SchemeSASL):
		return f.saying("the user %q is unknown, or the password is wrong; %s", c.proof.user, f.message)
	case f.name == "NoAuth" && g.isWrong(&c.proof):
		return f.saying("%s; the password of %q is wrong", f.message, c.proof.user)
	}
	return f
}

// loginChecker is a host that gives a local credential for a password that a frontend checks, as core.Node does.
type loginChecker interface {
	CheckLogin(check func() []sdk.Identity) []sdk.Identity
}

// withLocalCredential checks the password of a user of Config.Login again, and returns who with a new local credential in
// place of any old one. The host then ends or refuses all that has this credential when a reload or a new account revokes
// the user. For other callers, and for a host that is no loginChecker, it returns who.
func (p *proof) withLocalCredential(ctx context.Context, host sdk.Host, who []sdk.Identity) ([]sdk.Identity, error) {
	checker, ok := host.(loginChecker)
	if p.fileUser == nil || !ok {
		return who, nil
	}
	proved := checker.CheckLogin(func() []sdk.Identity { return p.fileUser(ctx) })
	if len(proved) == 0 {
		return nil, sdk.ErrRevoked
	}
	return withCredentials(slices.DeleteFunc(slices.Clone(who), isLocalCredential), proved), nil
}

// isLocalCredential reports whether an identity is a credential that names no account.
func isLocalCredential(id sdk.Identity) bool {
	return id.Scheme == sdk.SchemeCredential && !strings.Contains(id.ID, "/")
}

// callAs calls f, which uses the identities in who. If a reload has revoked those of a user of Config.Login but has
// left its password, callAs renews them and calls f again.
//
// A host that is no loginChecker ends only what is open at a reload. There callAs checks the password after f, and passes
// the result to discard if the login has ended.
func callAs[T any](ctx context.Context, host sdk.Host, p *proof, who *[]sdk.Identity, discard func(T) error, f func() (T, error)) (none T, _ error) {
	result, err := f()
	if p.fileUser == nil {
		return result, err
	}
	if errors.Is(err, sdk.ErrRevoked) {
		renewed, refusal := p.withLocalCredential(ctx, host, *who)
		if refusal != nil {
			return none, refusal
		}
		*who = renewed
		result, err = f()
	}
	_, checked := host.(loginChecker)
	if err == nil && !checked && len(p.fileUser(ctx)) == 0 {
		_ = discard(result) // the ended login is the cause
		return none, sdk.ErrRevoked
	}
	return result, err
}

// mostProbed limits the parents of a node, and the children of each of two nodes, at which a password is tried.
const mostProbed = 50

// identity is the answer that tells a caller who it is.
type identity struct {
	Super bool     `json:"super"`
	Who   []string `json:"who"`
	Tried int      `json:"tried,omitempty"` // nodes at which the password was tried
	Opens []string `json:"opens,omitempty"` // those of them that it has opened

	WrongPassword bool `json:"wrong_password,omitempty"` // the server's configuration has another one for the user

	Account *access.Caller `json:"account,omitempty"` // only after a login to an account
}

// whoAmI answers with the identities of the caller. The scheme digest accepts every password, so with the parameter path it
// also lists the nodes near that path which prove the password. One request does this, so that a wrong password counts as
// one failed login.
func (g *logins) whoAmI(c *call) (any, error) {
	if g.inspector != nil && !serving(c) { // no session can open, and an operator must still be able to log in
		who, account, err := g.inspector.Identify(c.ctx, c.proof.who, c.proof.user, c.proof.password)
		return identity{Who: names(who), Super: sdk.IsSuper(who), WrongPassword: g.isWrong(&c.proof), Account: account}, err
	}
	m, err := c.do(sdk.Op{Kind: sdk.OpWhoAmI})
	me := identity{Who: names(m.Result.Who), Super: sdk.IsSuper(m.Result.Who), WrongPassword: g.isWrong(&c.proof)}
	if err == nil && credentialIn(m.Result.Who) != "" {
		me.Account = new(access.Caller)
		*me.Account, err = standingOf(c)
	}
	if err != nil || !c.query.Has("path") {
		return me, err
	}
	path := c.query.Get("path")
	if err := validPath(path); err != nil || me.Super || !c.proof.digest {
		return me, err
	}
	for _, near := range nodesNear(c, path) {
		node, err := c.do(sdk.Op{Kind: sdk.OpGetACL, Path: near})
		if err != nil && !isHiddenOrGone(node.Code) {
			return nil, err
		}
		if me.Tried++; err == nil && provesPassword(node.Result.ACL, m.Result.Who) {
			me.Opens = append(me.Opens, near)
		}
	}
	return me, nil
}

// nodesNear returns a path, its parents, and the first children of it and of the root that the caller can list.
func nodesNear(c *call, path string) []string {
	paths := []string{"/"}
	for at := path; at != "/" && at != "" && len(paths) <= mostProbed; at, _ = sdk.SplitPath(at) {
		paths = append(paths, at)
	}
	for _, parent := range []string{"/", path} {
		m, _ := c.do(sdk.Op{Kind: sdk.OpGetChildren, Path: parent}) // after an error there are none to try
		for _, name := range m.Result.Children[:min(len(m.Result.Children), mostProbed)] {
			paths = append(paths, sdk.JoinPath(parent, name))
		}
	}
	slices.Sort(paths)
	return slices.Compact(paths)
}

// provesPassword reports whether only the caller's password explains that it sees an ACL as it does. Readers and
// administrators see an ACL, and only administrators see its hashes.
func provesPassword(acl []sdk.ACL, who []sdk.Identity) bool {
	var others sdk.Perm // what the caller may have without the password
	seesHash := false
	for _, entry := range acl {
		switch {
		case entry.Scheme == sdk.SchemeDigest:
			seesHash = seesHash || !strings.HasSuffix(entry.ID, ":x")
		case entry.Identity == sdk.Anyone, entry.Scheme == "ip", slices.Contains(who, entry.Identity):
			others |= entry.Perms
		}
	}
	return others&sdk.PermAdmin == 0 && (seesHash || others&sdk.PermRead == 0)
}
