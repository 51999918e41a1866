package etcdcfg

import "strings"

// reasons explains the flags that have not become a setting. A row is for all flags that begin with one of its prefixes, and
// the first row that fits counts.
var reasons = []struct{ prefixes, why string }{
	{"wal-dir", "the log is in data.dir"},
	{"snapshot-c", "snapshot.entries decides when a snapshot is written, and an entry can have many writes"},
	{"max-snapshots max-wals", "Grove deletes old snapshots and logs by itself"},
	{"heartbeat-interval initial-election- raft- pre-vote", "cluster.election_timeout is the only setting for elections and heartbeats"},
	{"initial-advertise-peer-urls", "the others reach this member at its address in cluster.members"},
	{"initial-cluster-state initial-cluster-token force-new-cluster", "Grove begins a cluster of its own, and never joins etcd's"},
	{"discovery", "Grove finds its members only in cluster.members"},
	{"strict-reconfig-check max-learners", "'grove member' changes the members, by its own rules"},
	{"listen-client-http-urls enable-grpc-gateway", "etcd.listen always serves both gRPC and HTTP"},
	{"quota-backend-bytes", "Grove keeps the keys in memory, within memory.limit, and earlier revisions within etcd.max_history"},
	{"auto-compaction-", "Grove keeps earlier revisions until a client compacts them, or until they fill etcd.max_history"},
	{"backend- bootstrap-defrag- compaction- memory-mlock", "Grove has no bbolt database"},
	{"initial-corrupt-check compact-hash-check", "cluster.compare and data.scrub decide when Grove checks its data"},
	{"unsafe-no-fsync", "every write is on disk before it is acknowledged"},
	{"max-concurrent-streams", "memory.clients limits the calls of a connection"},
	{"enable-v2 v2-deprecation proxy", "Grove serves only the v3 API, and is no proxy"},
	{"client-crl-file peer-crl-file", "Grove accepts revoked certificates"},
	{"client-cert-allowed-hostname", "Grove does not check the host names in clients' certificates; etcd.clients can list their common names"},
	{"peer-cert-allowed-", "every certificate of tls.peer_ca can act as a member, so let that authority sign no others"},
	{"client-cert-file client-key-file", "Grove does not connect to its own port for clients"},
	{"peer-client-cert-file peer-client-key-file", "a member also connects with tls.peer_certificate, which must allow client authentication"},
	{"peer-client-cert-auth", "with tls.peer_ca, members always need a certificate"},
	{"peer-auto-tls", "Grove uses peer-cert-file"},
	{"peer-skip-client-san-", "a member checks the host name only of the member to which it connects"},
	{"client-cert-allowed-cn", "etcd.listen asks for no certificates"},
	{"cert-file key-file trusted-ca-file client-cert-auth auto-tls", "the URL that became etcd.listen begins with http, so it has no TLS"},
	{"self-signed-cert-validity", "the server makes no certificates"},
	{"cipher-suites", "Go chooses the cipher suites"},
	{"tls-m", "clients can use TLS 1.2 and 1.3, and members use 1.3"},
	{"cors", "etcd.listen does not allow pages of other origins"},
	{"host-whitelist", "etcd.listen accepts every host name"},
	{"auth-token", "Grove issues tokens of its own, which last for a year or until the password changes"},
	{"bcrypt-cost", "Grove chooses how it hashes passwords"},
	{"root-password", "'grove etcd copy' copies etcd's users"},
	{"metrics", "etcd.listen and listen.admin always have all metrics at /metrics"},
	{"logger log- enable-log-rotation debug", "Grove logs to standard error; see log.level and log.format"},
	{"warning-apply-duration", "log.slow decides which requests Grove logs"},
	{"enable-pprof", "listen.admin always has Go's profiles at /debug/pprof/, for administrators"},
	{"enable-distributed-tracing distributed-tracing-", "Grove sends no traces"},
}

// reason says why a flag is left out.
func reason(flag string) string {
	for _, r := range reasons {
		for prefix := range strings.FieldsSeq(r.prefixes) {
			if strings.HasPrefix(flag, prefix) {
				return r.why
			}
		}
	}
	return "Grove has no such setting"
}
