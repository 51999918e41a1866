package nats_test

import (
	"errors"
	"io"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	client "github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"

	"github.com/grove-coordination/grove/adapters/nats"
	"github.com/grove-coordination/grove/adapters/nats/internal/natstest"
	"github.com/grove-coordination/grove/adapters/nats/internal/testhook"
)

// Each kind of login reaches its own stream through the domain, also as the first client, and keeps its permissions.
func TestDomainLeadsToTheStreamOfEachLogin(t *testing.T) {
	natstest.Run(t, func(t *testing.T) {
		users := filepath.Join(t.TempDir(), "users")
		text := `authorization {users: [{user: cat, password: "` + password + `", permissions: {publish: {deny: "$JS.API.CONSUMER.DELETE.>"}}}]}`
		if err := os.WriteFile(users, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
		o := openTeams(t, map[string]any{"domain": "hub", "rest": true, "users_file": users})
		o.write("/red/a", "private")
		o.write("/open", "")
		o.write("/open/a", "public")
		for _, c := range []struct{ name, login, want, denied string }{
			{"user", "cat", "created.open.a=public", "CONSUMER.DELETE.GROVE.user"},
			{"account", "ben", "created.open.a=public", "STREAM.PURGE.GROVE"},
			{"token", o.tokenFor("ann", "/red"), "created.red.a=private", "STREAM.DELETE.GROVE"},
		} {
			refusals := make(chan error, 1)
			conn := o.connect(c.login, client.ErrorHandler(func(_ *client.Conn, _ *client.Subscription, err error) { refusals <- err }))
			refused := func() {
				t.Helper()
				_, err := conn.Request("$JS.hub.API."+c.denied, nil, time.Millisecond)
				natstest.Settle()
				if len(refusals) == 0 || !errors.Is(<-refusals, client.ErrPermissionViolation) {
					t.Fatalf("the %s may send %s: %v", c.name, c.denied, err)
				}
			}
			refused()
			js, err := jetstream.NewWithDomain(conn, "hub")
			if err != nil {
				t.Fatal(err)
			}
			consumer, err := js.CreateConsumer(untilHang(t), "GROVE", jetstream.ConsumerConfig{Durable: c.name, FilterSubject: "grove.*.*.a"})
			if err != nil {
				t.Fatal(c.name, err)
			}
			takes(t, consumer, c.want)
			refused()
			if _, err := jetStream(t, conn).Consumer(untilHang(t), "GROVE", c.name); err != nil {
				t.Errorf("the %s, without the domain: %v", c.name, err)
			}
			if _, err := conn.Request("$JS.other.API.INFO", nil, patience); !errors.Is(err, client.ErrNoResponders) {
				t.Errorf("the %s, with another domain: %v", c.name, err)
			}
		}
	})
}

func TestDomainLeadsToTheBucketBesideAnOwnStream(t *testing.T) {
	natstest.Run(t, func(t *testing.T) {
		o := openTeamsWithStreams(t, map[string]any{"domain": "hub", "kv": "tree"})
		o.write("/open", "1")
		ann := o.connect("ann")
		js, err := jetstream.NewWithDomain(ann, "hub")
		if err != nil {
			t.Fatal(err)
		}
		for range 2 { // before and after the login has its stream
			await(t, "the bucket has the node", func() bool {
				bucket, err := js.KeyValue(untilHang(t), "tree")
				if err == nil {
					_, err = bucket.Get(untilHang(t), "open")
				}
				return err == nil
			})
			declare(t, ann, "worker")
		}
	})
}

func TestServerAdvertisesItsAddressAndPingsASilentClient(t *testing.T) {
	natstest.Run(t, func(t *testing.T) {
		o := openTeams(t, map[string]any{"advertise": "127.0.0.2:443", "ping_interval_ms": 10_000, "ping_max": 3})
		conn, err := testhook.Dialer.Dial("tcp", strings.TrimPrefix(o.url, "nats://"))
		if err != nil {
			t.Fatal(err)
		}
		defer conn.Close()
		began := time.Now()
		if _, err := io.WriteString(conn, "CONNECT {}\r\n"); err != nil {
			t.Fatal(err)
		}
		heard, _ := io.ReadAll(conn) // until the server gives up
		text, took := string(heard), time.Since(began)
		if !strings.Contains(text, `"host":"127.0.0.2","port":443`) || strings.Count(text, "PING\r\n") != 3 || took > time.Minute {
			t.Errorf("within %v, the server says %q", took, text)
		}
	})
}

func TestWrongSettingsForClients(t *testing.T) {
	for setting, want := range map[string]string{
		`"advertise":"lb"`:                    "advertise: ",
		`"advertise":"0.0.0.0:4222"`:          "advertise: ",
		`"advertise":"lb:0"`:                  "advertise: ",
		`"advertise":"lb:1","url":"nats://a"`: "advertise: cannot",
		`"ping_interval_ms":9999`:             "ping_interval_ms: ",
		`"ping_max":-1`:                       "ping_max: ",
		`"domain":"a.b"`:                      "is not a name",
		`"domain":"*"`:                        "is not a name",
		`"domain":"HELD"`:                     "is reserved",
		`"domain":"hub","jetstream":false`:    "domain: needs",
	} {
		err := nats.New().Configure([]byte(`{"store_dir":"unused",` + setting + `}`))
		if err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: got %v, want %q", setting, err, want)
		}
	}
}
