# Every setting of `grove serve` with its default. `grove manual configuration` says which ones you need first.
#
# The server reads this file as ./koanf.yaml, or by the name given with --config. Environment variables override the file
# (GROVE_LISTEN__ZOOKEEPER: two underscores replace the dot), and flags override both (--listen.zookeeper). The server does
# not start with an unknown key or a bad value. A value counts as written, so 1.10 is not 1.1, but without blanks and quotes
# around it. A variable or a flag gives oidc.providers and frontends as YAML in one line.

node:
  # Name of this server in its cluster: letters, digits, dots, dashes, underscores. A data directory belongs to one server.
  id: n1

data:
  # Directory for everything that this server keeps: log, snapshots, the streams of the embedded NATS server.
  dir: ./grove-data
  # Minimum free space on the disk of data.dir. A server that has less pauses. While no majority of the voters has that
  # much, the cluster accepts only deletes. A server warns below twice this size. At least 80MiB; the server
  # raises it to three times zookeeper.max_frame.
  min_free: 512MiB
  # How often the server reads its log and snapshots from the disk, to find and repair damage before they are needed. 0s: never.
  scrub: 1h
  # File with the keys that encrypt the data directory; 'grove key new FILE' makes one. Empty: no encryption.
  key_file: ""
  # In place of key_file: a command that prints such a file. A text is a line for the shell, a list is a program and its arguments.
  key_command: ""

memory:
  # Memory for the server and its frontends, at least 64MiB. The limit of its cgroup, GOMEMLIMIT and the memory of the machine
  # count too, and the smallest wins; empty: only those. When the data fills its share of the limit, the server pauses. While no
  # majority of the voters has free memory, the cluster accepts only deletes. off: this server has no limit.
  limit: ""
  # Memory for all that clients make the server hold: requests, replies that they have not read, watches. One client may take
  # half. Beyond that the server slows or disconnects the clients that hold most. Empty: a quarter of the limit, or 2GiB without.
  # At least 16MiB.
  clients: ""

listen:
  # Address for ZooKeeper clients. Empty: none. Here and below, port 0 means any free port.
  zookeeper: 127.0.0.1:2181
  # Address for ZooKeeper clients that use TLS; needs tls.certificate and tls.key. Empty: none.
  zookeeper_tls: ""
  # Address for the web console and the HTTP API. Without a login, they allow what an anonymous ZooKeeper client can do. If the
  # default port is in use, or listen.zookeeper is off, the server starts without them. Empty: none.
  http: 127.0.0.1:4768
  # The same with TLS; needs tls.certificate and tls.key. Empty: none.
  http_tls: ""
  # Address for /healthz, /readyz, /metrics, /status and /validators over HTTP. Anyone who can connect may read these
  # pages. /feed and the paths of /top need the login of a superuser. off: none.
  admin: 127.0.0.1:9180
  # Address for the other members of the cluster.
  peer: 127.0.0.1:2888

cluster:
  # All members of a new cluster, this one included, as id=host:port of their listen.peer. The same list on every member:
  # [n1=10.0.0.1:2888, n2=10.0.0.2:2888, n3=10.0.0.3:2888]. Empty: a cluster of one member.
  members: []
  # To join a cluster that exists: listen.peer, host:port, of some of its members. A server with this setting never starts a
  # new cluster. 'grove init add-member' and 'remove-member' keep the list current. Leave members empty, or put in this server
  # alone, with the address at which the others reach it: [n4=10.0.0.4:2888].
  join: []
  # With join: become an observer, which serves clients and has no vote.
  observer: false
  # host:port where clients find this server, with or without TLS. Commands such as "grove status" show and use it. Empty:
  # the address of its ZooKeeper port.
  clients: ""
  # List every member's cluster.clients in /zookeeper/config, as long as at least one member has this key. Curator then
  # replaces its connect string with these addresses, so it finds new members, but leaves a load balancer. Curator 5.1 also
  # loses its chroot. Set cluster.clients on all members first.
  publish_clients: false
  # Clients that may write /zookeeper/config can add and remove members. By default only those of auth.super may.
  reconfig: true
  # Without a quorum, serve clients that accept read-only sessions (canBeReadOnly in ZooKeeper's clients).
  read_only: false
  # How long the leader may be silent before the others elect a new one, from 100ms to 5s. Give every member the same value, and
  # at least ten round trips between the members. Above 500ms, the other timeouts between members grow in proportion.
  election_timeout: 500ms
  # How often the leader compares the data of all members. A member whose data differs from that of the majority stops serving and
  # copies the data of the leader. 0s: never.
  compare: 10m

# For the pods of a StatefulSet, in place of cluster.members and cluster.join: the members follow its replicas. Set all three
# keys or none. node.id is the name of the pod.
kubernetes:
  # The headless service. Pod X is reached at X.SERVICE, on the port of listen.peer.
  service: ""
  # URL of the API server, such as https://kubernetes.default.svc.
  api: ""
  # Directory with the files token, namespace and ca.crt, such as /var/run/secrets/kubernetes.io/serviceaccount.
  account: ""

auth:
  # Identities that may do everything, as scheme:id, for example [digest:super:xQJmxLMiHGwaqBvst5y6rkB6HQs=]. The hash is
  # that of user and password: printf %s super:admin | openssl dgst -sha1 -binary | base64. Also x509:SUBJECT, sasl:USER.
  super: []
  # Identities that see the names of all spaces and their rules at listen.admin, as superusers do, for example
  # [x509:CN=prometheus]. Also sasl:USER, and world:anyone for every client of that port.
  monitors: []
  # File with USER:PASSWORD of the first administrator, or with the hash that 'grove init' writes. The servers add that
  # account once, unless the cluster has ever had one. Without this key, 'grove user recover' makes an administrator.
  first_admin: ""
  # Before the server opens a session, it makes / private, and /grove and /zookeeper read-only, unless the ACL of / was ever
  # set. Only superusers can then use the nodes that inherit the ACL of /. The same on every member.
  close_root: false
  # Require a login at every client port: ZooKeeper, HTTP, etcd, the embedded NATS server and frontends. An empty
  # zookeeper.require then means [sasl, x509], and the default of nats.data is open. With tls.admin: on, listen.admin needs a
  # login too, except for /healthz, /readyz and /metrics. The same on every member.
  require_login: false
  # Hash function of the passwords in ACLs of the scheme digest and in super, by its name in Java (ZooKeeper's digestAlg):
  # MD5, SHA-1, SHA-224, SHA-256, SHA-384, SHA-512, SHA-512/224, SHA-512/256, SHA3-224, SHA3-256, SHA3-384 or SHA3-512.
  # The same on every member, or users lose access to their data at some of them; and as the clients compute it.
  digest: SHA-1

session:
  # Shortest and longest session timeout. A client that asks for less or more gets these. min_timeout is the same on every member.
  min_timeout: 4s
  max_timeout: 40s
  # Unanswered requests of one session. At this number the server reads no more from the connection until it has answered
  # some. At most 16384.
  max_unanswered: 1024
  # Sessions of one user in the whole cluster. Beyond that its logins fail. At a member that is short of memory, a user can
  # also connect only one for each 32 KiB of memory.clients. Superusers have no limit. 0: neither limit.
  max_per_user: 100000
  # Writes per second of one session. Further writes wait; renewals of leases and deletes do not. 0: no limit.
  max_write_rate: 0
  # Small writes per second that clients may pipeline at this server while other clients wait for single writes. A higher rate
  # makes bulk loads faster, and single writes slower. Spaces that compete divide this rate by their weights.
  # Empty: as many as the cluster makes without a long delay. 0: no limit.
  shared_write_rate: ""
  # Watches of one session. The server closes a session that asks for more, or whose watched paths take more than 64 MiB.
  max_watches: 1048576

zookeeper:
  # Four-letter words that the server answers, or "*" for all. Empty: those that change nothing and print no long lists.
  # With require, the default also leaves out cons and stat.
  four_letter_words: []
  # Client connections of the server, and from one address. 0: no limit.
  max_connections: 0
  max_per_address: 60
  # Longest request in bytes (jute.maxbuffer), from 1KiB to 64MiB. The server answers a request of up to twice this size with
  # BADARGUMENTS, and closes the connection on a longer one. With cut_oversized it closes on both, as ZooKeeper does.
  # With etcd.listen, the default becomes 2MiB, or more with etcd.max_request_bytes.
  max_frame: 1048575
  cut_oversized: false
  # Time that a client has for its handshake, and to read what the server sends. Then the server closes the connection.
  handshake_timeout: 10s
  write_timeout: 10s
  # Schemes of which a client must prove one before any request: digest, sasl, x509. Empty: none.
  require: []
  # Hard quotas have no key here, because all members must treat them alike. They are enforced unless the data of the node
  # /grove/settings/quota is "soft"; then the server only counts the writes that exceed them.

http:
  # Names by which clients of listen.http call this server, beside localhost, its addresses and its host name. The server
  # refuses requests for other names, because the page of a foreign site could have sent them.
  hosts: []

sasl:
  # Users that can log in by SASL DIGEST-MD5, as name:password. users_file names a file with more of them, one a line, which
  # the server reads when it starts and at SIGHUP.
  users: []
  users_file: ""
  # File with name:password, with which this server logs in at the quorum ports of a ZooKeeper ensemble that moves to Grove.
  ensemble_file: ""
  # After a failed login the client continues without an identity. Otherwise the server closes the connection.
  allow_failed: false

oidc:
  # OpenID Connect providers whose tokens log in, such as Dex, Keycloak or Kubernetes. The same on every member. Example:
  #   - name: corp                           # its users are called corp:USER
  #     issuer: https://login.example.com      # http:// only on loopback; fetches follow HTTPS_PROXY and NO_PROXY
  #     audience: grove                      # the client id
  #     user_claim: email                    # sub if left out; email needs email_verified
  #     roles: {groups=ops: admin, groups=shop: [shop.owner]}   # CLAIM=VALUE; a user has no other roles
  #     require: [hd=example.com]            # CLAIM=VALUE; a token needs one of the values of each claim
  #     admit_all: false                     # with roles: also admit users that no entry there and no ACL names
  #     console_scopes: [openid, email, groups]                 # if set, the console offers this provider
  #     ca_file: ""                          # CAs of its certificate; empty: those of the system
  #     token_file: ""                       # bearer token for fetching its keys, as Kubernetes wants one
  #     keys_file: ""                        # its public keys (JWKS or PEM); the server then fetches nothing
  providers: []

kerberos:
  # Keytab with the keys of this server. With it, clients can log in by Kerberos (SASL GSSAPI). The server reads it again for
  # every login. Empty: none can.
  keytab: ""
  # Principal of this server in the keytab, such as zookeeper/host.example.com@EXAMPLE.COM. Empty: all that the keytab has.
  principal: ""
  # The client hbase/host@REALM is the identity sasl:hbase/host@REALM. With both keys it is sasl:hbase.
  remove_host: false
  remove_realm: false
  # Rules that make the short name, which is the first part of the identity, as ZooKeeper's security.auth_to_local.
  auth_to_local: DEFAULT

tls:
  # PEM files with the certificate chain and the key of listen.zookeeper_tls. The server reads them again when they change.
  certificate: ""
  key: ""
  # Client certificates: none, want (checked when the client sends one) or need. client_ca is a PEM file with the
  # CAs that sign them. The subject of the certificate becomes an identity of the scheme x509.
  client_auth: none
  client_ca: ""
  # TLS at listen.admin, with the certificate above: off, on, need or login. With need its clients need a certificate of
  # client_ca. With login they need that, or a password or a token.
  admin: "off"
  # PEM files with this server's certificate chain and key for connections between members, and the CAs that sign the
  # certificates of all members. Set all three or none. Without them these connections are not encrypted, and any program that
  # reaches listen.peer can act as a member.
  peer_certificate: ""
  peer_key: ""
  peer_ca: ""
  # Accept certificates of members, and of a ZooKeeper ensemble that moves to Grove, that have the host in the common name and
  # no subject alternative name. ZooKeeper's guide makes such certificates.
  peer_common_name: false

sweep:
  # How often the leader looks for empty containers and for unused modules of validators.
  interval: 1m

snapshot:
  # The server writes a snapshot and shortens the log after this many log entries. One entry can hold many writes.
  entries: 8192
  # How often the server compares the length of the log with entries. At least 1s.
  interval: 30s

feed:
  # How much the change log keeps in memory, and for how long, for its readers (NATS, frontends, HTTP watches).
  # The same on every member. At most a sixteenth of the memory limit is used.
  max_bytes: 64MiB
  max_age: 1h
  # How much it keeps on disk, or off. A reader that is further behind gets an error that tells it what is missing.
  # Empty: the largest of 1GiB, nats.max_bytes and max_bytes; off if max_bytes or max_age is below its default.
  disk_bytes: ""
  # How long it keeps a change on disk. 0s: no limit.
  disk_age: 0s
  # Also keep who wrote each change and the previous data, for frontends that ask for them. nats.details implies it.
  details: false

# Frontends: programs that the server starts and that serve other protocols. 'grove frontend reload' applies changes. Example:
#   - name: lines                          # letters, digits, dots, dashes, underscores
#     command: ./frontend-lines            # gets PATH, TMPDIR and the variables of env
#     args: []
#     env: {MODE: fast, TOKEN: null}       # null passes on the server's own variable
#     config: {}                           # settings of the program
#     grant: ["read:/app/**", "write:/app/**"]   # what it may do; also feed, feed:/app/**, as:scheme:id, reconfig
#     listen: 127.0.0.1:7000               # the server holds this port open across restarts of the program
#     tls: false                           # true: that port uses tls.certificate
#     sha256: ""                           # checksum of the program; the server does not start a file with another one
#     trusted: false                       # true: no sandbox, so the program can read the server's data and keys
# Their sockets lie in TMPDIR. If that is unset or has over 45 bytes (macOS: 41), they lie in /var/tmp (Linux), /tmp or data.dir.
frontends: []

nats:
  # Publish every committed change to NATS.
  enabled: true
  # NATS servers to publish to, comma-separated. Empty: an embedded server with JetStream, which keeps its data in data.dir.
  url: ""
  # Address of the embedded server.
  listen: 127.0.0.1:4222
  # HOST:PORT that clients learn for this member, such as that of a load balancer. Empty: made of listen.
  advertise: ""
  # The embedded server pings a silent client at this interval, at least 10s, and disconnects it after ping_max unanswered
  # pings. Keep the interval below half the idle timeout of a load balancer.
  ping_interval: 2m
  ping_max: 2
  # JetStream domain under which the embedded server also answers, for clients that name one. The same on every member.
  domain: ""
  # Directory of the embedded server, for one process at a time. Empty: nats in data.dir.
  store_dir: ""
  # The embedded servers of all members form one NATS cluster with one stream, so that a durable consumer continues at another
  # member when its server fails. auto: unless too few members have such a server. true: on every member, always. false: never.
  replicated: auto
  # The shared stream stores nothing until a client uses it, and is then filled from the change log.
  rest: true
  # Close new TLS connections beyond a rate that fits the CPUs, so that a crowd cannot starve the member. Clients must then
  # repeat even their first connect, as nats.go does with RetryOnFailedConnect.
  limit_handshakes: false
  # First part of every subject: <subject>.<created|changed|deleted|acl>.<path, with dots for slashes>
  subject: grove
  # JetStream stream that keeps the messages. With jetstream: false only subscribers that are connected get them.
  stream: GROVE
  jetstream: true
  # Size of that stream, after which the oldest messages are deleted; on a small disk the embedded server has a smaller one. With
  # nats.url: the number of NATS servers that keep a copy. Both are for a stream that the publisher creates.
  max_bytes: 1GiB
  replicas: 1
  # With true, every account and every SSO user gets its own stream instead of the shared stream. The value spaces is like
  # true, but the new stream of a user with a role in a space omits the public nodes. The values confirmed and auto mean true.
  # With false, accounts can delete each other's consumers. Give all members the same value.
  account_streams: confirmed
  # Size of each stream that an account has for itself, at most max_bytes; see `grove stream --help`.
  account_max_bytes: 64MiB
  # Name of this cluster in message ids and CloudEvents.
  cluster: ""
  # Body of a message: raw (the data), json (data and details), cloudevents (the same as a CloudEvent 1.0), or
  # cloudevents-binary (the data, with the attributes of a CloudEvent as headers).
  body: raw
  # Data that NATS clients can read: public, that of nodes that everybody may read; open, the same even if clients must log
  # in; or all outside spaces. Of the other nodes they learn only what happened to them.
  data: public
  # Add the writer to the message of each change, and the previous data for a changed or deleted node. The same on every member.
  details: false
  # Publish only changes of these paths, as patterns such as /app/**, and of these kinds: created, changed, deleted, acl.
  # Empty: all.
  paths: []
  kinds: []
  # Publish all nodes after a gap, because changes are missing there. Also answer requests for a snapshot.
  snapshot: true
  # Slow down the published writes when NATS cannot keep up, so that the stream has no gap. NATS that is down or stalls never
  # slows writes. auto: for the embedded server, and not for nats.url. Or true, or false.
  backpressure: auto
  # With nats.url: one server publishes, and the others wait.
  elect: true
  # Bucket in the key-value store of NATS that mirrors the node kv_path and everything below it, except names that no key can
  # hold. Empty: none.
  kv: ""
  kv_path: /
  # Prefix of the subjects on which the publisher answers requests: its status on <service>.status. Empty: none. With
  # requests: true it also reads and writes nodes; it writes only paths that match a pattern in writes, such as /app/**.
  service: grove-service
  requests: false
  writes: []
  # For nats.url: file with a secret of at least 16 bytes, the same on every member. The publisher signs its messages with it
  # and recognizes forged ones. Without it, it recognizes only messages that others publish there by mistake.
  secret: ""
  # For nats.url: file with a token of Grove. The publisher then carries what that token may read, also in spaces.
  token: ""
  # Users of the embedded server, each as name:password, and a file with more of them and their permissions, in the format of
  # nats-server: authorization {users: [...]}. Without both, and without auth.require_login, clients need no login.
  users: []
  users_file: ""
  # For nats.url: file with a user's JWT and seed.
  credentials: ""
  # PEM files. For the embedded server: its certificate and key, which turn TLS on, and the CAs that sign the certificates
  # of clients, which then need one. For nats.url: the CAs that sign the certificates of the NATS servers, and the
  # publisher's certificate and key.
  tls_ca: ""
  tls_cert: ""
  tls_key: ""

etcd:
  # Address for etcd's clients, usually with port 2379. Empty: none. Without logins, whoever may connect can read and
  # write all keys.
  listen: ""
  # URL of that port in etcd's list of members, such as https://grove1:2379. Empty: made of listen.
  advertise: ""
  # Node below which the keys lie. The same on every member.
  root: /etcd
  # TLS with tls.certificate: off; on; need: clients must have a certificate of tls.client_ca; or want: they must have one,
  # or log in to an account.
  tls: "off"
  # PEM files for this port in place of tls.certificate, tls.key and tls.client_ca, for clients that have moved from an etcd.
  certificate: ""
  key: ""
  client_ca: ""
  # With want or need: the common names of the certificates that get in without a login, and a file with more of them, one in
  # each line. Without both, every certificate of tls.client_ca does.
  clients: []
  clients_file: ""
  # Only superusers and allowed certificates may read a new root: true, false, or auto: if tls is want or need.
  # In a space, roles decide at every port.
  private: auto
  # Disk space for earlier revisions of the keys. Beyond it, the oldest count as compacted.
  # Their index may take as much again.
  max_history: 2GiB
  # Size of the largest write, at most 10MiB; compares of a transaction, or operations of a branch.
  max_request_bytes: 1536KiB
  max_txn_ops: 128
  # Time between two progress messages for an idle watcher that asks for them.
  progress: 5s

log:
  # Least important messages that the server logs: debug, info, warn or error.
  level: info
  # Format of the messages: text or json.
  format: text
  # File with a line of JSON for every write of a client of this server. Empty: there is none.
  audit: ""
  # A client's request that takes longer is logged, with where the time went. 0s: none is.
  slow: 500ms
