package plugins

import (
	"cmp"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/grove-coordination/grove/sdk"
	"github.com/grove-coordination/grove/sdk/access"
)

// Grant is what a plugin may do. Anything not granted is refused.
type Grant struct {
	feed  []sdk.Glob
	read  []sdk.Glob
	write []sdk.Glob
	as    []sdk.Identity // an empty ID stands for any
	plain []string       // of plainGrants

	keyRoots []string
}

// plainGrants are the grants that are one word. ParseGrant explains them.
var plainGrants = []string{"leases", "reports", "tokens", "streams", "backup", "leader", "reconfig"}

// ParseGrant reads the words of a configuration:
//
//	feed:/glob     follow changes of nodes whose paths match, and take snapshots; feed alone is feed:/**
//	read:/glob     read and watch nodes below paths that match; read alone is read:/**
//	write:/glob    create, change and delete them; write alone is write:/**
//	keys:/path     feed, read and write for a subtree, which the server creates and whose revisions it counts
//	as:scheme:id   say of a client that it is this; as:scheme alone is any of that scheme
//	as:frontend:NAME  open sessions for its own nodes, below /grove/frontends/NAME
//	as:world:anyone  act without a login, although the server requires one
//	as:keys        let the clients of a root that it may write manage users and roles of their own, as etcd's do
//	leases         grant, renew, revoke and read leases, as far as its clients may; a lease may hold nodes at any path
//	reports        like leases, but it attaches only the reports of hosts, and needs no grant write for them
//	tokens         make a token for a client that has logged in, which ends with that client's password
//	streams        list the streams of accounts, read for them, add that of a client's token, and remove idle ones
//	backup         read a backup, as far as its clients may
//	leader         move the leadership to another member
//	reconfig       ask for other members of the cluster, as far as its clients may
//
// Without as a plugin's clients are what everyone is, and what they prove with credentials.
func ParseGrant(words []string) (Grant, error) {
	var g Grant
	for _, word := range words {
		if err := g.add(word); err != nil {
			return Grant{}, fmt.Errorf("grant %q: %w", word, err)
		}
	}
	return g, nil
}

func (g *Grant) add(word string) (err error) {
	name, rest, _ := strings.Cut(word, ":")
	switch {
	case name == "feed":
		g.feed, err = addGlob(g.feed, word, rest)
	case name == "read":
		g.read, err = addGlob(g.read, word, rest)
	case name == "write":
		g.write, err = addGlob(g.write, word, rest)
	case name == "keys":
		err = g.addKeyRoot(rest)
	case name == "as" && rest != "":
		scheme, id, _ := strings.Cut(rest, ":")
		if as := (sdk.Identity{Scheme: scheme, ID: id}); needsLogin(as) {
			return fmt.Errorf("only a login proves such an identity")
		}
		g.as = append(g.as, sdk.Identity{Scheme: scheme, ID: id})
	case slices.Contains(plainGrants, word):
		g.plain = append(g.plain, word)
	default:
		last := len(plainGrants) - 1
		err = fmt.Errorf("must be feed:/glob, read:/glob, write:/glob, as:scheme:id, keys:/path, %s or %s",
			strings.Join(plainGrants[:last], ", "), plainGrants[last])
	}
	return err
}

// has reports whether the plugin has one of plainGrants.
func (g Grant) has(word string) bool { return slices.Contains(g.plain, word) }

// need returns an error that wraps sdk.CodeNoAuth unless the plugin has one of plainGrants.
func (g Grant) need(word string) error {
	if !g.has(word) {
		return notGranted(word)
	}
	return nil
}

func addGlob(globs []sdk.Glob, word, text string) ([]sdk.Glob, error) {
	if !strings.Contains(word, ":") {
		text = "/**"
	}
	glob, err := sdk.ParseGlob(text)
	return append(globs, glob), err
}

// login returns an error unless the plugin may claim each identity of a client that no login has proved.
func (g Grant) login(who, proved []sdk.Identity) error {
	for _, id := range who {
		if id != sdk.Anyone && !g.mayBe(id) && !slices.Contains(proved, id) {
			return fmt.Errorf("identity %s:%s: %w, or take the identities from a login", id.Scheme, id.Shown().ID, notGranted("as:"+id.Scheme))
		}
	}
	return nil
}

// needsLogin reports whether an identity is a credential, or the super identity that a role gives.
func needsLogin(id sdk.Identity) bool {
	return id.Scheme == sdk.SchemeCredential || id.Scheme == sdk.SchemeSuper && id != sdk.Super
}

func (g Grant) mayBe(id sdk.Identity) bool {
	if needsLogin(id) {
		return false
	}
	for _, as := range g.as {
		if as.Scheme == id.Scheme && (as.ID == "" || as.ID == id.ID) {
			return true
		}
	}
	return false
}

// op is OK for an operation that is granted, and what to answer for one that is not.
func (g Grant) op(op *sdk.Op) sdk.Code {
	switch {
	case op.Who != (sdk.Identity{}) && !g.mayBe(op.Who):
		return sdk.CodeNoAuth
	case g.has("reports") && keepsReport(op):
		return sdk.OK
	case op.Lease > 0 && !g.mayLease():
		return sdk.CodeNoAuth
	}
	info := op.Kind.Info()
	globs := g.read
	if info.Modifies {
		globs = g.write
	}
	switch has := &info.Request; {
	case info.Keeper: // the protocol of plugins lacks their fields
		return sdk.CodeUnimplemented
	case has.Keys:
		return g.keys(op)
	case info.Subtree, op.Kind == sdk.OpAddWatch && op.Type == sdk.WatchRecursive:
		return allowBelow(globs, op.Path)
	case has.Path:
		return allow(globs, written(op)) // a put also creates its missing parents, which get no data
	case has.Lease:
		return granted(g.mayLease())
	case has.Watches:
		return g.watches(op.Watches)
	case has.Ops:
		return g.all(op.Ops)
	case has.Members:
		return granted(g.has("reconfig") || g.allowsAccess(op.Members) || g.has("backup") && readsBackup(op.Members))
	case op.Kind == sdk.OpSASL:
		return granted(len(g.as) > 0) // a dialogue is for those who may come to an identity by it
	case op.Kind == sdk.OpPing, op.Kind == sdk.OpCloseSession, op.Kind == sdk.OpAuth, op.Kind == sdk.OpWhoAmI:
		return sdk.OK // it concerns the client's own session, and a credential speaks for itself
	}
	return sdk.CodeUnimplemented
}

// keepsReport reports whether an operation writes the report of a host, or handles its lease. The name of a report ends with
// its lease, so the operation cannot replace other data.
func keepsReport(op *sdk.Op) bool {
	switch op.Kind {
	case sdk.OpGrantLease, sdk.OpRenewLease, sdk.OpRevokeLease:
		return true
	case sdk.OpPut:
		named := op.Lease > 0 && strings.HasSuffix(op.Path, "@"+strconv.FormatInt(op.Lease, 16))
		return named && op.Mode == sdk.ModePersistent && op.Parents == sdk.ModeContainer && !sdk.Below(op.Path, sdk.GroveRoot)
	}
	return false
}

// keys judges a transaction on keys. Its comparisons and gets ignore ACLs, as the feed does.
func (g Grant) keys(op *sdk.Op) sdk.Code {
	for step := range op.Keys.Steps {
		if step.Lease > 0 && !g.mayLease() {
			return sdk.CodeNoAuth
		}
	}
	return cmp.Or(allowBelow(g.feed, op.Path), allowBelow(g.read, op.Path), allowBelow(g.write, op.Path))
}

// allowsAccess reports whether a reconfig makes a bound token, removes the stream that sends it, or is about the users of
// keys that the plugin serves.
func (g Grant) allowsAccess(change *sdk.Reshape) bool {
	if change == nil || change.Joining != "" || change.Leaving != "" {
		return false
	}
	request, ok, err := access.Parse(change)
	givesWay := g.has("streams") && request.Do == access.RemoveStream && request.Name == ""
	return ok && err == nil && (givesWay || g.has("tokens") && request.Do == access.AddToken && request.Bound || g.servesKeys(request.Keys))
}

// servesKeys reports whether the plugin may log in and manage the users of a root.
func (g Grant) servesKeys(root sdk.KeyRoot) bool {
	return root != "" && g.mayBe(access.KeysFrontend(root)) && allowBelow(g.write, string(root)) == sdk.OK
}

func readsBackup(change *sdk.Reshape) bool {
	if change == nil || change.Joining != "" || change.Leaving != "" {
		return false
	}
	return strings.HasPrefix(change.Members, "backup={")
}

// mayLease reports whether the plugin may use leases. One that may write everywhere needs no grant for that.
func (g Grant) mayLease() bool { return g.has("leases") || allowBelow(g.write, "/") == sdk.OK }

// written is the path that a write is judged by. Of a node that gets a number it is one that it might get, so that
// a glob for the name without one does not cover it.
func written(op *sdk.Op) string {
	if op.Kind.Info().Request.Mode && op.Mode.Sequential() {
		return op.Path + "0000000000"
	}
	return op.Path
}

// all is OK when every operation of a multi or multiRead is granted, else the answer for the first that is not.
func (g Grant) all(ops []sdk.Op) sdk.Code {
	for i := range ops {
		if code := g.op(&ops[i]); code != sdk.OK {
			return code
		}
	}
	return sdk.OK
}

func (g Grant) watches(w *sdk.Watches) sdk.Code {
	if w == nil {
		return sdk.OK
	}
	for _, path := range slices.Concat(w.Data, w.Exist, w.Child, w.Persistent) {
		if code := allow(g.read, path); code != sdk.OK {
			return code
		}
	}
	for _, path := range w.Recursive {
		if code := allowBelow(g.read, path); code != sdk.OK {
			return code
		}
	}
	return sdk.OK
}

// allowBelow asks for the path and everything below it. Only a glob that ends with ** is sure to give that: what it
// takes for path it takes for every longer one too.
func allowBelow(globs []sdk.Glob, path string) sdk.Code {
	for _, glob := range globs {
		if strings.HasSuffix(glob.String(), "/**") && glob.Match(path) {
			return sdk.OK
		}
	}
	return sdk.CodeNoAuth
}

func allow(globs []sdk.Glob, path string) sdk.Code { return granted(fits(globs, path)) }

func granted(yes bool) sdk.Code {
	if yes {
		return sdk.OK
	}
	return sdk.CodeNoAuth
}

func fits(globs []sdk.Glob, path string) bool {
	for _, glob := range globs {
		if glob.Match(path) {
			return true
		}
	}
	return false
}
