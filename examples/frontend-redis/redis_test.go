package main_test

import (
	"bufio"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"net"
	"strconv"
	"strings"
	"testing"
	"time"

	redis "github.com/grove-coordination/grove/examples/frontend-redis"
	"github.com/grove-coordination/grove/sdk"
	"github.com/grove-coordination/grove/sdk/access"
	"github.com/grove-coordination/grove/sdk/clienttest"
)

// ownersToken is a token of ann, who owns the space /team of a secured core.
var ownersToken, ownersTokenHash = access.NewToken()

// serve runs the frontend for the space of a secured core, with these grants, and returns its address.
func serve(t *testing.T, grants ...string) string {
	t.Helper()
	return startAt(t, startSecured(t).FrontendHost(t, "redis", grants...), "/team")
}

// startSecured starts a server that serves no client without a login, and has the space of ann.
func startSecured(t *testing.T) *clienttest.Server {
	t.Helper()
	server := clienttest.StartSecured(t)
	server.Manage(t,
		access.Request{Do: access.AddSpace, Name: "team", Path: "/team"},
		access.Request{Do: access.AddAccount, Name: "ann", Roles: []string{"team.owner"}},
		access.Request{Do: access.AddToken, Name: "ann", TokenHash: ownersTokenHash})
	return server
}

// openCore opens a core that serves everybody.
func openCore(t *testing.T) sdk.Host { return clienttest.Start(t).Host() }

func start(t *testing.T, host sdk.Host) string { return startAt(t, host, "/") }

func startAt(t *testing.T, host sdk.Host, root string) string {
	t.Helper()
	r := redis.New()
	settings, err := json.Marshal(map[string]string{"listen": "127.0.0.1:0", "root": root})
	if err != nil {
		t.Fatal(err)
	}
	if err := r.Configure(settings); err != nil {
		t.Fatal(err)
	}
	ctx, stop := context.WithCancel(context.Background())
	done := make(chan error, 1)
	go func() { done <- r.Serve(ctx, host) }()
	t.Cleanup(func() {
		stop()
		if err := <-done; err != nil {
			t.Error(err)
		}
	})
	var where string
	await(t, func() bool { where, err = r.Ready(); return err == nil })
	return strings.TrimPrefix(where, "redis://")
}

func await(t *testing.T, done func() bool) {
	t.Helper()
	tick := time.NewTicker(2 * time.Millisecond)
	defer tick.Stop()
	for deadline := time.After(time.Minute); !done(); {
		select {
		case <-tick.C:
		case <-deadline:
			t.Fatal("waited in vain")
		}
	}
}

// person is a client that writes words and shows answers on one line.
type person struct {
	t    *testing.T
	conn net.Conn
	in   *bufio.Reader
}

func dial(t *testing.T, address string) *person {
	t.Helper()
	conn, err := net.Dial("tcp", address)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = conn.Close() })
	return &person{t, conn, bufio.NewReader(conn)}
}

// logIn connects a client as the owner of the space.
func logIn(t *testing.T, address string) *person {
	t.Helper()
	p := dial(t, address)
	p.conversation([][2]string{{"AUTH " + ownersToken, "OK"}})
	return p
}

func (p *person) say(words ...string) {
	p.t.Helper()
	var out strings.Builder
	fmt.Fprintf(&out, "*%d\r\n", len(words))
	for _, word := range words {
		fmt.Fprintf(&out, "$%d\r\n%s\r\n", len(word), word)
	}
	if _, err := io.WriteString(p.conn, out.String()); err != nil {
		p.t.Fatal(err)
	}
}

// hear reads one answer: 1 for an integer, "text" for a bulk string, nil, [a b] for an array, text for the others.
func (p *person) hear() string {
	p.t.Helper()
	line, err := p.in.ReadString('\n')
	if err != nil {
		p.t.Fatal(err)
	}
	line = strings.TrimSuffix(line, "\r\n")
	n, _ := strconv.Atoi(line[1:])
	switch {
	case line == "*-1":
		return "nothing"
	case line == "$-1":
		return "nil"
	case line[0] == '$':
		text := make([]byte, n+2)
		if _, err := io.ReadFull(p.in, text); err != nil {
			p.t.Fatal(err)
		}
		return strconv.Quote(string(text[:n]))
	case line[0] == '*':
		items := make([]string, n)
		for i := range items {
			items[i] = p.hear()
		}
		return fmt.Sprint(items)
	}
	return strings.TrimPrefix(strings.TrimPrefix(line, ":"), "+")
}

func (p *person) ask(words ...string) string {
	p.t.Helper()
	p.say(words...)
	return p.hear()
}

// conversation plays lines of words, and what is answered to them.
func (p *person) conversation(steps [][2]string) {
	p.t.Helper()
	for _, step := range steps {
		words := strings.Fields(step[0])
		for i := range words {
			words[i] = strings.ReplaceAll(words[i], "''", "")
		}
		if got := p.ask(words...); got != step[1] {
			p.t.Errorf("%s: %s, want %s", step[0], got, step[1])
		}
	}
}

func TestConversation(t *testing.T) {
	p := logIn(t, serve(t, "read", "write", "feed"))
	p.conversation([][2]string{
		{"PING", "PONG"}, {"ping hello", `"hello"`}, {"ECHO a", `"a"`}, {"SELECT 0", "OK"}, {"SELECT 1", "-ERR DB index is out of range"},
		{"GET a", "nil"}, {"SET a 1", "OK"}, {"get a", `"1"`}, {"SET a ''", "OK"}, {"GET a", `""`}, {"EXISTS a b a", "2"},
		{"SET a 2 NX", "nil"}, {"SET a 2 XX", "OK"}, {"SET b 1 XX", "nil"}, {"SET b 1 NX", "OK"}, {"SET b 2 GET", `"1"`},
		{"SET b 2 NX XX", "-ERR syntax error"}, {"SET b 2 EX", "-ERR syntax error"}, {"SET b 2 EX 0", "-ERR invalid expire time"}, {"SET b 2 PX 1 KEEPTTL", "-ERR syntax error"}, {"SETNX b 1", "0"}, {"SETNX c 1", "1"},
		{"MGET a b x", `["2" "2" nil]`}, {"STRLEN a", "1"},
		{"INCR n", "1"}, {"INCRBY n 9", "10"}, {"DECR n", "9"}, {"GET n", `"9"`}, {"SET s x", "OK"},
		{"INCR s", "-ERR value is not an integer or out of range"}, {"INCRBY n x", "-ERR value is not an integer or out of range"},
		{"SET max 9223372036854775807", "OK"}, {"INCR max", "-ERR increment or decrement would overflow"},
		{"DEL max x s", "2"}, {"DEL a b c n", "4"}, {"KEYS *", "[]"},
		{"SET app/x/one 1", "OK"}, {"SET app/x/two 2", "OK"}, {"GET app/x", "nil"}, {"EXISTS app", "0"}, // only there for those below
		{"SET app/x here", "OK"}, {"DEL app/x", "1"}, {"GET app/x/one", `"1"`}, {"DEL app/x", "0"},
		{"KEYS app/x/t*", `["app/x/two"]`}, {"KEYS *[e]", `["app/x/one"]`}, {"SCAN 0 MATCH *w? COUNT 5", `["0" ["app/x/two"]]`},
		{"SCAN 7", "-ERR invalid cursor"}, {"SCAN 0 TYPE string", "-ERR syntax error"},
		{"GET /a", `-ERR invalid path "/team//a": component ""`},
		{"GET", "-ERR wrong number of arguments for 'get' command"}, {"FLUSHALL", "-ERR unknown command 'FLUSHALL'"},
	})
	if got, want := p.ask("GET", strings.Repeat("a/", 40)+"a"), "-ERR key has more than 32 components"; got != want {
		t.Errorf("deep key: %s", got)
	}
	if _, err := io.WriteString(p.conn, "\r\nGET  app/x/one\r\n"); err != nil || p.hear() != `"1"` { // as with telnet
		t.Errorf("inline command: %v", err)
	}
	if got := p.ask("QUIT"); got != "OK" {
		t.Errorf("QUIT: %s", got)
	}
	if _, err := p.in.ReadByte(); err != io.EOF {
		t.Errorf("connection goes on: %v", err)
	}
}

func TestTransaction(t *testing.T) {
	address := serve(t, "read", "write")
	p := logIn(t, address)
	p.conversation([][2]string{
		{"EXEC", "-ERR EXEC without MULTI"}, {"SET s text", "OK"},
		{"MULTI", "OK"}, {"MULTI", "-ERR MULTI calls can not be nested"}, {"SET x/a 1", "QUEUED"}, {"INCR x/a", "QUEUED"},
		{"INCR s", "QUEUED"}, {"GET x/a", "QUEUED"}, {"DEL s", "QUEUED"}, {"GET s", "QUEUED"},
		{"EXEC", `[OK 2 -ERR value is not an integer or out of range "2" 1 nil]`}, {"GET x/a", `"2"`}, {"EXISTS s", "0"},
		{"MULTI", "OK"}, {"SET y 1", "QUEUED"}, {"DISCARD", "OK"}, {"GET y", "nil"},
		{"MULTI", "OK"}, {"SET y 1", "QUEUED"}, {"NOPE", "-ERR unknown command 'NOPE'"}, {"KEYS *", "-ERR unknown command 'KEYS'"},
		{"EXEC", "-EXECABORT Transaction discarded because of previous errors."}, {"GET y", "nil"},
		{"MULTI", "OK"}, {"EXEC", "[]"},
		{"SET p 1", "OK"}, {"MULTI", "OK"}, {"SET p/q/r 1", "QUEUED"}, {"GET p/q", "QUEUED"}, {"DEL p", "QUEUED"}, {"EXEC", "[OK nil 1]"},
	})
}

// expiresIn checks that TTL tells the seconds that a key was given after a moment, less what may have passed since.
func (p *person) expiresIn(key string, seconds int, since time.Time) {
	p.t.Helper()
	got, err := strconv.Atoi(p.ask("TTL", key))
	if least := seconds - 1 - int(time.Since(since).Seconds()); err != nil || got < least || got > seconds {
		p.t.Errorf("TTL %s: %d, want %d to %d", key, got, least, seconds)
	}
}

func TestKeysExpire(t *testing.T) {
	p, start := logIn(t, serve(t, "read", "write", "leases")), time.Now()
	p.conversation([][2]string{
		{"SET d/e 1", "OK"}, {"SET d 1 PX 30", "OK"}, {"SET short 1 PX 30", "OK"},
		{"TTL a", "-2"}, {"SET a 1", "OK"}, {"TTL a", "-1"}, {"EXPIRE a 1000", "1"}, {"GET a", `"1"`}, {"INCR a", "2"}, {"SET a 3 KEEPTTL", "OK"},
	})
	p.expiresIn("a", 1000, start)
	p.conversation([][2]string{{"PERSIST a", "1"}, {"TTL a", "-1"}, {"PERSIST a", "0"}, {"SET a 4 EX 500", "OK"}})
	p.expiresIn("a", 500, start)
	p.conversation([][2]string{
		{"SET a 5", "OK"}, {"TTL a", "-1"}, {"EXPIRE none 5", "0"}, {"EXPIRE a x", "-ERR value is not an integer or out of range"},
		{"EXPIRE a 31449601", "-ERR invalid expire time"}, {"EXPIRE a 31449600", "1"},
		{"MULTI", "OK"}, {"SET m 1 EX 900", "QUEUED"}, {"SET n 1 EX 900", "QUEUED"}, {"INCR m", "QUEUED"}, {"EXEC", "[OK OK 2]"},
	})
	p.expiresIn("m", 900, start)
	await(t, func() bool { return p.ask("EXISTS", "short", "d") == "0" })
	p.conversation([][2]string{{"GET d/e", `"1"`}, {"TTL short", "-2"}, {"KEYS sh*", "[]"}, {"SET short 2 NX", "OK"}, {"TTL short", "-1"}})
}

func TestTTLTellsOfTheLeaseOfAnotherFrontend(t *testing.T) {
	node, since := openCore(t), time.Now()
	session, err := node.Open(t.Context(), sdk.Login{Timeout: time.Minute})
	if err != nil {
		t.Fatal(err)
	}
	defer session.Close()
	if _, err := sdk.NewCaller(session).CallAll(t.Context(),
		sdk.Op{Kind: sdk.OpGrantLease, Lease: 5, TTL: 700_000}, sdk.Op{Kind: sdk.OpPut, Path: "/a", Data: []byte("1"), Lease: 5}); err != nil {
		t.Fatal(err)
	}
	dial(t, start(t, node)).expiresIn("a", 700, since)
}

// Commands that come together take effect in order, whether they go through the pipeline or not. The client gets the replies
// although its next command is not complete.
func TestCommandsThatComeTogether(t *testing.T) {
	p := logIn(t, serve(t, "read", "write"))
	var commands strings.Builder
	var want []string
	for i := range 100 {
		fmt.Fprintf(&commands, "SET a %d\r\nGET a\r\n", i)
		want = append(want, "OK", fmt.Sprintf(`"%d"`, i))
	}
	commands.WriteString("SET a 7\r\nINCR a\r\nGET a\r\nGET /\r\nGET b\r\n*2\r\n$3\r\nGE")
	for _, step := range []struct {
		send string
		want []string
	}{
		{commands.String(), append(want, "OK", "8", `"8"`, `-ERR invalid path "/team//": must not end with /`, "nil")},
		{"T\r\n$1\r\na\r\n*x\r\n", []string{`"8"`, "-ERR Protocol error: invalid length"}},
	} {
		if _, err := io.WriteString(p.conn, step.send); err != nil {
			t.Fatal(err)
		}
		for i, want := range step.want {
			if got := p.hear(); got != want {
				t.Fatalf("reply %d: %s, want %s", i, got, want)
			}
		}
	}
}

func TestKeysOfSeveralPages(t *testing.T) {
	p := logIn(t, serve(t, "read", "write"))
	for i := range sdk.MaxPage + 1 {
		p.say("SET", fmt.Sprintf("many/%04d", i), "1")
	}
	for range sdk.MaxPage + 1 {
		p.hear()
	}
	p.conversation([][2]string{{"KEYS many/?000", `["many/0000" "many/1000"]`}})
}

func TestWatchedKeys(t *testing.T) {
	address := serve(t, "read", "write")
	p, other := logIn(t, address), logIn(t, address)
	p.conversation([][2]string{
		{"SET a 1", "OK"}, {"WATCH a none", "OK"}, {"MULTI", "OK"}, {"WATCH b", "-ERR WATCH inside MULTI is not allowed"}, {"SET b 1", "QUEUED"}, {"EXEC", "[OK]"},
		{"WATCH a", "OK"}, {"GET a", `"1"`}, {"MULTI", "OK"}, {"SET b 2", "QUEUED"},
	})
	other.ask("SET", "a", "2")
	p.conversation([][2]string{{"EXEC", "nothing"}, {"GET b", `"1"`}, {"WATCH none", "OK"}})
	other.ask("SET", "none", "1")
	p.conversation([][2]string{
		{"MULTI", "OK"}, {"SET b 3", "QUEUED"}, {"EXEC", "nothing"}, {"GET b", `"1"`},
		{"WATCH a", "OK"}, {"UNWATCH", "OK"},
	})
	other.ask("SET", "a", "3")
	p.conversation([][2]string{{"MULTI", "OK"}, {"SET b 4", "QUEUED"}, {"EXEC", "[OK]"}, {"GET b", `"4"`}, {"SET c 1", "OK"}, {"WATCH c", "OK"}})
	other.conversation([][2]string{{"DEL c", "1"}, {"SET c 1", "OK"}}) // the same value and version, in another node
	p.conversation([][2]string{{"MULTI", "OK"}, {"SET b 5", "QUEUED"}, {"EXEC", "nothing"}})
}

// Many that count at once lose nothing, and what moves between two keys is never seen in both or in none.
func TestNothingIsLostBetweenClients(t *testing.T) {
	address := serve(t, "read", "write")
	logIn(t, address).conversation([][2]string{{"SET left 100", "OK"}, {"SET right 0", "OK"}})
	const clients, turns = 4, 25
	t.Run("together", func(t *testing.T) {
		for range clients {
			t.Run("writer", func(t *testing.T) {
				t.Parallel()
				for p, n := logIn(t, address), 0; n < turns; n++ {
					for _, words := range []string{"INCR count", "MULTI", "DECR left", "INCR right"} {
						p.persist(strings.Fields(words)...)
					}
					for p.ask("EXEC") == busy {
						p.conversation([][2]string{{"MULTI", "OK"}, {"DECR left", "QUEUED"}, {"INCR right", "QUEUED"}})
					}
				}
			})
		}
		t.Run("reader", func(t *testing.T) {
			t.Parallel()
			for p, n := logIn(t, address), 0; n < turns; n++ {
				p.ask("MULTI")
				p.ask("MGET", "left", "right")
				answer := p.ask("EXEC")
				var left, right int
				if _, err := fmt.Sscanf(answer, `[["%d" "%d"]]`, &left, &right); answer != busy && (err != nil || left+right != 100) {
					t.Errorf("seen %s", answer)
				}
			}
		})
	})
	if got := logIn(t, address).ask("MGET", "count", "left", "right"); got != `["100" "0" "100"]` {
		t.Errorf("in the end %s", got)
	}
}

const busy = "-ERR too many others write the same keys"

// persist asks until nobody is in the way.
func (p *person) persist(words ...string) {
	p.t.Helper()
	for p.ask(words...) == busy {
	}
}

func TestSubscriptions(t *testing.T) {
	address := serve(t, "read", "write", "feed")
	p, other := logIn(t, address), logIn(t, address)
	p.conversation([][2]string{
		{"SUBSCRIBE mine", "-ERR channels are __keyspace@0__:<key>"},
		{"SUBSCRIBE __keyspace@0__:a", `["subscribe" "__keyspace@0__:a" 1]`},
		{"PSUBSCRIBE __keyspace@0__:app/*", `["psubscribe" "__keyspace@0__:app/*" 2]`},
		{"PING", `["pong" ""]`},
		{"GET a", "-ERR Can't execute 'get': only (P)SUBSCRIBE / (P)UNSUBSCRIBE / PING / QUIT are allowed in this context"},
	})
	for _, words := range []string{"SET a 1", "SET b 1", "SET app/x 1", "DEL a", "DEL app/x"} {
		other.ask(strings.Fields(words)...)
	}
	for _, want := range []string{
		`["message" "__keyspace@0__:a" "set"]`, `["pmessage" "__keyspace@0__:app/*" "__keyspace@0__:app/x" "set"]`,
		`["message" "__keyspace@0__:a" "del"]`, `["pmessage" "__keyspace@0__:app/*" "__keyspace@0__:app/x" "del"]`,
	} {
		if got := p.hear(); got != want {
			t.Errorf("heard %s, want %s", got, want)
		}
	}
	p.conversation([][2]string{
		{"UNSUBSCRIBE", `["unsubscribe" "__keyspace@0__:a" 1]`}, {"UNSUBSCRIBE", `["unsubscribe" nil 1]`},
		{"PUNSUBSCRIBE __keyspace@0__:app/*", `["punsubscribe" "__keyspace@0__:app/*" 0]`}, {"GET b", `"1"`},
	})
}

func TestGrants(t *testing.T) {
	p := logIn(t, serve(t, "read:/team/open/**", "write:/team/open/**"))
	lacks := func(grant string) string {
		return "not authorized: the frontend lacks the grant " + grant + "; add it to the frontend's entry in the server's configuration"
	}
	p.conversation([][2]string{
		{"SET open/a 1", "OK"}, {"GET open/a", `"1"`}, {"GET closed", "-NOPERM closed: " + lacks("read:/team/closed")},
		{"SET closed 1", "-NOPERM closed: " + lacks("write:/team/closed")}, {"KEYS *", "[]"}, // the root may not be looked at
		{"EXPIRE open/a 5", "-NOPERM transaction: " + lacks("leases")},
		{"SUBSCRIBE __keyspace@0__:a", "-ERR " + lacks("feed:/PATH/**")},
		{"MULTI", "OK"}, {"GET open/a", "QUEUED"}, {"GET closed", "QUEUED"},
		{"EXEC", `["1" -NOPERM closed: ` + lacks("read:/team/closed") + "]"},
	})
}

func TestNoise(t *testing.T) {
	address := serve(t, "read", "write")
	for _, noise := range []string{
		"*1\r\n:1\r\n", "*x\r\n", "*2000\r\n", "*1\r\n$3000000\r\n", "*1\r\n$-1\r\n", "*1\r\n$1\r\nab\r\n", strings.Repeat("x", 70000) + "\r\n",
	} {
		p := logIn(t, address)
		if _, err := io.WriteString(p.conn, noise); err != nil {
			t.Fatal(err)
		}
		if got := p.hear(); !strings.HasPrefix(got, "-ERR Protocol error") {
			t.Errorf("%.20q: %s", noise, got)
		}
	}
	if got := logIn(t, address).ask("PING"); got != "PONG" {
		t.Errorf("after all that: %s", got)
	}
}

func TestRefusalHasTheReasonOfTheRule(t *testing.T) {
	node := startSecured(t).Host()
	who, err := node.LogIn(t.Context(), sdk.Credentials{Secret: ownersToken})
	if err != nil {
		t.Fatal(err)
	}
	owner := sdk.NewReopeningCaller(node, sdk.Login{Identities: who})
	defer owner.Close()
	rule := `{"paths": ["/team/*"], "cel": "size(newText) < 2", "message": "too\nlong"}`
	if _, err := owner.Do(t.Context(), sdk.Op{Kind: sdk.OpCreate, Path: "/grove/validators/team:short", Data: []byte(rule), ACL: sdk.OpenACL()}); err != nil {
		t.Fatal(err)
	}
	const refused = "-ERR refused by team:short: /team/a: too long"
	logIn(t, startAt(t, node, "/team")).conversation([][2]string{{"SET a 9", "OK"}, {"SET a 10", refused}, {"INCR a", refused}, {"GET a", `"9"`}})
}
