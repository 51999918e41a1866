//go:build upgrade

package upgrade

import (
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/grove-coordination/grove/sdk"
	"github.com/grove-coordination/grove/sdk/access"
	"github.com/grove-coordination/grove/sdk/client"
	"github.com/grove-coordination/grove/sdk/history"
	"github.com/grove-coordination/grove/sdk/shared/wire"
)

// shop remembers what a team has stored in its space: the accounts owner and web, a role, tokens, a rule and a history.
type shop struct {
	rounds  int    // calls of goOn
	listed  string // all accounts, roles, tokens and spaces after the last one
	reader  string // a token of web
	limited string // a token with which the owner may only read
	revoked string // the one before it
}

const (
	shopConfig = "/shop/config"
	shopQuota  = 64 << 10 // bytes

	// shopRule has each key that level 4 has added.
	shopRule = `{"paths": ["/shop/config"], "strict": true, "ratchet": true, "defaults": true, "params": "/shop/limits",
		"schema": {"required": ["port"], "properties": {"port": {"default": 80}}},
		"checks": [{"cel": "new.replicas <= params.replicas", "message": "at most {{ params.replicas }} replicas"},
			{"cel": "new.replicas >= 40", "message": "few replicas", "warn": true}]}`
)

func account(secret string) client.Credential {
	return client.Credential{Scheme: sdk.SchemeAccount, Secret: []byte(secret)}
}

func ownersPassword(round int) string { return fmt.Sprint("password-of-round-", round) }

// manage changes the accounts through a session. The errors in applied mean success if they answer a repeated request.
func manage(t *testing.T, k *client.Client, request access.Request, applied ...error) {
	t.Helper()
	must(t, answered(t, func() error { return errorOf(access.Do(t.Context(), k, request)) }, applied...))
}

// newToken has the server's own program make a token.
func (s *server) newToken(args ...string) string {
	return strings.TrimSpace(s.command(s.version, append([]string{"token", "create", "--ttl", "3650d"}, args...)...))
}

// openShop adds the space and its accounts, and a space that it removes again.
func openShop(s *server) shop {
	t, admin := s.t, s.dial(super)
	for _, request := range []access.Request{
		{Do: access.AddSpace, Name: "shop", Path: "/shop", Weight: new(int64(3)), MaxNodes: new(int64(100)), MaxBytes: new(int64(shopQuota))},
		{Do: access.AddSpace, Name: "former", Path: "/former"},
		{Do: access.AddRole, Name: "shop.reader", Grants: []access.Grant{{Path: shopConfig, Perms: access.Perms(sdk.PermRead)}}},
		{Do: access.AddRole, Name: "archivist", Rights: []access.Right{access.RightBackup}},
		{Do: access.AddAccount, Name: "owner", Roles: []string{"shop.owner", "archivist"}},
		{Do: access.AddAccount, Name: "web", Roles: []string{"shop.reader"}, Identities: []sdk.Identity{{Scheme: "x509", ID: "CN=web"}}},
	} {
		manage(t, admin, request, sdk.CodeNodeExists)
	}
	manage(t, admin, access.Request{Do: access.RemoveSpace, Name: "former"}, sdk.CodeNoNode)
	s.command(s.version, "user", "password", "owner", "--password", ownersPassword(0))
	s.command(s.version, "history", "on", "/shop")
	owner := s.dial(account("owner:" + ownersPassword(0)))
	must(t, do(t, owner, put("/shop/limits", `{"replicas": 50}`, 0)))
	rule := sdk.Op{Kind: sdk.OpCreate, Path: "/grove/validators/shop:config", Data: []byte(shopRule), ACL: sdk.OpenACL()}
	must(t, do(t, owner, rule, sdk.CodeNodeExists))
	d := shop{reader: s.newToken("web"), limited: s.newToken("owner", "--allow", "/shop:r")}
	d.listed = listAccess(t, admin)
	_, _ = admin.Close(), owner.Close() // an election can hide the answer
	return d
}

// listAccess describes all accounts, roles, tokens and spaces, without the use of the spaces and the tokens of etcd's
// logins.
func listAccess(t *testing.T, admin *client.Client) string {
	catchUp(t, admin)
	var lists []access.Reply
	for _, action := range []access.Action{access.ListAccounts, access.ListRoles, access.ListTokens, access.ListSpaces} {
		var reply access.Reply
		must(t, answered(t, func() (err error) {
			reply, err = access.Do(t.Context(), admin, access.Request{Do: action})
			return err
		}))
		for i := range reply.Spaces {
			space := &reply.Spaces[i]
			space.Nodes, space.Bytes, space.WriteRate, space.ByteRate = 0, 0, 0, 0
		}
		reply.Tokens = slices.DeleteFunc(reply.Tokens, func(token access.Token) bool { return token.Bound })
		lists = append(lists, reply)
	}
	text, err := json.Marshal(lists)
	must(t, err)
	return string(text)
}

// goOn checks the accounts and the space at a server, writes there, and replaces the owner's password and token.
func (d *shop) goOn(s *server) {
	t, admin := s.t, s.dial(super)
	defer admin.Close()
	if got := listAccess(t, admin); got != d.listed {
		t.Errorf("%s lists\n%s, want\n%s", s.version.name, got, d.listed)
	}
	d.write(s)
	d.checkLogins(s)
	d.rounds++
	password, err := access.HashPassword("owner", ownersPassword(d.rounds), true)
	must(t, err)
	replace := access.Request{Do: access.ChangeAccount, Name: "owner", Password: password, KeepOld: access.MaxTTL}
	manage(t, admin, access.Request{Do: access.ChangeAccount, Name: "owner", DropOld: true})
	manage(t, admin, replace, sdk.CodeBadArguments)
	manage(t, admin, access.Request{Do: access.RevokeToken, Name: access.TokenID(access.HashToken(d.limited))}, sdk.CodeNoNode)
	d.revoked, d.limited = d.limited, s.newToken("owner", "--allow", "/shop:r")
	d.listed = listAccess(t, admin)
}

// configOf returns what the owner writes in a round, and what the rule makes of it.
func configOf(round int) (sent, stored string) {
	fields := fmt.Sprintf(`"note":%q,"replicas":%d`, secretWord, round)
	return "{" + fields + "}", "{" + fields + `,"port":80}`
}

// write has the rule refuse, fill in and warn, and the quota refuse. The history must have the values of all rounds.
func (d *shop) write(s *server) {
	t := s.t
	owner := s.dialWith(client.Config{Auth: []client.Credential{account("owner:" + ownersPassword(d.rounds))}, OnWarning: func(sdk.Warning) {}})
	defer owner.Close()
	if err := do(t, owner, put(shopConfig, `{"replicas": 51}`, 0)); !strings.Contains(fmt.Sprint(err), "at most 50 replicas") {
		t.Errorf("the rule does not refuse too many replicas: %v", err)
	}
	if err := do(t, owner, put("/shop/large", strings.Repeat("x", shopQuota), 0)); !errors.Is(err, sdk.CodeQuotaExceeded) {
		t.Errorf("a write beyond the quota: %v, want %v", err, sdk.CodeQuotaExceeded)
	}
	sent, _ := configOf(d.rounds)
	repeated := false // then the ratchet may find the same fault in the node
	must(t, answered(t, func() error {
		result, err := owner.Do(t.Context(), put(shopConfig, sent, 0))
		if err == nil && !repeated && !strings.Contains(fmt.Sprint(result.Warnings), "few replicas") {
			t.Errorf("the write has the warnings %v, want that of the rule", result.Warnings)
		}
		repeated = true
		return err
	}))
	changes, err := history.Changes(t.Context(), owner, shopConfig)
	must(t, err)
	for round := range d.rounds + 1 {
		_, stored := configOf(round)
		if !slices.ContainsFunc(changes, func(c history.Change) bool { return string(c.Data) == stored }) {
			t.Errorf("the history lacks %s", stored)
		}
	}
	d.replacePart(t, owner)
}

// replacePart uses each of Keeper's writes to replace the node that the round before has left.
func (d *shop) replacePart(t *testing.T, owner *client.Client) {
	if d.rounds > 0 {
		parts, _, err := owner.Children(t.Context(), "/shop/parts")
		if !slices.Equal(parts, []string{fmt.Sprint(d.rounds - 1)}) {
			t.Errorf("Keeper's operations have left the parts %v, want %d: %v", parts, d.rounds-1, err)
		}
	}
	create := func(path string) sdk.Op { return sdk.Op{Kind: sdk.OpCreateIfNotExists, Path: path, ACL: sdk.OpenACL()} }
	must(t, answered(t, func() error {
		_, _, err := owner.Get(t.Context(), wire.KeeperFlagsPath) // from now on the connection takes Keeper's operations
		if err != nil {
			return err
		}
		return errorOf(owner.Multi(t.Context(),
			sdk.Op{Kind: sdk.OpRemoveRecursive, Path: "/shop/parts", Limit: 10},
			sdk.Op{Kind: sdk.OpCheckNotExists, Path: "/shop/parts", Version: sdk.AnyVersion},
			create("/shop/parts"), create(fmt.Sprint("/shop/parts/", d.rounds)), create("/shop/parts/temporary"),
			sdk.Op{Kind: sdk.OpTryRemove, Path: "/shop/parts/temporary", Version: sdk.AnyVersion}))
	}))
}

// checkLogins checks what each password and token allows.
func (d *shop) checkLogins(s *server) {
	t := s.t
	_, want := configOf(d.rounds)
	for _, login := range []struct {
		name        string
		as          []client.Credential
		read, write error
	}{
		{"the password before the last", []client.Credential{account("owner:" + ownersPassword(max(d.rounds-1, 0)))}, nil, nil},
		{"the limited token", []client.Credential{account(d.limited)}, nil, sdk.CodeNoAuth},
		{"the reader's token", []client.Credential{account(d.reader)}, nil, sdk.CodeNoAuth},
		{"a stranger", nil, sdk.CodeNoAuth, sdk.CodeNoAuth},
	} {
		k := s.dial(login.as...)
		got, _, err := k.Get(t.Context(), shopConfig)
		if !errors.Is(err, login.read) || err == nil && string(got) != want {
			t.Errorf("%s reads %s, %v; want %s, %v", login.name, got, err, want, login.read)
		}
		if err := set(t, k, "/shop", nil, sdk.AnyVersion); !errors.Is(err, login.write) {
			t.Errorf("%s writes: %v, want %v", login.name, err, login.write)
		}
		_ = k.Close() // an election can hide the answer
	}
	if d.revoked == "" {
		return
	}
	k, err := client.Dial(t.Context(), client.Config{Servers: []string{s.ZooKeeper}, Auth: []client.Credential{account(d.revoked)}})
	if err == nil {
		defer k.Close()
		_, _, err = k.Get(t.Context(), shopConfig)
	}
	if !errors.Is(err, sdk.CodeAuthFailed) {
		t.Errorf("a revoked token: %v, want %v", err, sdk.CodeAuthFailed)
	}
}
