package etcd

import (
	"errors"
	"fmt"
	"net"
	"net/url"
	"strings"
	"time"

	"github.com/grove-coordination/grove/adapters/etcd/internal/store"
	"github.com/grove-coordination/grove/sdk"
	"github.com/grove-coordination/grove/sdk/plugin"
)

// Settings are the JSON keys that Configure takes.
type Settings struct {
	Listen     string `json:"listen"`      // HOST:PORT
	Advertise  string `json:"advertise"`   // the URL in the list of members; "" for one made of Listen
	Root       string `json:"root"`        // the node below which the keys lie
	Private    bool   `json:"private"`     // only the frontend and superusers may read a root that it creates
	MaxHistory int64  `json:"max_history"` // has no effect; the server has the key etcd.max_history
	Progress   string `json:"progress"`    // the time between two progress messages, such as "5s"

	MaxRequestBytes int   `json:"max_request_bytes"` // of a write; see CheckRequestBytes
	MaxTxnOps       int   `json:"max_txn_ops"`       // compares of a transaction, or operations of a branch
	MaxClientMemory int64 `json:"max_client_memory"` // bytes for the requests, replies and watchers of all clients; see Embed

	TLSCert string   `json:"tls_cert"` // "" for no TLS
	TLSKey  string   `json:"tls_key"`
	TLSCA   string   `json:"tls_ca"`  // the authorities of the clients' certificates; "" if clients need none
	Clients []string `json:"clients"` // the common names of the certificates that may connect; empty for all

	// Logins lets any client connect, also without a certificate. One that Clients does not list must log in to an account.
	// Without TLSCA, every client must log in.
	Logins bool `json:"logins,omitempty"`

	progress time.Duration
}

// Identity is the one that the frontend adds to those of each client. ACLs, validators and the history see it.
var Identity = store.Identity

// Grant returns what the plugin must be granted to serve the keys below a root. It is a superuser only to look after the
// root, and to create the parents of keys.
func Grant(root string) []string {
	below := root + "/**"
	return []string{
		"feed:" + below, "read:" + below, "write:" + below, "leases", "read:" + sdk.LeasesRoot, "read:" + sdk.LeasesRoot + "/*",
		"as:" + Identity.Scheme + ":" + Identity.ID, "as:" + sdk.SchemeSuper, "as:x509", "as:ip", "as:" + sdk.SchemeKeys,
		"tokens", "backup", "leader", "as:world:anyone", // the port has logins of its own
	}
}

// CheckRoot returns an error if a path cannot be the root of the keys.
func CheckRoot(root string) error {
	switch err := sdk.ValidatePath(root); {
	case err != nil:
		return err
	case root == "/" || sdk.Below(root, sdk.GroveRoot) || sdk.Below(root, sdk.ZooKeeperRoot):
		return fmt.Errorf("must be a node of its own, such as /etcd, and not %s", root)
	case strings.Contains(root, "*"):
		return errors.New("must not contain *")
	}
	return nil
}

// CheckURL returns an error if etcd's clients cannot connect to a URL.
func CheckURL(text string) error {
	if u, err := url.Parse(text); err != nil || u.Scheme != "http" && u.Scheme != "https" || u.Port() == "" || u.Path != "" {
		return fmt.Errorf("%q is not http://HOST:PORT or https://HOST:PORT", text)
	}
	return nil
}

// CheckRequestBytes returns an error if a size cannot be the limit of requests. The largest is the one that etcd recommends,
// and leaves room in an entry of the log.
func CheckRequestBytes(size int64) error {
	if size < 1<<10 || size > 10<<20 {
		return errors.New("must be between 1KiB and 10MiB")
	}
	return nil
}

func parseSettings(text []byte) (Settings, error) {
	s := Settings{Listen: "127.0.0.1:2379", Root: "/etcd", MaxHistory: 256 << 20, MaxClientMemory: 2 << 30, Progress: "5s"}
	s.MaxRequestBytes, s.MaxTxnOps = 1536<<10, 128 // as in etcd
	if len(text) > 0 {
		if err := plugin.DecodeSettings(text, &s); err != nil {
			return s, err
		}
	}
	if _, _, err := net.SplitHostPort(s.Listen); err != nil {
		return s, fmt.Errorf("listen: %w", err)
	}
	if err := CheckRoot(s.Root); err != nil {
		return s, fmt.Errorf("root: %w", err)
	}
	if err := CheckURL(s.Advertise); err != nil && s.Advertise != "" {
		return s, fmt.Errorf("advertise: %w", err)
	}
	if err := CheckRequestBytes(int64(s.MaxRequestBytes)); err != nil {
		return s, fmt.Errorf("max_request_bytes: %w", err)
	}
	s.progress, _ = time.ParseDuration(s.Progress)
	switch {
	case s.progress <= 0:
		return s, fmt.Errorf("progress: %q is not a time such as 5s", s.Progress)
	case s.MaxHistory <= 0:
		return s, errors.New("max_history: must be a number of bytes above 0")
	case s.MaxTxnOps <= 0:
		return s, errors.New("max_txn_ops: must be a number above 0")
	case s.MaxClientMemory < 1<<20:
		return s, errors.New("max_client_memory: must be at least 1048576 bytes")
	case (s.TLSCert == "") != (s.TLSKey == ""), s.TLSCert == "" && s.TLSCA != "":
		return s, errors.New("tls_cert: TLS needs both tls_cert and tls_key")
	case len(s.Clients) > 0 && s.TLSCA == "":
		return s, errors.New("clients: needs tls_ca")
	}
	return s, nil
}
