package main

import (
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/spf13/pflag"

	"github.com/grove-coordination/grove/cmd/internal/config"
)

// coreDesign names core/DESIGN.md, which lists the internal limits, as a page relative to the manual.
const coreDesign = "../../../core/DESIGN"

// pageSource returns the Markdown file of a page.
func pageSource(t *testing.T, page string) string {
	t.Helper()
	return sourceText(t, "cmd/grove/manual/"+page+".md")
}

// TestLimitsHaveTheDefaults: where the table of limits names a key, it has the key's default, too.
func TestLimitsHaveTheDefaults(t *testing.T) {
	found := 0
	for _, row := range slices.Concat(limitRows(t, "limits"), limitRows(t, coreDesign)) {
		config.Flags().VisitAll(func(key *pflag.Flag) {
			if key.DefValue == "true" || key.DefValue == "false" || !strings.Contains(row[2], "`"+key.Name+"`") {
				return
			}
			found++
			if want := readable(key.DefValue); !strings.Contains(row[2], want) {
				t.Errorf("the default of %s is %s, and a table of limits says%s", key.Name, want, row[2])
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

// fixedLimits are limits without a key: how the row of the page begins, or the heading of the section,
// what it says, and where the source says it.
var fixedLimits = []struct{ text, number, file, source string }{
	{"first request", "8 KiB", "adapters/zookeeper/source.go", "maxGreeting = 8 << 10"},
	{"changes that a cache reads", "4 MiB", "core/internal/resume/changed.go", "maxChangedBytes = 4 << 20"},
	{"subtrees that", "1,024", "core/internal/resume/losses.go", "maxLosses = 1024"},
	{"request, and so", "64 MiB", "sdk/wire/frame.go", "HighestFrameLimit = 64 << 20"},
	{"paths and ACLs of a write", "8 MiB", "core/internal/gate/large.go", "maxNames = 8 << 20"},
	{"operations of a", "600,000", "sdk/wire/multi.go", "maxParts = 600_000"},
	{"document that a schema", "16 MiB", "core/internal/native/document/document.go", "maxSize = 16 << 20"},
	{"document in TOML", "2 MiB", "core/internal/native/document/format.go", "maxSmallSize = 2 << 20"},
	{"descriptor set of a rule", "320 KiB", "core/internal/native/document/descriptors.go", "MaxDescriptors = 320 << 10"},
	{"unanswered requests", "16,384", "core/session/served.go", "MaxWindow = maxOutbox / 4"},
	{"unanswered requests", "8 MiB", "core/session/served.go", "maxBytes = 8 << 20"},
	{"unread events and replies", "65,536", "core/session/served.go", "maxOutbox = 1 << 16"},
	{"watches of a session", "64 MiB", "core/watches.go", "maxWatchWeight = 64 << 20"},
	{"events that a persistent", "16,384", "core/internal/resume/replay.go", "MaxEvents = 1 << 14"},
	{"identities", "64,", "core/session/login.go", "maxIdentities = 64"},
	{"identities", "4 KiB", "sdk/gate.go", "MaxIdentity = 4 << 10"},
	{"## Connections and sessions", "2 GiB", "core/gate.go", "unlimitedClientMemory = 2 << 30"},
	{"memory for all", "over 64 KiB", "sdk/budget/budget.go", "small = 64 << 10"},
	{"memory for all", "stall for a second", "sdk/budget/budget.go", "stallTime = time.Second"},
	{"watches that a reconnect", "16 MiB", "adapters/zookeeper/longframes.go", "maxWatchesFrame = 16 << 20"},
	{"watches that a reconnect", "262,144", "adapters/zookeeper/longframes.go", "maxWatchesPaths = 1 << 18"},
	{"a cluster", "100,000 accounts", "sdk/access/records.go", "MaxAccounts = 100_000"},
	{"a cluster", "10,000 roles", "sdk/access/records.go", "MaxRoles = 10_000"},
	{"a space", "100 roles", "sdk/access/records.go", "MaxSpaceRoles = 100 "},
	{"a cluster", "200,000 tokens", "sdk/access/records.go", "MaxTokens = 200_000"},
	{"an account", "1,000 tokens", "sdk/access/records.go", "MaxAccountTokens = 1000 "},
	{"a cluster", "1,000 spaces", "sdk/access/records.go", "MaxSpaces = 1000"},
	{"names", "256 bytes", "sdk/access/records.go", "MaxName = 256 "},
	{"names", "64 characters", "sdk/access/records.go", "MaxRoleName = 64 "},
	{"an account", "256 roles", "sdk/access/records.go", "MaxAccountRoles = 256 "},
	{"an account", "64 linked", "sdk/access/records.go", "MaxAccountLinks = 64 "},
	{"grants of all tokens", "4 MiB", "core/internal/accounts/tokengrants.go", "maxTokenBytes = 4 << 20"},
	{"grants of a role", "256,", "sdk/access/records.go", "MaxGrants = 256 "},
	{"grants of a role", "16 KiB", "sdk/access/records.go", "MaxGrantBytes = 16 << 10"},
	{"a space", "1,000 grants", "sdk/access/records.go", "MaxSpaceGrants = 1000 "},
	{"changes to accounts", "100 at once", "core/changepace.go", "changeBurst = 100 "},
	{"changes to accounts", "10 per second", "core/changepace.go", "changeRate = 10 "},
	{"lifetime of a token", "3,650 days", "sdk/access/records.go", "MaxTTL = 3650 * 24 * 3600 * 1000"},
	{"lifetime of a token", "30 days", "sdk/access/records.go", "DefaultTTL = 30 * 24 * 3600 * 1000"},
	{"a space", "path of 1,024 bytes", "sdk/access/records.go", "MaxSpacePath = 1024 "},
	{"a space", "weight of 1,000", "sdk/access/records.go", "MaxWeight = 1000"},
	{"password", "1,024 bytes", "sdk/access/secret.go", "MaxPassword = 1024"},
	{"denials that a member", "64 per connection", "core/session/refusals.go", "keptRefusals = 64"},
	{"## Failed logins", "10 failures", "cmd/internal/access/logins/throttle.go", "Burst = 10 "},
	{"## Failed logins", "500 ms", "cmd/internal/access/logins/throttle.go", "Interval = 500 * time.Millisecond"},
	{"## Failed logins", "100 times", "cmd/internal/access/logins/throttle.go", "ResumedBurst = 100 "},
	{"## Failed logins", "wait 1 s", "cmd/internal/access/logins/throttle.go", "MaxWait = time.Second"},
	{"password checks", "4 checks", "core/internal/login/hashes.go", "maxHashing = 4 "},
	{"cache of correct passwords", "200,000", "core/internal/login/hashes.go", "maxRight = 2 * access.MaxAccounts"},
	{"reply", "64 MiB for", "core/tree/read.go", "maxMultiRead = 64 << 20"},
	{"ClickHouse read", "64 MiB", "adapters/zookeeper/keeper.go", "maxKeeperFrame = 64 << 20"},
	{"ClickHouse read", "262,144", "sdk/keeper.go", "MaxKeeperReadNodes = 1 << 18"},
	{"ClickHouse read", "256 MiB", "sdk/keeper.go", "MaxKeeperReadBytes = 256 << 20"},
	{"entries of an ACL", "1,024", "core/tree/acl.go", "maxACL = 1024"},
	{"time to live", "35 years", "core/tree/expiry.go", "maxTTL = 1<<40 - 1"},
	{"open snapshots", "8 snapshots", "core/subtree.go", "maxSnapshots = 8"},
	{"open snapshots", "4 more", "core/subtree.go", "maxSnapshotsAs = 4"},
	{"lifetime of a snapshot", "2 minutes", "core/subtree.go", "snapshotTime = 2 * time.Minute"},
	{"backups that a member sends", "2 backups", "core/internal/backup/service.go", "maxOpen = 2 "},
	{"backups that a member sends", "unread for 30 s", "core/internal/backup/service.go", "idleTimeout = 30 * time.Second"},
	{"history of a node", "1,000", "core/history/policy.go", "maxKeep = 1000"},
	{"changes that a policy", "100,000", "core/history/policy.go", "defaultEntries = 100_000"},
	{"changes that a policy", "1,000,000", "core/history/policy.go", "maxEntries = 1_000_000"},
	{"bytes that a policy", "64 MiB", "core/history/policy.go", "defaultBytes = 64 << 20"},
	{"bytes that a policy", "1 GiB", "core/history/policy.go", "maxBytes = 1 << 30"},
	{"rules", "64,", "core/admit/check.go", "maxRules = 64"},
	{"rules", "16 in each", "core/internal/accounts/settings.go", "MaxSpaceRules = 16"},
	{"a space's validators", "64 MiB of memory", "core/admit/spaces.go", "maxSpaceMemory = 64 << 20"},
	{"a space's validators", "32 MiB of modules", "core/internal/accounts/settings.go", "maxSpaceModuleBytes = 32 << 20"},
	{"## Change log and history", "8 policies", "core/internal/accounts/settings.go", "maxSpacePolicies = 8"},
	{"a rule", "32 patterns", "core/admit/rule.go", "maxPatterns = 32"},
	{"a rule", "module of 8 MiB", "core/admit/module.go", "maxModule = 8 << 20"},
	{"fuel of a call", "10,000,000 plus", "wasm/config.go", "c.Fuel = cmp.Or(c.Fuel, 10_000_000)"},
	{"fuel of a call", "10,000,000,000", "wasm/config.go", "c.MaxFuel = cmp.Or(c.MaxFuel, 10_000_000_000)"},
	{"fuel of a call", "5,000", "wasm/config.go", "cmp.Or(c.FuelPerByte, 5000)"},
	{"fuel that reads add", "500,000,000", "core/admit/spaces.go", "maxSpaceReadFuel = 500_000_000"},
	{"fuel for one write", "20,000,000 for a schema", "sdk/validators/schema/schema.go", "DefaultFuel = 20_000_000"},
	{"fuel for one write", "10,000,000 for an expression", "core/internal/native/expression/expression.go", "defaultFuel = 10_000_000"},
	{"fuel for one write", "100,000,000", "core/internal/native/expression/expression.go", "MaxFuel = 100_000_000"},
	{"expressions", "16,384", "core/internal/native/expression/dialect.go", "maxText = 16 << 10"},
	{"schema", "10,000 nested", "sdk/validators/schema/evaluation.go", "maxNesting = 10_000"},
	{"document that a schema", "100 levels", "sdk/validators/schema/json.go", "MaxDepth = 100"},
	{"time to compile", "10 min", "core/session/rejudge.go", "asideTime = 10*time.Minute +"},
	{"memory of each instance", "128 MiB", "wasm/config.go", "c.Memory = cmp.Or(c.Memory, min(128*mib, c.MaxMemory))"},
	{"memory of each instance", "256 MiB", "wasm/config.go", "c.MaxMemory = cmp.Or(c.MaxMemory, 256*mib)"},
	{"wait of a command for the other", "10 min", "cmd/internal/cli/validator/readiness.go", "compileWait = 10 * time.Minute"},
	{"wait of a command for the other", "1 min", "cmd/internal/cli/validator/readiness.go", "behindWait = time.Minute"},
	{"wait of a command for the other", "10 s", "cmd/internal/cli/validator/readiness.go", "awayWait = 10 * time.Second"},
	{"wait of a command for the other", "1 s", "cmd/internal/cli/validator/readiness.go", "downWait = time.Second"},
	{"cache of compiled modules", "256 modules", "wasm/cache.go", "maxCacheFiles = 512"},
	{"cache of compiled modules", "512 MiB", "wasm/cache.go", "maxCacheBytes = 512 * mib"},
	{"time to compile", "10 min", "core/admit/door.go", "checkWait = 10 * time.Minute"},
	{"time that a write waits", "1 min", "core/admit/door.go", "denyWait = time.Minute"},
	{"time that a write waits", "5 s", "core/admit/door.go", "allowWait = 5 * time.Second"},
	{"## Validators", "16 failures", "core/admit/breaker.go", "maxFaults = 16"},
	{"## Validators", "up to 2 s", "core/admit/breaker.go", "turnWait = 2 * time.Second"},
	{"repeated checks", "100", "core/session/rejudge.go", "maxStale = 100"},
	{"counts of audit mode", "8 MiB", "core/internal/denialcount/table.go", "maxBytes = 8 << 20"},
	{"rows of one writer", "32 per rule", "core/internal/denialcount/group.go", "maxRows = 32"},
	{"denials that a member", "last 256", "core/admit/deniallog.go", "keepDenials = 256"},
	{"denials that a member", "2 MiB", "core/admit/deniallog.go", "maxDenialBytes = 2 << 20"},
	{"JSON body", "64 KiB", "adapters/http/handler.go", "2*cfg.MaxData + 64<<10"},
	{"JSON body", "100,000", "adapters/http/decode.go", "mostItems = 100_000"},
	{"page", "10,000 names", "adapters/http/children.go", "mostPage = 10_000"},
	{"export, import", "4 MiB", "adapters/http/subtrees.go", "MaxFile = 4 << 20"},
	{"export, import", "10,000", "cmd/internal/server/httptasks/session.go", "maxNodes = 10_000"},
	{"trial of a rule", "64 MiB", "cmd/internal/server/httptasks/session.go", "maxRead = 64 << 20"},
	{"time for an export", "30 s", "adapters/http/config.go", "readingTaskTimeout = 30 * time.Second"},
	{"data that a dry run", "1 MiB", "cmd/internal/server/httptasks/steps.go", "maxCompared = 1 << 20"},
	{"list of locks", "500 locks of 50", "adapters/http/locklist.go", "mostLocks = 500 mostContenders = 50 mostLeases = 5000"},
	{"page", "1,000 other", "adapters/http/sessions.go", "mostSessions = 1000"},
	{"ephemeral nodes of a session", "shows 100", "adapters/http/sessions.go", "mostEphemerals = 100"},
	{"concurrent requests", "256,", "adapters/http/config.go", "maxRequests = 256"},
	{"watches at a port", "768", "adapters/http/config.go", "maxWatches = 768"},
	{"concurrent requests", "3 snapshots", "adapters/http/config.go", "maxSnapshots = 3"},
	{"logins", "60 from", "adapters/http/config.go", "maxPerAddress = 60"},
	{"logins", "1,024", "adapters/http/config.go", "maxPerUser = 1024"},
	{"logins", "1,536", "adapters/http/config.go", "maxCallers = 1536"},
	{"lock waits at a port", "3,072", "adapters/http/config.go", "maxWaits = 3072"},
	{"time to send a request", "30 s", "adapters/http/config.go", "readTimeout = 30 * time.Second"},
	{"wait for a write", "1 min", "adapters/http/config.go", "answerTimeout = time.Minute"},
	{"time to send a request", "30 s", "adapters/http/config.go", "writeTimeout = 30 * time.Second"},
	{"record of a ZooKeeper", "1 GiB", "adapters/zookeeper/zkdata/readlog.go", "maxRecord = 1 << 30"},
	{"block of a ZooKeeper", "16 MiB", "adapters/zookeeper/zkdata/snappy.go", "maxBlock = 1 << 24"},
	{"open sessions", "26,624", "sdk/plugin/limits.go", "maxOpen = 26 << 10"},
	{"sessions, feeds and waiting", "24,576", "plugins/slots.go", "maxSlots = 24 << 10"},
	{"operations queued", "128 MiB", "sdk/plugin/limits.go", "maxHeld = 128 << 20"},
	{"time to start", "15 s", "sdk/plugin/limits.go", "startTimeout = 15 * time.Second"},
	{"moving ZooKeeper clients", "4 s", "adapters/zookeeper/shed.go", "shedTime = 4 * time.Second"},
	{"time to stop", "10 s", "sdk/plugin/limits.go", "drainTimeout = 10 * time.Second"},
	{"failed health checks", "3 of", "sdk/plugin/limits.go", "healthMisses = 3"},
	{"## Frontends", "grows to 30 s", "plugins/backoff.go", "lastPause = 30 * time.Second"},
	{"message", "8 MiB", "adapters/nats/internal/embedded/server.go", "MaxPayload = 8 << 20"},
	{"connection to the embedded", "10 s", "adapters/nats/internal/embedded/server.go", "loginTimeout = 10 * time.Second"},
	{"consumers in `grove nats", "2,000", "adapters/nats/internal/consumers/lag.go", "maxListed = 2000"},
	{"accounts that the", "50", "adapters/nats/internal/consumers/metrics.go", "maxLabeled = 50"},
	{"subject", "2,000 bytes", "adapters/nats/internal/message/subject.go", "MaxSubject = 2000"},
	{"transaction below", "65,536", "adapters/etcd/internal/kv/plan.go", "> sdk.MaxTransactionNodes"},
	{"transaction below", "100 attempts", "adapters/etcd/internal/kv/plannedwrite.go", "maxAttempts = 100 "},
	{"wait for the cluster", "7 s", "adapters/etcd/internal/store/store.go", "Timeout = 7 * time.Second"},
	{"shortest lease", "2 s", "adapters/etcd/internal/lease/service.go", "MinTTL = 2 "},
	{"writes in flight", "256.", "adapters/etcd/internal/client/client.go", "maxWrites = 256"},
	{"waiting requests", "16 MiB", "adapters/nats/internal/service/service.go", "= 16 << 20"},
	{"distinct passwords", "1,024", "adapters/nats/internal/views/views.go", "maxViews = 1024"},
	{"distinct passwords", "64 per", "adapters/nats/internal/views/views.go", "maxOfAccount = 64"},
	{"waiting requests", "10 MiB", "adapters/nats/internal/service/service.go", "maxWaitingOfLogin = 10 << 20"},
	{"requests to `grove-service.follow`", "32 at a time", "adapters/nats/internal/views/follow.go", "maxFollowing = 32"},
	{"unread messages", "256 MiB", "adapters/nats/internal/embedded/unread.go", "maxUnread = 256 << 20"},
	{"subtrees with revisions", "64 in", "sdk/revision.go", "MaxCountedSubtrees = 64"},
	{"bandwidth between", "at least 64 KiB/s", "core/replica/peer/workaround_timeout.go", "slowestLine = 64 << 10"},
	{"## Timeouts between members", "for 3 s, and new clients wait", "sdk/outage.go", "OutageDelay = 3 * time.Second"},
	{"unread events of a watch", "65,536", "sdk/client/queue.go", "maxUnread = 1 << 16"},
	{"new connections per second", "25", "cmd/internal/server/admission/limit.go", "leastRate = 25"},
	{"new connections that wait", "4,096", "cmd/internal/server/admission/controller.go", "maxWaiting = 4096"},
	{"new connections that wait", "3 s", "cmd/internal/server/admission/controller.go", "maxWait = 3 * time.Second"},
	{"grace period", "1 min", "core/internal/grace/grace.go", "Max = time.Minute"},
	{"TLS handshakes per second", "500", "adapters/nats/internal/embedded/handshakes.go", "handshakesPerProcessor = 500"},
	{"leases below", "200,000", "sdk/extension.go", "MaxLeases = 200_000"},
	{"leases", "10,000,000", "sdk/extension.go", "MaxLeasesAtLevel4 = 10_000_000"},
	{"time to live", "9,000,000,000 s", "sdk/extension.go", "MaxLeaseTTLAtLevel4 = 9_000_000_000_000"},
	{"## Requests and nodes", "10 s", "core/internal/leasetime/timer.go", "noteFirst = 10_000"},
	{"leases", "4 KiB", "core/tree/holder.go", "maxLeaseACLBytes = 4 << 10"},
	{"## Quotas", "64 bytes per node", "core/tree/limits.go", "nodeCost = 64"},
	{"## Quotas", "2 KiB per node", "core/tree/limits.go", "ordinaryMeta = 2 << 10"},
	{"## Quotas", "16 KiB", "core/tree/limits.go", "spareMeta = 16 << 10"},
	{"leases below", "65,536", "sdk/extension.go", "MaxLeaseNodes = 65_536"},
	{"nodes that a transaction", "65,536", "sdk/extension.go", "MaxTransactionNodes = 65_536"},
	{"time to join", "30 s", "core/config.go", "setDefault(&c.JoinTime, 30*time.Second)"},
	{"time for a member to answer", "400 ms", "core/survey.go", "surveyTime = 400 * time.Millisecond"},
	{"fuel to start", "1,000,000,000", "wasm/config.go", "startFuel = 1_000_000_000"},
	{"reads of other nodes", "10,000", "core/admit/view.go", "maxReads = 10_000"},
	{"reads of other nodes", "1 MiB", "core/admit/view.go", "maxPaths = 1 << 20"},
	{"reason for a refusal", "512 bytes", "wasm/config.go", "maxReason = 512"},
	{"bytes that a policy", "256 more", "core/history/ledger.go", "entryCost = 256"},
	{"one gRPC message", "4 MiB", "sdk/plugin/limits.go", "maxPacket = 4 << 20"},
	{"one gRPC message", "96 MiB", "sdk/plugin/limits.go", "maxFrame = 96 << 20"},
}

// TestLimitsAreThoseOfTheSource: limits without a key are constants. A constant that has changed is wrong here and in
// limits.md, older.md or core/DESIGN.md.
func TestLimitsAreThoseOfTheSource(t *testing.T) {
	rows := slices.Concat(limitRows(t, "limits"), limitRows(t, "older"), limitRows(t, coreDesign))
	p, _ := readPage("limits")
	for _, limit := range fixedLimits {
		text, err := os.ReadFile(filepath.Join("..", "..", limit.file))
		if err != nil {
			t.Fatal(err)
		}
		if !strings.Contains(strings.Join(strings.Fields(string(text)), " "), limit.source) {
			t.Errorf("%s has no %q any more: correct it here, and %q in the tables of limits", limit.file, limit.source, limit.text)
		}
		said := strings.HasPrefix(limit.text, "## ") &&
			strings.Contains(strings.Join(strings.Fields(section(p.Text, limit.text)), " "), " "+limit.number)
		for _, row := range rows {
			said = said || strings.HasPrefix(strings.ToLower(row[1]), " "+strings.ToLower(limit.text)) &&
				strings.Contains(strings.Join(row, "|"), " "+limit.number)
		}
		if !said {
			t.Errorf("limits.md, older.md and core/DESIGN.md have no row or section %q with %s", limit.text, limit.number)
		}
	}
}

// limitRows returns the rows of all tables of a page, cut into cells; the first and the last are empty.
func limitRows(t *testing.T, page string) (rows [][]string) {
	t.Helper()
	for line := range strings.Lines(pageSource(t, page)) {
		if strings.HasPrefix(line, "| ") {
			rows = append(rows, strings.Split(line, "|"))
		}
	}
	if len(rows) == 0 {
		t.Fatalf("%s.md has no tables", page)
	}
	return rows
}
