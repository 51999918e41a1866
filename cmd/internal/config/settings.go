package config

import (
	"errors"
	"fmt"
	"reflect"
	"slices"
	"strings"
	"time"

	"github.com/spf13/pflag"

	"github.com/grove-coordination/grove/adapters/zookeeper/sasl"
	"github.com/grove-coordination/grove/cmd/internal/config/parse"
	"github.com/grove-coordination/grove/core/session"
	"github.com/grove-coordination/grove/sdk"
	"github.com/grove-coordination/grove/sdk/shared/digest"
)

// A setting defines one key.
type setting struct {
	key     string
	initial string // the default, as a user would type it
	usage   string // the help text of the flag
	accessors
}

// accessors holds the functions that work on the field of a key.
type accessors struct {
	set    func(c *Config, value any) error // parses a text or a value from YAML, and stores it in c
	get    func(c *Config) any
	same   func(a, b *Config) bool
	assign func(to, from *Config)
}

// settings lists all keys, in the order of koanf.yaml and of the help text.
var settings = []setting{
	{"node.id", "n1", "name of this node in its cluster",
		into(func(c *Config) *string { return &c.NodeID }, parse.Name)},
	{"data.dir", "./grove-data", "folder for everything that this server keeps",
		into(func(c *Config) *string { return &c.DataDir }, parseDataFolder)},
	{"data.min_free", "512MiB", "least free disk space: with less, the server pauses or the cluster accepts only deletes",
		into(func(c *Config) *int64 { return &c.MinFree }, parseMinFree)},
	{"data.scrub", "1h", "how often the server reads its log and snapshots to find damage; 0s: never",
		into(func(c *Config) *time.Duration { return &c.Scrub }, parse.DurationOrZero)},
	{"data.key_file", "", "file with the keys that encrypt the data folder; empty: no encryption",
		into(func(c *Config) *string { return &c.Keys.File }, parseKeyFile)},
	{"data.key_command", "", "command that prints such a file, in place of data.key_file",
		into(func(c *Config) *[]string { return &c.Keys.Command }, parseKeyCommand)},
	{"memory.limit", "", "memory for the server and its frontends; empty: that of its cgroup or machine; off: no limit",
		into(func(c *Config) *int64 { return &c.MemoryLimit }, parseMemoryLimit)},
	{"memory.clients", "", "memory for the requests, replies and watches of all clients; empty: a quarter of the memory limit",
		into(func(c *Config) *int64 { return &c.ClientMemory }, parseClientMemory)},

	{"listen.zookeeper", "127.0.0.1:2181", "address for ZooKeeper clients; off: only listen.zookeeper_tls",
		into(func(c *Config) *string { return &c.Listen.ZooKeeper }, parse.OrOff(parse.Address))},
	{"listen.zookeeper_tls", "", "address for ZooKeeper clients that use TLS; empty: none",
		into(func(c *Config) *string { return &c.Listen.ZooKeeperTLS }, parse.OrOff(parse.Address))},
	{"listen.http", DefaultHTTP, "address for the console and the HTTP API; off: none",
		into(func(c *Config) *string { return &c.Listen.HTTP }, parse.OrOff(parse.Address))},
	{"listen.http_tls", "", "the same with TLS; empty: none",
		into(func(c *Config) *string { return &c.Listen.HTTPTLS }, parse.OrOff(parse.Address))},
	{"listen.admin", "127.0.0.1:9180", "address for health, metrics and status over HTTP; off: none",
		into(func(c *Config) *string { return &c.Listen.Admin }, parse.OrOff(parse.Address))},
	{"listen.peer", "127.0.0.1:2888", "address for the other members of the cluster",
		into(func(c *Config) *string { return &c.Listen.Peer }, parse.Address)},

	{"cluster.members", "", "all members of a new cluster, each ID=HOST:PORT with its listen.peer; empty: only this server",
		into(func(c *Config) *[]Member { return &c.Members }, ParseMembers)},
	{"cluster.join", "", "listen.peer of some members of the cluster that this server is to join",
		into(func(c *Config) *[]string { return &c.Cluster.Join }, parse.Addresses)},
	{"cluster.observer", "false", "with cluster.join: become an observer, which has no vote",
		into(func(c *Config) *bool { return &c.Cluster.Observer }, parse.Bool)},
	{"cluster.clients", "", "address where clients find this server; empty: that of its ZooKeeper port",
		into(func(c *Config) *string { return &c.Cluster.Clients }, parse.OrEmpty(parse.Address))},
	{"cluster.publish_clients", "false", "list every member's cluster.clients in /zookeeper/config, so that Curator switches to these addresses",
		into(func(c *Config) *bool { return &c.Cluster.PublishClients }, parse.Bool)},
	{"cluster.reconfig", "true", "clients can change the members if they may write /zookeeper/config",
		into(func(c *Config) *bool { return &c.Cluster.Reconfig }, parse.Bool)},
	{"cluster.read_only", "false", "without a quorum, serve clients that accept read-only sessions",
		into(func(c *Config) *bool { return &c.Cluster.ReadOnly }, parse.Bool)},
	{"cluster.election_timeout", "500ms", "how long the leader may be silent before an election, from 100ms to 5s; at least ten round trips between the members",
		into(func(c *Config) *time.Duration { return &c.Cluster.ElectionTimeout }, parseElectionTimeout)},
	{"cluster.compare", "10m", "how often the leader compares the data of all members; 0s: never",
		into(func(c *Config) *time.Duration { return &c.Cluster.Compare }, parse.DurationOrZero)},

	{"kubernetes.service", "", "headless service of the StatefulSet whose pods are the members; empty: none",
		into(func(c *Config) *string { return &c.Kubernetes.Service }, parse.Text)},
	{"kubernetes.api", "", "URL of the API server that tells the number of pods",
		into(func(c *Config) *string { return &c.Kubernetes.API }, parse.Text)},
	{"kubernetes.account", "", "folder with the token, namespace and ca.crt of the pod's service account",
		into(func(c *Config) *string { return &c.Kubernetes.Account }, parse.Text)},

	{"auth.super", "", "identities that may do everything: digest:USER:HASH, x509:SUBJECT or sasl:USER",
		into(func(c *Config) *[]sdk.Identity { return &c.Super }, parseIdentities)},
	{"auth.monitors", "", "identities that see the names of all teams at listen.admin: x509:SUBJECT, sasl:USER or world:anyone",
		into(func(c *Config) *[]sdk.Identity { return &c.Monitors }, parseMonitors)},
	{"auth.first_admin", "", "file with USER:PASSWORD of the first administrator, or with the hash that 'grove init' writes",
		into(func(c *Config) *string { return &c.FirstAdmin }, parse.Text)},
	{"auth.close_root", "false", "before the first session, make / private, and /grove and /zookeeper read-only, except for superusers",
		into(func(c *Config) *bool { return &c.CloseRoot }, parse.Bool)},
	{"auth.require_login", "false", "require a login at every client port: ZooKeeper, HTTP, etcd, NATS and frontends",
		into(func(c *Config) *bool { return &c.RequireLogin }, parse.Bool)},
	{"auth.digest", "SHA-1", "hash function for passwords in ACLs and in auth.super, as in Java; the same on every member",
		into(func(c *Config) *digest.Algorithm { return &c.Digest }, parseAlgorithm)},

	{"session.min_timeout", "4s", "shortest session time-out",
		into(func(c *Config) *time.Duration { return &c.Session.MinTimeout }, parse.Duration)},
	{"session.max_timeout", "40s", "longest session time-out",
		into(func(c *Config) *time.Duration { return &c.Session.MaxTimeout }, parse.Duration)},
	{"session.max_unanswered", "1024", "unanswered requests of a session, after which the server reads no more",
		into(func(c *Config) *int { return &c.Session.MaxUnanswered }, parse.UpTo(session.MaxWindow))},
	{"session.max_per_user", "100000", "sessions of one user in the cluster, beyond which its logins fail; 0: no limit",
		into(func(c *Config) *int { return &c.Session.MaxPerUser }, parse.Number)},
	{"session.max_write_rate", "0", "writes a second of a session, beyond which they wait; 0: no limit",
		into(func(c *Config) *int { return &c.Session.MaxWriteRate }, parse.Number)},
	{"session.shared_write_rate", "", "writes a second of pipelines beside single writes, and of spaces that compete; empty: by their delay; 0: no limit",
		into(func(c *Config) *int { return &c.Session.SharedWriteRate }, parseSharedWriteRate)},
	{"session.max_watches", "1048576", "watches that a session can have",
		into(func(c *Config) *int { return &c.Session.MaxWatches }, parse.UpTo(1<<30))},

	{"zookeeper.four_letter_words", "", "four-letter words that are answered; *: all; empty: most of those that change nothing",
		into(func(c *Config) *[]string { return &c.ZooKeeper.Words }, parseFourLetterWords)},
	{"zookeeper.max_connections", "0", "client connections of this server; 0: no limit",
		into(func(c *Config) *int { return &c.ZooKeeper.MaxConnections }, parse.Number)},
	{"zookeeper.max_per_address", "60", "client connections from one address; 0: no limit",
		into(func(c *Config) *int { return &c.ZooKeeper.MaxPerAddress }, parse.Number)},
	{"zookeeper.max_frame", "1048575", "longest request, in bytes",
		into(func(c *Config) *int { return &c.ZooKeeper.MaxFrame }, parseFrameSize)},
	{"zookeeper.cut_oversized", "false", "close the connection on every longer request, as ZooKeeper does",
		into(func(c *Config) *bool { return &c.ZooKeeper.CutOversized }, parse.Bool)},
	{"zookeeper.handshake_timeout", "10s", "time for the first message of a client, and again for its session to open",
		into(func(c *Config) *time.Duration { return &c.ZooKeeper.HandshakeTimeout }, parse.Duration)},
	{"zookeeper.write_timeout", "10s", "time that a client may leave unread what the server sends",
		into(func(c *Config) *time.Duration { return &c.ZooKeeper.WriteTimeout }, parse.Duration)},
	{"zookeeper.require", "", "schemes of which a client must prove one first: digest, sasl, x509; empty: none",
		into(func(c *Config) *[]string { return &c.ZooKeeper.Require }, parseSchemes)},

	{"http.hosts", "", "names by which clients of listen.http call this server, beside localhost, addresses and the host name",
		into(func(c *Config) *[]string { return &c.HTTP.Hosts }, parse.List)},

	{"sasl.users", "", "users who can log in by SASL DIGEST-MD5, each NAME:PASSWORD",
		into(func(c *Config) *[]sasl.User { return &c.SASL.Users }, parseSASLUsers)},
	{"sasl.users_file", "", "file with more of these users, one on each line",
		into(func(c *Config) *string { return &c.SASL.UsersFile }, parse.Text)},
	{"sasl.ensemble_file", "", "file with NAME:PASSWORD for the quorum ports of a ZooKeeper ensemble that moves to this cluster",
		into(func(c *Config) *string { return &c.SASL.EnsembleFile }, parse.Text)},
	{"sasl.allow_failed", "false", "clients continue without an identity after a failed login",
		into(func(c *Config) *bool { return &c.SASL.AllowFailed }, parse.Bool)},

	{"oidc.providers", "[]", "OpenID Connect providers whose tokens log in: a YAML list with name, issuer, audience, roles and more",
		into(func(c *Config) *[]Provider { return &c.Providers }, parseProviders)},

	{"kerberos.keytab", "", "keytab with this server's keys, for clients that log in by Kerberos; empty: none can",
		into(func(c *Config) *string { return &c.Kerberos.Keytab }, parse.Text)},
	{"kerberos.principal", "", "principal of this server, SERVICE/HOST@REALM; empty: all in the keytab",
		into(func(c *Config) *string { return &c.Kerberos.Principal }, parse.Text)},
	{"kerberos.remove_host", "false", "user names without the second part of the principal",
		into(func(c *Config) *bool { return &c.Kerberos.RemoveHost }, parse.Bool)},
	{"kerberos.remove_realm", "false", "user names without the realm of the principal",
		into(func(c *Config) *bool { return &c.Kerberos.RemoveRealm }, parse.Bool)},
	{"kerberos.auth_to_local", "DEFAULT", "rules that make the short name of a user, in the form of ZooKeeper and Hadoop",
		into(func(c *Config) *string { return &c.Kerberos.AuthToLocal }, parse.Text)},

	{"tls.certificate", "", "PEM file with the certificate chain of listen.zookeeper_tls",
		into(func(c *Config) *string { return &c.TLS.Certificate }, parse.Text)},
	{"tls.key", "", "PEM file with the key of tls.certificate",
		into(func(c *Config) *string { return &c.TLS.Key }, parse.Text)},
	{"tls.client_ca", "", "PEM file with the authorities that sign the clients' certificates",
		into(func(c *Config) *string { return &c.TLS.ClientCA }, parse.Text)},
	{"tls.client_auth", "none", "client certificates: none, want (checked if sent) or need",
		into(func(c *Config) *string { return &c.TLS.ClientAuth }, parse.OneOf("none", "want", "need"))},
	{"tls.admin", "off", "TLS at listen.admin: off, on, need (a certificate of tls.client_ca) or login (that, or a password or token)",
		into(func(c *Config) *string { return &c.TLS.Admin }, parse.OneOf("off", "on", "need", "login"))},
	{"tls.peer_certificate", "", "PEM file with this server's certificate chain for connections between members; empty: no TLS between them",
		into(func(c *Config) *string { return &c.TLS.PeerCertificate }, parse.Text)},
	{"tls.peer_key", "", "PEM file with the key of tls.peer_certificate",
		into(func(c *Config) *string { return &c.TLS.PeerKey }, parse.Text)},
	{"tls.peer_ca", "", "PEM file with the authorities that sign the certificates of all members",
		into(func(c *Config) *string { return &c.TLS.PeerCA }, parse.Text)},
	{"tls.peer_common_name", "false", "accept certificates of members and of a ZooKeeper ensemble that have the host only in the common name",
		into(func(c *Config) *bool { return &c.TLS.PeerCommonName }, parse.Bool)},

	{"sweep.interval", "1m", "time between two searches for empty containers and unused validator modules",
		into(func(c *Config) *time.Duration { return &c.Sweep }, parse.Duration)},

	{"snapshot.entries", "8192", "log entries after which a snapshot is written",
		into(func(c *Config) *uint64 { return &c.Snapshot.Entries }, parse.Count)},
	{"snapshot.interval", "30s", "time between two counts of these entries",
		into(func(c *Config) *time.Duration { return &c.Snapshot.Interval }, parse.AtLeast(time.Second, parse.Duration))},

	{"feed.max_bytes", "64MiB", "size of the change log in memory",
		into(func(c *Config) *int64 { return &c.Feed.MaxBytes }, parse.Size)},
	{"feed.max_age", "1h", "time that the change log keeps a change in memory",
		into(func(c *Config) *time.Duration { return &c.Feed.MaxAge }, parse.Duration)},
	{"feed.disk_bytes", "", "size of the change log on disk, or off; empty: 1GiB or nats.max_bytes, and off if a limit in memory is lowered",
		into(func(c *Config) *int64 { return &c.Feed.DiskBytes }, parseFeedDisk)},
	{"feed.disk_age", "0s", "time that the change log keeps a change on disk; 0s: no limit",
		into(func(c *Config) *time.Duration { return &c.Feed.DiskAge }, parse.DurationOrZero)},
	{"feed.details", "false", "keep the writer and the previous data in the change log, for frontends; nats.details implies it",
		into(func(c *Config) *bool { return &c.Feed.Details }, parse.Bool)},

	{"frontends", "[]", "programs that serve other protocols: a YAML list with name, command, args, env, config, grant, sha256, listen, tls, trusted",
		into(func(c *Config) *[]Frontend { return &c.Frontends }, parseFrontends)},

	{"nats.enabled", "true", "publish every change to NATS",
		into(func(c *Config) *bool { return &c.NATS.Enabled }, parse.Bool)},
	{"nats.url", "", "NATS servers to publish to; empty: an embedded server",
		into(func(c *Config) *string { return &c.NATS.URL }, parseNATSURL)},
	{"nats.listen", "127.0.0.1:4222", "address of the embedded NATS server",
		into(func(c *Config) *string { return &c.NATS.Listen }, parse.Address)},
	{"nats.advertise", "", "HOST:PORT that NATS clients learn for this member, such as that of a load balancer; empty: made of nats.listen",
		into(func(c *Config) *string { return &c.NATS.Advertise }, parse.OrEmpty(parse.Address))},
	{"nats.ping_interval", "2m", "time between two pings of the embedded NATS server to a silent client, at least 10s",
		into(func(c *Config) *time.Duration { return &c.NATS.PingInterval }, parse.AtLeast(10*time.Second, parse.Duration))},
	{"nats.ping_max", "2", "unanswered pings after which the embedded NATS server disconnects a client",
		into(func(c *Config) *int { return &c.NATS.PingMax }, parse.UpTo(100))},
	{"nats.domain", "", "JetStream domain under which the embedded NATS server also answers; empty: none",
		into(func(c *Config) *string { return &c.NATS.Domain }, parse.Text)},
	{"nats.store_dir", "", "folder of the embedded NATS server; empty: nats in data.dir",
		into(func(c *Config) *string { return &c.NATS.StoreDir }, parse.OrEmpty(parseDataFolder))},
	{"nats.rest", "true", "the embedded JetStream is off while no client uses it, and fills its streams from the change log when it starts",
		into(func(c *Config) *bool { return &c.NATS.Rest }, parse.Bool)},
	{"nats.limit_handshakes", "false", "the embedded NATS server closes new TLS connections beyond a rate that fits its processors",
		into(func(c *Config) *bool { return &c.NATS.LimitHandshakes }, parse.Bool)},
	{"nats.replicated", "auto", "the embedded NATS servers of all members form one NATS cluster: true, false, or auto: if enough can",
		into(func(c *Config) *string { return &c.NATS.Replicated }, parse.OneOf("auto", "true", "false"))},
	{"nats.subject", "grove", "first part of every subject",
		into(func(c *Config) *string { return &c.NATS.Subject }, parseSubject)},

	{"nats.stream", "GROVE", "JetStream stream that keeps the messages",
		into(func(c *Config) *string { return &c.NATS.Stream }, parse.Name)},
	{"nats.max_bytes", "1GiB", "size of that stream, after which the oldest messages are deleted",
		into(func(c *Config) *int64 { return &c.NATS.MaxBytes }, parse.Size)},
	{"nats.account_streams", "confirmed", "give each account its own stream: true, false or spaces; confirmed and auto mean true",
		into(func(c *Config) *string { return &c.NATS.AccountStreams }, parse.OneOf("confirmed", "auto", "true", "false", "spaces"))},
	{"nats.account_max_bytes", "64MiB", "unread changes that a subscription keeps beyond the change log; also the size of an account's JetStream stream",
		into(func(c *Config) *int64 { return &c.NATS.AccountMaxBytes }, parse.Size)},
	{"nats.replicas", "1", "NATS servers that keep a copy of that stream, for nats.url",
		into(func(c *Config) *int { return &c.NATS.Replicas }, parse.UpTo(5))},
	{"nats.jetstream", "true", "keep the messages in a stream; false: only connected subscribers get them",
		into(func(c *Config) *bool { return &c.NATS.JetStream }, parse.Bool)},
	{"nats.cluster", "", "name of this cluster in message ids and CloudEvents",
		into(func(c *Config) *string { return &c.NATS.Cluster }, parse.OrEmpty(parse.Name))},
	{"nats.body", "raw", "body of a message: raw, json, cloudevents, cloudevents-binary",
		into(func(c *Config) *string { return &c.NATS.Body }, parse.OneOf("raw", "json", "cloudevents", "cloudevents-binary"))},
	{"nats.data", "public", "data in messages: public (of nodes that everybody may read), open (the same, even if clients must log in) or all",
		into(func(c *Config) *string { return &c.NATS.Data }, parse.OneOf("public", "open", "all"))},
	{"nats.details", "false", "add the writer and the previous data of the node to the message of a change",
		into(func(c *Config) *bool { return &c.NATS.Details }, parse.Bool)},
	{"nats.paths", "", "patterns of paths whose changes are published; empty: all",
		into(func(c *Config) *[]string { return &c.NATS.Paths }, parse.List)},
	{"nats.kinds", "", "kinds of changes that are published: created, changed, deleted, acl; empty: all",
		into(func(c *Config) *[]string { return &c.NATS.Kinds }, parse.Words)},
	{"nats.snapshot", "true", "publish all nodes after a gap, and answer requests for a snapshot",
		into(func(c *Config) *bool { return &c.NATS.Snapshot }, parse.Bool)},
	{"nats.backpressure", "auto", "slow down writes that NATS cannot keep up with: true, false, or auto: unless nats.url is set",
		into(func(c *Config) *string { return &c.NATS.Backpressure }, parse.OneOf("auto", "true", "false"))},
	{"nats.elect", "true", "one server publishes and the others wait, for nats.url",
		into(func(c *Config) *bool { return &c.NATS.Elect }, parse.Bool)},
	{"nats.kv", "", "bucket of NATS' key-value store that mirrors nats.kv_path; empty: none",
		into(func(c *Config) *string { return &c.NATS.KV }, parse.Text)},
	{"nats.kv_path", "/", "node that nats.kv mirrors, with everything below it",
		into(func(c *Config) *string { return &c.NATS.KVPath }, parse.Text)},
	{"nats.service", "grove-service", "prefix of the subjects for requests to the publisher; empty: it answers none",
		into(func(c *Config) *string { return &c.NATS.Service }, parse.OrEmpty(parseSubject))},
	{"nats.requests", "false", "answer requests to read and write nodes, and not only status",
		into(func(c *Config) *bool { return &c.NATS.Requests }, parse.Bool)},
	{"nats.writes", "", "patterns of the paths that such requests may write; empty: none",
		into(func(c *Config) *[]string { return &c.NATS.Writes }, parse.List)},
	{"nats.users", "", "users of the embedded NATS server, each NAME:PASSWORD; empty, and no nats.users_file: no login",
		into(func(c *Config) *[]string { return &c.NATS.Users }, parseNATSUsers)},
	{"nats.users_file", "", "file with more of these users and their permissions, in the format of nats-server",
		into(func(c *Config) *string { return &c.NATS.UsersFile }, parse.Text)},
	{"nats.credentials", "", "file with a user's JWT and seed, for nats.url",
		into(func(c *Config) *string { return &c.NATS.Credentials }, parse.Text)},
	{"nats.secret", "", "file with a secret that protects the stream from forged messages, for nats.url",
		into(func(c *Config) *string { return &c.NATS.Secret }, parse.Text)},
	{"nats.token", "", "file with a token of Grove, for nats.url; the publisher carries what that token may read",
		into(func(c *Config) *string { return &c.NATS.Token }, parse.Text)},
	{"nats.tls_ca", "", "PEM file with the authorities that sign the certificates of the servers in nats.url, or of the clients of the embedded server",
		into(func(c *Config) *string { return &c.NATS.TLSCA }, parse.Text)},
	{"nats.tls_cert", "", "PEM file with the certificate of the embedded server, or of the publisher for nats.url",
		into(func(c *Config) *string { return &c.NATS.TLSCert }, parse.Text)},
	{"nats.tls_key", "", "PEM file with the key of nats.tls_cert",
		into(func(c *Config) *string { return &c.NATS.TLSKey }, parse.Text)},

	{"etcd.listen", "", "address for etcd's clients, usually with port 2379; empty: none",
		into(func(c *Config) *string { return &c.Etcd.Listen }, parse.OrOff(parse.Address))},
	{"etcd.advertise", "", "URL of that port in etcd's list of members; empty: made of etcd.listen",
		into(func(c *Config) *string { return &c.Etcd.Advertise }, parse.OrEmpty(parseEtcdURL))},
	{"etcd.root", "/etcd", "node below which etcd's keys lie; the same on every member",
		into(func(c *Config) *string { return &c.Etcd.Root }, parseEtcdRoot)},
	{"etcd.tls", "off", "TLS at etcd.listen: off, on, need: clients need a certificate of tls.client_ca, or want: that or a login",
		into(func(c *Config) *string { return &c.Etcd.TLS }, parse.OneOf("off", "on", "want", "need"))},
	{"etcd.certificate", "", "PEM file with the certificate chain of etcd.listen; empty: tls.certificate",
		into(func(c *Config) *string { return &c.Etcd.Certificate }, parse.Text)},
	{"etcd.key", "", "PEM file with the key of etcd.certificate",
		into(func(c *Config) *string { return &c.Etcd.Key }, parse.Text)},
	{"etcd.client_ca", "", "PEM file with the authorities that sign the certificates of etcd's clients; empty: tls.client_ca",
		into(func(c *Config) *string { return &c.Etcd.ClientCA }, parse.Text)},
	{"etcd.clients", "", "common names of the certificates that may use etcd.listen without a login; empty: all",
		into(func(c *Config) *[]string { return &c.Etcd.Clients }, parse.List)},
	{"etcd.clients_file", "", "file with more such names, one in each line",
		into(func(c *Config) *string { return &c.Etcd.ClientsFile }, parse.Text)},
	{"etcd.private", "auto", "only superusers and allowed certificates may read a new etcd.root: true, false, or auto: if etcd.tls is want or need",
		into(func(c *Config) *string { return &c.Etcd.Private }, parse.OneOf("auto", "true", "false"))},
	{"etcd.max_history", "2GiB",
		"disk space for earlier revisions of the keys, after which the oldest count as compacted; their index may take as much again",
		into(func(c *Config) *int64 { return &c.Etcd.MaxHistory }, parse.Size)},
	{"etcd.max_request_bytes", "1536KiB", "size of the largest write of etcd's clients; at most 10MiB",
		into(func(c *Config) *int { return &c.Etcd.MaxRequestBytes }, parseEtcdRequestBytes)},
	{"etcd.max_txn_ops", "128", "compares of one of etcd's transactions, or operations of a branch",
		into(func(c *Config) *int { return &c.Etcd.MaxTxnOps }, parse.UpTo(1<<31-1))},
	{"etcd.progress", "5s", "time between two progress messages for an idle watcher that asks for them",
		into(func(c *Config) *time.Duration { return &c.Etcd.Progress }, parse.Duration)},

	{"log.level", "info", "least important messages that are logged: debug, info, warn, error",
		into(func(c *Config) *string { return &c.Log.Level }, parse.OneOf("debug", "info", "warn", "error"))},
	{"log.format", "text", "format of the log: text, json",
		into(func(c *Config) *string { return &c.Log.Format }, parse.OneOf("text", "json"))},
	{"log.audit", "", "file with a line for every write of a client of this server; empty: none",
		into(func(c *Config) *string { return &c.Log.Audit }, parse.Text)},
	{"log.slow", "500ms", "a client's request that takes longer is logged, with where the time went; 0s: none is",
		into(func(c *Config) *time.Duration { return &c.Log.Slow }, parse.DurationOrZero)},
}

// into returns the accessors of a setting that parses a value with read and stores it in one field.
func into[T any](field func(*Config) *T, read func(any) (T, error)) accessors {
	return accessors{
		set: func(c *Config, value any) error {
			parsed, err := read(value)
			if err == nil {
				*field(c) = parsed
			}
			return err
		},
		get: func(c *Config) any { return *field(c) },
		same: func(a, b *Config) bool {
			x, y := reflect.ValueOf(*field(a)), reflect.ValueOf(*field(b))
			return x.Kind() == reflect.Slice && x.Len()+y.Len() == 0 || reflect.DeepEqual(*field(a), *field(b))
		},
		assign: func(to, from *Config) { *field(to) = *field(from) },
	}
}

// Default returns the configuration in which every key has its default.
func Default() Config {
	var c Config
	for _, s := range settings {
		if err := s.set(&c, s.initial); err != nil {
			panic("default of " + s.key + ": " + err.Error())
		}
	}
	return c
}

// Flags returns a new flag for every key, with the name of the key. A boolean flag needs no value.
func Flags() *pflag.FlagSet {
	flags := pflag.NewFlagSet("configuration", pflag.ContinueOnError)
	flags.SortFlags = false
	for _, s := range settings {
		flags.String(s.key, s.initial, s.usage)
		if slices.Contains([]string{"true", "false", "auto", "confirmed"}, s.initial) {
			flags.Lookup(s.key).NoOptDefVal = "true"
		}
	}
	return flags
}

func isKey(key string) bool {
	return slices.ContainsFunc(settings, func(s setting) bool { return s.key == key })
}

// unknownKey returns the error for a key that does not exist. If only its separators are wrong, the error names the
// right key.
func unknownKey(key string) error {
	flat := strings.NewReplacer(".", "_", "-", "_").Replace
	i := slices.IndexFunc(settings, func(s setting) bool { return flat(s.key) == flat(key) })
	if i < 0 {
		return errors.New("unknown key")
	}
	meant := settings[i].key
	return fmt.Errorf("unknown key: %s is meant, as a variable %s%s", meant, envPrefix, strings.ToUpper(strings.ReplaceAll(meant, ".", "__")))
}
