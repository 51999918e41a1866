package teams

import (
	"crypto/rand"
	"errors"
	"fmt"
	mathrand "math/rand/v2"
	"path"
	"sync"
	"sync/atomic"
)

// Root is etcd.root of the servers, and the parent of the spaces.
const Root = "/etcd"

// OpenACL is the value of --acl that leaves the decision to logins and roles.
const OpenACL = "world:anyone:cdrwa"

// PrivateNode lies outside the spaces, and its ACL lets no team read it.
const PrivateNode = "/private"

// secretKind says with what a client logs in.
type secretKind int

const (
	withToken secretKind = iota
	withPassword
	forAccountStream // a token that is younger than the account's stream, so it never reaches the shared one
	forTokenStream   // a token that may only read the space
	secretKinds
)

// secret is a password or a token.
type secret struct {
	text    string
	account int // see team.account
}

// team is an account, and the space of the same name that it owns.
type team struct {
	all   *Teams
	index int
	name  string

	account    int // counts how often the account was replaced; the clients read it from their logins
	secrets    [secretKinds]atomic.Pointer[secret]
	generation atomic.Int64 // rises when the space's data is deleted or restored
	inUse      sync.RWMutex // the writers hold it for reading during their calls, so that none writes while there is no space
}

func (t *team) root() string            { return Root + "/" + t.name }
func (t *team) node(name string) string { return t.root() + "/values/" + name }
func (t *team) rule() string            { return t.name + ":defaults" }

// inEverySpace returns the pattern for a writer's node in all spaces.
func inEverySpace(node string) string { return Root + "/*/values/" + path.Base(node) }

// neighbour returns any other team.
func (t *team) neighbour() *team { return t.all.teams[(t.index+1+mathrand.N(count-1))%count] }

// login returns a login at any server.
func (t *team) login(kind secretKind) login {
	servers, s := t.all.Servers, t.secrets[kind].Load()
	return login{server: servers[mathrand.N(len(servers))], user: t.name, secret: s.text, account: s.account, tls: t.all.TLS()}
}

func (t *team) setSecret(kind secretKind, text string) {
	t.secrets[kind].Store(&secret{text, t.account})
}

// asOwner returns a command that runs with the team's password, and without the administrator's certificate.
func (t *team) asOwner(args ...string) command {
	return append(command{"--user=" + t.name + ":" + t.login(withPassword).secret, "--tls-cert="}, args...)
}

// addAccount makes the account with a password and a token.
func (t *team) addAccount() error {
	password := rand.Text()
	if err := t.all.run(command{"user", "add", t.name, "--password", password}); err != nil {
		return err
	}
	t.setSecret(withPassword, password)
	return t.addToken(withToken)
}

func (t *team) addToken(kind secretKind) error {
	create := command{"token", "create", t.name} // as the administrator, so the token outlasts the team's password
	if kind == forTokenStream {
		create = append(create, "--allow", t.streamRoot()+":r")
	}
	token, err := t.all.Grove(create...)
	if err == nil {
		t.setSecret(kind, token)
	}
	return err
}

// streamRoot returns the subtree that the team's streams have.
func (t *team) streamRoot() string {
	if t.all.BulkInStreams {
		return t.root()
	}
	return t.root() + "/values"
}

// addStreams sets the account's stream, and makes the tokens of both consumers. With Config.BulkInStreams, every second
// team leaves the paths to the command.
func (t *team) addStreams() error {
	set := t.asOwner("stream", "set", t.name)
	if t.index%2 == 0 || !t.all.BulkInStreams {
		set = append(set, t.streamRoot(), PrivateNode)
	}
	if err := t.all.run(set); err != nil {
		return err
	}
	return errors.Join(t.addToken(forAccountStream), t.addToken(forTokenStream))
}

// addSpace makes the space with its quota, its rule and its history.
func (t *team) addSpace() error {
	return t.all.run(
		command{"space", "add", t.name, t.root(), "--max-nodes", fmt.Sprint(t.all.BulkNodes + bulkBatch/2), "--max-bytes", "1GiB"},
		command{"setacl", t.root(), OpenACL}, // it has inherited the private ACL of etcd's root
		t.grant(),
		t.asOwner("create", t.root()+"/values"),
		t.installRule(),
		t.asOwner("history", "on", t.root(), "--keep", "5", "--entries", "500"))
}

func (t *team) grant() command { return command{"user", "grant", t.name, t.name + ".owner"} }

func (t *team) installRule() command {
	return t.asOwner("validator", "install", t.rule(), "--path", t.node("*"), "--format", "json", "--schema", t.all.schemaFile(), "--defaults")
}
