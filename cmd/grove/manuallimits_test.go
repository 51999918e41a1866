package main

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/spf13/pflag"

	"github.com/grove-coordination/grove/cmd/internal/config"
)

// TestLimitsHaveTheDefaults: where the table of limits names a key, it has the key's default, too.
func TestLimitsHaveTheDefaults(t *testing.T) {
	found := 0
	for _, row := range limitRows(t) {
		config.Flags().VisitAll(func(key *pflag.Flag) {
			if key.DefValue == "true" || key.DefValue == "false" || !strings.Contains(row[2], "`"+key.Name+"`") {
				return
			}
			found++
			if want := readable(key.DefValue); !strings.Contains(row[2], want) {
				t.Errorf("limits.md: the default of %s is %s, and the page says%s", key.Name, want, row[2])
			}
		})
	}
	if found < 15 {
		t.Errorf("only %d keys in limits.md", found)
	}
}

// readable is a default as the manual writes it: "65,536", "8 MiB", "1 min".
func readable(value string) string {
	if value == "0" {
		return "no limit"
	}
	digits := strings.TrimRight(value, "KMGiBhms")
	unit := value[len(digits):]
	if unit == "m" {
		unit = "min"
	}
	for at := len(digits) - 3; at > 0; at -= 3 {
		digits = digits[:at] + "," + digits[at:]
	}
	return strings.TrimSpace(digits + " " + unit)
}

// fixedLimits are limits without a key: how the row of the page begins, what it says, and where the source says it.
var fixedLimits = []struct{ text, number, file, source string }{
	{"first request of a connection", "8 KiB", "adapters/zookeeper/source.go", "maxGreeting = 8 << 10"},
	{"length of a request", "8 MiB", "adapters/zookeeper/config.go", "MaxFrameLimit = 8 << 20"},
	{"unanswered requests of a session", "16,384", "core/session/served.go", "MaxWindow = maxOutbox / 4"},
	{"unanswered requests and replies", "8 MiB", "core/session/served.go", "maxBytes = 8 << 20"},
	{"events and replies that wait", "65,536", "core/session/served.go", "maxOutbox = 1 << 16"},
	{"paths of these watches", "64 MiB", "core/watches.go", "maxWatchWeight = 64 << 20"},
	{"events that a persistent watch missed", "16,384", "core/internal/resume/replay.go", "MaxEvents = 1 << 14"},
	{"identities of a connection", "64", "core/session/login.go", "maxIdentities = 64"},
	{"identities of a connection", "4 KiB", "sdk/gate.go", "MaxIdentity = 4 << 10"},
	{"memory for all clients", "2 GiB", "core/gate.go", "unlimitedClientMemory = 2 << 30"},
	{"memory for all clients", "64 KiB", "sdk/budget/budget.go", "small = 64 << 10"},
	{"time for which a client then keeps", "1 s", "sdk/budget/budget.go", "stallTime = time.Second"},
	{"`setWatches` that is longer", "16 MiB", "adapters/zookeeper/longframes.go", "maxWatchesFrame = 16 << 20"},
	{"`setWatches` that is longer", "262,144", "adapters/zookeeper/longframes.go", "maxWatchesPaths = 1 << 18"},
	{"accounts of a cluster", "100,000", "sdk/access/records.go", "MaxAccounts = 100_000"},
	{"roles of a cluster", "10,000", "sdk/access/records.go", "MaxRoles = 10_000"},
	{"roles of a cluster", "100", "sdk/access/records.go", "MaxSpaceRoles = 100 "},
	{"tokens of a cluster", "200,000", "sdk/access/records.go", "MaxTokens = 200_000"},
	{"tokens of a cluster", "1,000", "sdk/access/records.go", "MaxAccountTokens = 1000 "},
	{"spaces of a cluster", "1,000", "sdk/access/records.go", "MaxSpaces = 1000"},
	{"name of an account", "256 bytes", "sdk/access/records.go", "MaxName = 256 "},
	{"name of a role", "64", "sdk/access/records.go", "MaxRoleName = 64 "},
	{"roles of an account", "256", "sdk/access/records.go", "MaxAccountRoles = 256 "},
	{"linked identities", "64", "sdk/access/records.go", "MaxAccountLinks = 64 "},
	{"grants of a role", "256", "sdk/access/records.go", "MaxGrants = 256 "},
	{"grants of a role", "16 KiB", "sdk/access/records.go", "MaxGrantBytes = 16 << 10"},
	{"grants of a role", "1,000", "sdk/access/records.go", "MaxSpaceGrants = 1000 "},
	{"changes by a user", "100 at once", "core/changepace.go", "changeBurst = 100 "},
	{"changes by a user", "10 a second", "core/changepace.go", "changeRate = 10 "},
	{"life of a token", "3,650 days", "sdk/access/records.go", "MaxTTL = 3650 * 24 * 3600 * 1000"},
	{"life of a token", "30 days", "sdk/access/records.go", "DefaultTTL = 30 * 24 * 3600 * 1000"},
	{"path of a space", "1,024 bytes", "sdk/access/records.go", "MaxSpacePath = 1024 "},
	{"weight of a space", "1,000", "sdk/access/records.go", "MaxWeight = 1000"},
	{"password of an account", "1,024 bytes", "sdk/access/secret.go", "MaxPassword = 1024"},
	{"refusals in flight", "64", "core/session/refusals.go", "keptRefusals = 64"},
	{"failures of a user", "10,", "cmd/internal/logins/throttle.go", "Burst = 10 "},
	{"failures of a user", "500 ms", "cmd/internal/logins/throttle.go", "Interval = 500 * time.Millisecond"},
	{"failures by SASL", "100,", "cmd/internal/logins/throttle.go", "ResumedBurst = 100 "},
	{"wrong passwords of that pair", "8", "cmd/internal/logins/throttle.go", "MaxPasswords = 8 "},
	{"time for which such a login", "1 s", "cmd/internal/logins/throttle.go", "MaxWait = time.Second"},
	{"addresses with failures", "4,096", "cmd/internal/logins/throttle.go", "MaxAddresses = 4096"},
	{"users with failures", "16", "cmd/internal/logins/throttle.go", "MaxUsers = 16"},
	{"reply to a `multiRead`", "64 MiB", "core/tree/read.go", "maxMultiRead = 64 << 20"},
	{"entries of an ACL", "1,024", "core/tree/acl.go", "maxACL = 1024"},
	{"time to live", "35 years", "core/tree/lease.go", "maxTTL = 1<<40 - 1"},
	{"snapshots for readers", "8 at a time", "core/subtree.go", "maxSnapshots = 8"},
	{"snapshots for readers", "4 for identities", "core/subtree.go", "maxSnapshotsAs = 4"},
	{"snapshots for readers", "2 min", "core/subtree.go", "snapshotTime = 2 * time.Minute"},
	{"[backups](backup.md) that are read", "2 at a time", "core/internal/backup/service.go", "maxOpen = 2 "},
	{"time in which a reader of a backup asks for nothing", "30 s", "core/internal/backup/service.go", "idleTimeout = 30 * time.Second"},
	{"[history](history.md) of a node", "1,000", "core/history/policy.go", "maxKeep = 1000"},
	{"changes in the history", "100,000", "core/history/policy.go", "defaultEntries = 100_000"},
	{"changes in the history", "1,000,000", "core/history/policy.go", "maxEntries = 1_000_000"},
	{"bytes of the history", "64 MiB", "core/history/policy.go", "defaultBytes = 64 << 20"},
	{"bytes of the history", "1 GiB", "core/history/policy.go", "maxBytes = 1 << 30"},
	{"rules", "64", "core/admit/check.go", "maxRules = 64"},
	{"one space's rules", "16,", "core/internal/accounts/settings.go", "MaxSpaceRules = 16"},
	{"one space's rules", "64 MiB", "core/admit/spaces.go", "maxSpaceMemory = 64 << 20"},
	{"one space's modules", "32 MiB", "core/internal/accounts/settings.go", "maxSpaceModuleBytes = 32 << 20"},
	{"policies in one space", "8,", "core/internal/accounts/settings.go", "maxSpacePolicies = 8"},
	{"patterns of a rule", "32", "core/admit/rule.go", "maxPatterns = 32"},
	{"module", "8 MiB", "core/admit/module.go", "maxModule = 8 << 20"},
	{"fuel of a call", "10,000,000", "wasm/config.go", "c.Fuel = cmp.Or(c.Fuel, 10_000_000)"},
	{"fuel of a call", "10,000,000,000", "wasm/config.go", "c.MaxFuel = cmp.Or(c.MaxFuel, 10_000_000_000)"},
	{"fuel of a call", "5,000", "wasm/config.go", "cmp.Or(c.FuelPerByte, 5000)"},
	{"fuel of a schema", "20,000,000", "sdk/validators/schema/schema.go", "DefaultFuel = 20_000_000"},
	{"fuel of an expression", "10,000,000", "core/internal/native/expression/expression.go", "defaultFuel = 10_000_000"},
	{"fuel of an expression", "100,000,000", "core/internal/native/native.go", "maxFuel = 100_000_000"},
	{"expression", "16,384", "core/internal/native/expression/dialect.go", "maxText = 16 << 10"},
	{"steps of a schema", "10,000", "sdk/validators/schema/width.go", "maxWidth = 10_000"},
	{"document", "100 levels", "sdk/validators/schema/json.go", "MaxDepth = 100"},
	{"refusals that a connection", "64", "core/session/refusals.go", "keptRefusals = 64"},
	{"time to compile", "10 min", "core/session/rejudge.go", "asideTime = 10*time.Minute +"},
	{"memory of an instance", "128 MiB", "wasm/config.go", "c.Memory = cmp.Or(c.Memory, min(128*mib, c.MaxMemory))"},
	{"memory of an instance", "256 MiB", "wasm/config.go", "c.MaxMemory = cmp.Or(c.MaxMemory, 256*mib)"},
	{"time to compile", "10 min", "core/admit/door.go", "checkWait = 10 * time.Minute"},
	{"time that a write waits for a module", "1 min", "core/admit/door.go", "denyWait = time.Minute"},
	{"time that a write waits for a module", "5 s", "core/admit/door.go", "allowWait = 5 * time.Second"},
	{"failures of a module in a row", "16", "core/admit/breaker.go", "maxFaults = 16"},
	{"failures of a module in a row", "2 s", "core/admit/breaker.go", "turnWait = 2 * time.Second"},
	{"repeated judgement", "100", "core/session/rejudge.go", "maxStale = 100"},
	{"refused writes that a server remembers", "256", "core/admit/denials.go", "keepDenials = 256"},
	{"body of a request in JSON", "64 KiB", "adapters/http/handler.go", "2*cfg.MaxData + 64<<10"},
	{"items in the lists of a body", "100,000", "adapters/http/decode.go", "mostItems = 100_000"},
	{"message of an error", "8 KiB", "adapters/http/reply.go", "mostMessage = 8 << 10"},
	{"names in a page", "10,000", "adapters/http/children.go", "mostPage = 10_000"},
	{"nodes that one request of a search", "5,000", "adapters/http/search.go", "searchNodes = 5000"},
	{"nodes that one request of a search", "16 MiB", "adapters/http/search.go", "searchBytes = 16 << 20"},
	{"subtree of an export", "4 MiB", "adapters/http/subtrees.go", "MaxFile = 4 << 20"},
	{"subtree of an export", "10,000", "cmd/internal/server/httptasks/session.go", "maxNodes = 10_000"},
	{"nodes that the trial of a rule", "64 MiB", "cmd/internal/server/httptasks/session.go", "maxRead = 64 << 20"},
	{"time of an export", "30 s", "adapters/http/config.go", "readingTaskTimeout = 30 * time.Second"},
	{"old and new data that a dry run", "1 MiB", "cmd/internal/server/httptasks/steps.go", "maxCompared = 1 << 20"},
	{"list of locks", "500 locks of 50", "adapters/http/locklist.go", "mostLocks = 500 mostContenders = 50 mostLeases = 5000"},
	{"sessions, users, roles", "1,000", "adapters/http/sessions.go", "mostSessions = 1000"},
	{"ephemeral nodes shown", "100", "adapters/http/sessions.go", "mostEphemerals = 100"},
	{"requests at a time", "256", "adapters/http/config.go", "maxRequests = 256"},
	{"requests for changes", "512", "adapters/http/config.go", "maxWatches = 512"},
	{"requests for snapshots", "3", "adapters/http/config.go", "maxSnapshots = 3"},
	{"time in which a client must read on", "2 s", "adapters/http/config.go", "stallTime = 2 * time.Second"},
	{"logins from one address", "60", "adapters/http/config.go", "maxPerAddress = 60"},
	{"logins from one address", "1,024", "adapters/http/config.go", "maxCallers = 1024"},
	{"requests for locks", "2,048", "adapters/http/config.go", "maxWaits = 2048"},
	{"time for a request to arrive", "30 s", "adapters/http/config.go", "readTimeout = 30 * time.Second"},
	{"time until a write is answered", "1 min", "adapters/http/config.go", "answerTimeout = time.Minute"},
	{"time in which a client must read an event", "30 s", "adapters/http/config.go", "writeTimeout = 30 * time.Second"},
	{"record of a log", "1 GiB", "adapters/zookeeper/zkdata/readlog.go", "maxRecord = 1 << 30"},
	{"block of a snapshot", "16 MiB", "adapters/zookeeper/zkdata/snappy.go", "maxBlock = 1 << 24"},
	{"sessions, change logs and snapshots", "16,384", "sdk/plugin/limits.go", "maxOpen = 1 << 14"},
	{"operations of a process", "128 MiB", "sdk/plugin/limits.go", "maxHeld = 128 << 20"},
	{"time to start", "15 s", "sdk/plugin/limits.go", "startTimeout = 15 * time.Second"},
	{"time to start", "10 s", "sdk/plugin/limits.go", "drainTimeout = 10 * time.Second"},
	{"failed health checks", "3", "sdk/plugin/limits.go", "healthMisses = 3"},
	{"pause before the next start", "30 s", "plugins/backoff.go", "lastPause = 30 * time.Second"},
	{"message of the embedded server", "8 MiB", "adapters/nats/internal/embedded/server.go", "MaxPayload = 8 << 20"},
	{"TLS handshake with the embedded server", "10 s", "adapters/nats/internal/embedded/server.go", "loginTimeout = 10 * time.Second"},
	{"subject", "2,000 bytes", "adapters/nats/internal/message/subject.go", "MaxSubject = 2000"},
	{"request of [etcd's clients]", "512 KiB", "adapters/etcd/server.go", "messageOverhead = 512 << 10"},
	{"below level 4: keys that a transaction deletes", "65,536", "adapters/etcd/internal/kv/plan.go", "> sdk.MaxTransactionNodes"},
	{"below level 4: attempts of a write", "100", "adapters/etcd/internal/kv/plannedwrite.go", "maxAttempts = 100 "},
	{"time that a request waits for the cluster", "7 s", "adapters/etcd/internal/store/store.go", "Timeout = 7 * time.Second"},
	{"time to live of etcd's leases", "2 s", "adapters/etcd/internal/lease/service.go", "MinTTL = 2 "},
	{"writes of a connection in flight", "256", "adapters/etcd/internal/client/client.go", "maxWrites = 256"},
	{"connections with a session of their own", "32", "adapters/etcd/internal/store/store.go", "clientSessions = 32"},
	{"waiting [requests]", "16 MiB", "adapters/nats/internal/service/service.go", "= 16 << 20"},
	{"passwords and tokens of [accounts]", "1,024", "adapters/nats/internal/views/views.go", "maxViews = 1024"},
	{"passwords and tokens of [accounts]", "64 of one", "adapters/nats/internal/views/views.go", "maxOfAccount = 64"},
	{"requests of one such login", "10 MiB", "adapters/nats/internal/service/service.go", "maxWaitingOfLogin = 10 << 20"},
	{"requests to follow", "32 of one", "adapters/nats/internal/views/follow.go", "maxFollowing = 32"},
	{"messages that the clients of the embedded server have not read", "32 to 256 MiB", "adapters/nats/internal/embedded/unread.go", "maxUnread = 256 << 20"},
	{"counted subtrees", "64", "sdk/revision.go", "MaxCountedSubtrees = 64"},
	{"bandwidth between", "at least 64 KiB/s", "core/replica/peer/workaround_timeout.go", "slowestLine = 64 << 10"},
	{"time without a leader", "2 s", "core/leadership.go", "readOnlyWait = 2 * time.Second"},
	{"events of a lasting watch", "65,536", "sdk/client/queue.go", "maxUnread = 1 << 16"},
	{"delay in deleting expired", "0.25 s", "core/chores.go", "soonSweep = 250 * time.Millisecond"},
	{"leases below", "200,000", "sdk/extension.go", "MaxLeases = 200_000"},
	{"leases, which", "10,000,000", "sdk/extension.go", "MaxLeasesAtLevel4 = 10_000_000"},
	{"time to live of a lease", "9,000,000,000 s", "sdk/extension.go", "MaxLeaseTTLAtLevel4 = 9_000_000_000_000"},
	{"time of a lease after", "5 min", "core/internal/leasetime/timer.go", "noteAfter = 5 * 60_000"},
	{"leases", "4 KiB", "core/tree/holder.go", "maxLeaseACLBytes = 4 << 10"},
	{"`--total`", "64 bytes", "core/tree/limits.go", "nodeCost = 64"},
	{"names and ACLs under", "2 KiB", "core/tree/limits.go", "ordinaryMeta = 2 << 10"},
	{"names and ACLs under", "16 KiB", "core/tree/limits.go", "spareMeta = 16 << 10"},
	{"leases below", "65,536", "sdk/extension.go", "MaxLeaseNodes = 65_536"},
	{"nodes that a transaction", "65,536", "sdk/extension.go", "MaxTransactionNodes = 65_536"},
	{"time for a joining member", "30 s", "core/config.go", "setDefault(&c.JoinTime, 30*time.Second)"},
	{"compiled validators", "512 files", "wasm/cache.go", "maxCacheFiles = 512"},
	{"compiled validators", "512 MiB", "wasm/cache.go", "maxCacheBytes = 512 * mib"},
	{"time to answer the survey", "400 ms", "core/survey.go", "surveyTime = 400 * time.Millisecond"},
	{"module", "256 chunks", "core/admit/module.go", "maxChunks = 256"},
	{"fuel to start", "1,000,000,000", "wasm/config.go", "startFuel = 1_000_000_000"},
	{"reads for one write", "10,000", "core/admit/view.go", "maxReads = 10_000"},
	{"reads for one write", "1 MiB", "core/admit/view.go", "maxPaths = 1 << 20"},
	{"reason of a refusal", "512 bytes", "wasm/config.go", "maxReason = 512"},
	{"reason of a refusal", "20 lines", "wasm/output.go", "linesPerSecond = 20"},
	{"bytes of the history", "256 per change", "core/history/ledger.go", "entryCost = 256"},
	{"packet", "4 MiB", "sdk/plugin/limits.go", "maxPacket = 4 << 20"},
	{"packet", "64 MiB", "sdk/plugin/limits.go", "maxFrame = 64 << 20"},
	{"flow-control window to the server", "256 KiB", "sdk/plugin/limits.go", "submitWindow = 256 << 10"},
	{"flow-control window to the frontend", "4 MiB", "sdk/plugin/limits.go", "maxWindow = 4 << 20"},
}

// TestLimitsAreThoseOfTheSource: limits without a key are constants. A constant that has changed is wrong here and in
// limits.md.
func TestLimitsAreThoseOfTheSource(t *testing.T) {
	rows := limitRows(t)
	for _, limit := range fixedLimits {
		text, err := os.ReadFile(filepath.Join("..", "..", limit.file))
		if err != nil {
			t.Fatal(err)
		}
		if !strings.Contains(strings.Join(strings.Fields(string(text)), " "), limit.source) {
			t.Errorf("%s has no %q any more: correct it here, and %q in limits.md", limit.file, limit.source, limit.text)
		}
		said := false
		for _, row := range rows {
			said = said || strings.HasPrefix(row[1], " "+limit.text) && strings.Contains(strings.Join(row, "|"), " "+limit.number)
		}
		if !said {
			t.Errorf("limits.md has no row %q with %s", limit.text, limit.number)
		}
	}
}

// limitRows are the rows of all tables of the page, cut into cells; the first and the last are empty.
func limitRows(t *testing.T) (rows [][]string) {
	t.Helper()
	p, _ := readPage("limits")
	for line := range strings.Lines(p.Text) {
		if strings.HasPrefix(line, "| ") {
			rows = append(rows, strings.Split(line, "|"))
		}
	}
	if len(rows) == 0 {
		t.Fatal("limits.md has no tables")
	}
	return rows
}
