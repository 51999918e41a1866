package nats

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"net"
	"slices"
	"strconv"
	"strings"

	"github.com/grove-coordination/grove/adapters/nats/internal/embedded"
	"github.com/grove-coordination/grove/adapters/nats/internal/kv"
	"github.com/grove-coordination/grove/adapters/nats/internal/message"
	"github.com/grove-coordination/grove/sdk"
)

// Settings are what Configure takes, as JSON.
type Settings struct {
	URL      string `json:"url"`       // servers to publish to, separated by commas; empty: an embedded one
	Listen   string `json:"listen"`    // embedded: host:port
	StoreDir string `json:"store_dir"` // embedded: folder of its streams
	Relay    string `json:"relay"`     // embedded: what Relay.Setting returns, to join the servers of all members; empty: it is alone
	Form     bool   `json:"form"`      // with relay: the server is alone while too few of the other members can join it
	Rest     bool   `json:"rest"`      // embedded, with jetstream and without kv: JetStream is off while no client uses it
	Subject  string `json:"subject"`   // prefix of every subject
	Stream   string `json:"stream"`    // name of the JetStream stream
	Cluster  string `json:"cluster"`   // name of the tree's cluster, part of message ids; may be empty
	MaxBytes int64  `json:"max_bytes"` // of a stream that is created: older messages go when it has more
	MinFree  int64  `json:"min_free"`  // embedded: bytes of the disk that the stream leaves free
	Memory   int64  `json:"memory"`    // embedded: bytes of memory for the server, which limit the subjects of its streams; 0: no limit
	Replicas int    `json:"replicas"`  // of a stream that is created

	AccountMaxBytes int64  `json:"account_max_bytes"` // embedded: of each stream that an account has for itself; 0: 64 MiB
	Token           string `json:"token"`             // with url: file with a token of Grove; the adapter publishes what that may read

	Listings string `json:"listings"` // what Relay.Setting returns, to list the consumers for the Grove server; may be empty

	Founders []string `json:"founders"` // with relay: the ids of a new cluster's members, so that clients can connect before it serves

	StoreKey     string   `json:"store_key"`      // embedded: encrypts its streams; empty: they are in clear text
	OldStoreKeys []string `json:"old_store_keys"` // embedded: with which its streams may still be encrypted

	JetStream bool     `json:"jetstream"` // false: plain NATS, without a stream
	Body      string   `json:"body"`      // raw, json, cloudevents or cloudevents-binary
	Data      string   `json:"data"`      // public: only that of nodes that everybody may read; open: the same, even if a login is required; or all
	Details   bool     `json:"details"`   // add the writer and the previous data, which the server keeps with feed.details
	Paths     []string `json:"paths"`     // patterns, of which one must fit; none: every path
	Kinds     []string `json:"kinds"`     // created, changed, deleted, acl; none: all of them
	Snapshot  bool     `json:"snapshot"`  // publish a snapshot after a gap, and answer requests for one
	Elect     bool     `json:"elect"`     // with url: one copy publishes, the others wait

	KV     string `json:"kv"`      // bucket of NATS' key-value store that mirrors a subtree; empty: none
	KVPath string `json:"kv_path"` // the subtree

	Service  string `json:"service"`  // prefix of the subjects on which the adapter answers; empty: none
	Requests bool   `json:"requests"` // read and write nodes on request, as far as is granted

	Users     []string `json:"users"`      // embedded: each name:password; without any, clients need no login
	UsersFile string   `json:"users_file"` // embedded: file with more of them and their permissions, as nats-server reads it

	RequireLogin bool `json:"require_login,omitempty"` // embedded: clients must log in, even if there are no users

	Secret      string `json:"secret"`      // with url: file with what the seals of messages are made of
	Credentials string `json:"credentials"` // with url: file with a user's JWT and seed
	TLSCA       string `json:"tls_ca"`      // file with the authorities that sign certificates: the server's with url, else the clients'
	TLSCert     string `json:"tls_cert"`    // file with the certificate of the adapter with url, else of the embedded server
	TLSKey      string `json:"tls_key"`     // and its key

	LimitHandshakes bool `json:"limit_handshakes"` // embedded, with TLS: close new connections beyond a rate that fits the processors

	Advertise          string `json:"advertise"`        // embedded: host:port that clients learn in place of listen
	PingIntervalMillis int64  `json:"ping_interval_ms"` // embedded: between two pings to a silent client; 0: two minutes
	PingMax            int    `json:"ping_max"`         // embedded: unanswered pings after which it disconnects a client; 0: 2
	Domain             string `json:"domain"`           // embedded: JetStream domain under which it also answers; empty: none
}

// The subjects of a stream may take these fractions of Settings.Memory.
const (
	sharedSubjectShare      = 2
	accountSubjectShare     = 8
	allAccountsSubjectShare = 4 // for the streams of all accounts together
)

// The values of Settings.Data.
const (
	dataPublic = "public"
	dataOpen   = "open"
	dataAll    = "all"
)

func defaults() Settings {
	return Settings{
		Listen: "127.0.0.1:4222", Subject: "grove", Stream: "GROVE", MaxBytes: 1 << 30, Replicas: 1,
		JetStream: true, Body: message.BodyRaw, Data: dataPublic, Snapshot: true, Elect: true, Service: "grove-service", KVPath: "/",
	}
}

// parseSettings reads settings over the defaults. An unknown key is an error, as is a value of no use.
func parseSettings(raw []byte) (Settings, error) {
	s := defaults()
	decoder := json.NewDecoder(bytes.NewReader(raw))
	decoder.DisallowUnknownFields()
	if err := decoder.Decode(&s); err != nil {
		return Settings{}, fmt.Errorf("settings: %w", err)
	}
	return s, s.check()
}

func (s Settings) check() error {
	switch {
	case s.URL == "" && s.StoreDir == "" && s.JetStream:
		return errors.New("store_dir: must be set when url is not")
	case !slices.Contains(message.Bodies, s.Body):
		return fmt.Errorf("body: %q is none of %s", s.Body, strings.Join(message.Bodies, ", "))
	case s.Data != dataPublic && s.Data != dataOpen && s.Data != dataAll:
		return fmt.Errorf("data: %q is none of %s, %s, %s", s.Data, dataPublic, dataOpen, dataAll)
	case s.Stream == "" || strings.ContainsAny(s.Stream, " .*>/\\\t\r\n"):
		return fmt.Errorf("stream: %q cannot be the name of a stream", s.Stream)
	case strings.ContainsAny(s.Cluster, " \t\r\n"):
		return fmt.Errorf("cluster: %q contains white space", s.Cluster)
	case s.MaxBytes <= 0:
		return fmt.Errorf("max_bytes: %d is not positive", s.MaxBytes)
	case s.Memory < 0:
		return fmt.Errorf("memory: %d is negative", s.Memory)
	case s.AccountMaxBytes < 0:
		return fmt.Errorf("account_max_bytes: %d is negative", s.AccountMaxBytes)
	case s.Token != "" && (s.KV != "" || s.Requests):
		return errors.New("token: cannot be set together with kv or requests")
	case s.MinFree < 0:
		return fmt.Errorf("min_free: %d is negative", s.MinFree)
	case s.Replicas < 1 || s.Replicas > 5:
		return fmt.Errorf("replicas: %d is not from 1 to 5", s.Replicas)
	case s.Relay != "" && (s.URL != "" || !s.JetStream):
		return errors.New("relay: needs the embedded server with jetstream")
	case s.Form && s.Relay == "":
		return errors.New("form: needs relay")
	case s.URL == "" && s.Replicas > 1:
		return errors.New("replicas: can only be set together with url")
	}
	if _, _, err := net.SplitHostPort(s.Listen); s.URL == "" && err != nil {
		return fmt.Errorf("listen: %w", err)
	}
	if err := errors.Join(s.checkLogin(), s.checkService(), s.checkMirror(), s.checkClientSettings()); err != nil {
		return err
	}
	return checkPrefix(s.Subject)
}

// maxPrefix leaves room for a path in NATS's limit of a control line.
const maxPrefix = 255

func checkPrefix(prefix string) error {
	if len(prefix) > maxPrefix {
		return fmt.Errorf("subject: it is longer than %d bytes", maxPrefix)
	}
	for token := range strings.SplitSeq(prefix, ".") {
		if token == "" || strings.ContainsFunc(token, func(r rune) bool { return r <= ' ' || r >= 0x7f || r == '*' || r == '>' }) {
			return fmt.Errorf("subject: %q is not a NATS subject without wildcards", prefix)
		}
	}
	return nil
}

// checkService keeps requests out of the stream, where they would be foreign messages.
func (s Settings) checkService() error {
	switch {
	case s.Service == "" && s.Requests:
		return fmt.Errorf("requests: service must be set, too")
	case s.Service == "":
		return nil
	case s.Service == s.Subject || strings.HasPrefix(s.Service, s.Subject+"."):
		return fmt.Errorf("service: %q is a subject of the changes: choose another one", s.Service)
	}
	if err := checkPrefix(s.Service); err != nil {
		return fmt.Errorf("service: %w", err)
	}
	return nil
}

func (s Settings) checkMirror() error {
	switch {
	case s.KV == "":
		return nil
	case !s.JetStream:
		return errors.New("kv: needs jetstream")
	case !kv.ValidBucketName(s.KV):
		return fmt.Errorf("kv: %q cannot be the name of a bucket", s.KV)
	}
	if err := sdk.ValidatePath(s.KVPath); err != nil {
		return fmt.Errorf("kv_path: %w", err)
	}
	if strings.Contains(s.KVPath, "*") {
		return fmt.Errorf("kv_path: %q must be a path, and not a pattern", s.KVPath)
	}
	return nil
}

// checkClientSettings checks the settings that say how clients reach the embedded server.
func (s Settings) checkClientSettings() error {
	switch {
	case s.URL != "" && s.Advertise != "":
		return errors.New("advertise: cannot be set together with url")
	case s.Advertise != "" && !isDialable(s.Advertise):
		return fmt.Errorf("advertise: %q is not an address HOST:PORT to which a client can connect", s.Advertise)
	case s.PingIntervalMillis != 0 && s.PingIntervalMillis < embedded.MinPingInterval.Milliseconds():
		return fmt.Errorf("ping_interval_ms: %d is less than the minimum, %d", s.PingIntervalMillis, embedded.MinPingInterval.Milliseconds())
	case s.PingMax < 0:
		return fmt.Errorf("ping_max: %d is negative", s.PingMax)
	case s.Domain != "" && (s.URL != "" || !s.JetStream):
		return errors.New("domain: needs the embedded server with jetstream")
	}
	return embedded.Domain(s.Domain).Check()
}

// isDialable reports whether an address names one host and one port.
func isDialable(address string) bool {
	host, digits, err := net.SplitHostPort(address)
	if err != nil || host == "" || strings.ContainsAny(host, " ,/@") || net.ParseIP(host).IsUnspecified() {
		return false
	}
	port, err := strconv.ParseUint(digits, 10, 16)
	return err == nil && port != 0
}
