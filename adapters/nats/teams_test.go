package nats_test

import (
	"cmp"
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"sync"
	"testing"

	client "github.com/nats-io/nats.go"

	"github.com/grove-coordination/grove/core"
	"github.com/grove-coordination/grove/core/feed"
	"github.com/grove-coordination/grove/sdk"
	"github.com/grove-coordination/grove/sdk/access"
)

// teams is a server with an embedded NATS server, and the spaces /red of the account ann and /blue of ben.
type teams struct {
	t       *testing.T
	node    *core.Node
	super   writer
	adapter *adapter
	url     string
}

const password = "the password"

// hashed is the slow hash of password, which fits every user.
var hashed = sync.OnceValues(func() (*access.Password, error) { return access.HashPassword("", password, false) })

func openTeams(t *testing.T, settings map[string]any) *teams {
	t.Helper()
	o := openWithoutTeams(t, feed.Limits{})
	o.addTeam("ann", "red")
	o.addTeam("ben", "blue")
	o.serve(settings)
	return o
}

func openWithoutTeams(t *testing.T, limits feed.Limits) *teams {
	t.Helper()
	return teamsOf(t, openNode(t, limits))
}

func teamsOf(t *testing.T, node *core.Node) *teams {
	t.Helper()
	o := &teams{t: t, node: node}
	session, err := o.node.Open(t.Context(), sdk.Login{Timeout: 60 * patience, Identities: []sdk.Identity{sdk.Super}})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = session.Close() })
	o.super = writer{t, session}
	return o
}

func (o *teams) serve(settings map[string]any) {
	o.t.Helper()
	all := map[string]any{"store_dir": o.t.TempDir(), "listen": "127.0.0.1:0"}
	maps.Copy(all, settings)
	o.adapter = start(o.t, o.node, []string{"feed", "read", "write:/red/**", "write:/blue/**", "as:ip", "streams"}, all)
	await(o.t, "adapter publishes", o.adapter.publishes)
	o.url, _ = o.adapter.Ready()
}

func (o *teams) do(request access.Request) access.Reply {
	o.t.Helper()
	reply, err := o.node.Access(o.t.Context(), sdk.Operator{Identities: []sdk.Identity{sdk.Super}}, request)
	if err != nil {
		o.t.Fatalf("%s %s: %v", request.Do, request.Name, err)
	}
	return reply
}

// addTeam makes /SPACE a space, and adds an account that owns it.
func (o *teams) addTeam(account, space string) {
	o.t.Helper()
	hash, err := hashed()
	if err != nil {
		o.t.Fatal(err)
	}
	o.write("/"+space, "")
	o.do(access.Request{Do: access.AddSpace, Name: space, Path: "/" + space})
	o.do(access.Request{Do: access.AddAccount, Name: account, Password: hash, Roles: []string{access.OwnerRole(space)}})
}

func (o *teams) addToken(account string, limit *access.Limit) (token, id string) {
	o.t.Helper()
	token, hash := access.NewToken()
	o.do(access.Request{Do: access.AddToken, Name: account, TokenHash: hash, Limit: limit})
	return token, access.TokenID(hash)
}

// write creates an open node, or sets its data.
func (o *teams) write(path, data string) (zxid int64) {
	o.t.Helper()
	return o.super.do(sdk.Op{Kind: sdk.OpPut, Path: path, Data: []byte(data), ACL: sdk.OpenACL()}).Zxid
}

// connect logs in to an account with its password, or with a token, or not at all.
func (o *teams) connect(login string, options ...client.Option) *client.Conn {
	o.t.Helper()
	if access.IsToken(login) {
		options = append(options, client.Token(login))
	} else if login != "" {
		options = append(options, client.UserInfo(login, password))
	}
	return connect(o.t, o.url, append(options, client.NoReconnect())...)
}

func subscribe(t *testing.T, conn *client.Conn, subject string) *client.Subscription {
	t.Helper()
	sub, err := conn.SubscribeSync(subject)
	if err = cmp.Or(err, conn.FlushTimeout(patience)); err != nil {
		t.Fatal(err)
	}
	return sub
}

// hears checks the next messages of a subscription, each as SUBJECT=BODY.
func hears(t *testing.T, who string, sub *client.Subscription, want ...string) {
	t.Helper()
	var got []string
	for len(got) == 0 || got[len(got)-1] != want[len(want)-1] && len(got) < len(want) {
		msg := heard(t, sub)
		got = append(got, fmt.Sprintf("%s=%s", msg.Subject, msg.Data))
	}
	if !slices.Equal(got, want) {
		t.Errorf("%s hears %q, want %q", who, got, want)
	}
}

// changePage is a reply to a request to follow.
type changePage struct {
	Current  bool
	After    string
	Messages []struct {
		Subject, Body string
		Headers       map[string]string
	}
	Error struct {
		Code sdk.Code
		Text string
	}
}

func (p changePage) lines() (lines []string) {
	for _, m := range p.Messages {
		lines = append(lines, m.Subject+"="+m.Body)
	}
	return lines
}

func follow(t *testing.T, conn *client.Conn, format string, args ...any) (p changePage) {
	t.Helper()
	msg, err := conn.Request("grove-service.follow", fmt.Appendf(nil, format, args...), patience)
	if err == nil {
		err = json.Unmarshal(msg.Data, &p)
	}
	if err != nil {
		t.Fatal(err)
	}
	return p
}
