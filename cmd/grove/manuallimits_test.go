package main

import (
	"fmt"
	"log/slog"
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"
	"testing/fstest"

	"github.com/spf13/pflag"

	"github.com/grove-coordination/grove/cmd/internal/config"
	"github.com/grove-coordination/grove/cmd/internal/system/memlimit"
	"github.com/grove-coordination/grove/core/feed"
	"github.com/grove-coordination/grove/sdk/access"
	"github.com/grove-coordination/grove/sdk/budget"
	"github.com/grove-coordination/grove/sdk/shared/wire"
)

// coreDesign names core/DESIGN.md, which lists the internal limits, as a page relative to the manual.
const coreDesign = "../../../core/DESIGN"

// pageSource returns the Markdown file of a page.
func pageSource(t *testing.T, page string) string {
	t.Helper()
	return sourceText(t, "cmd/grove/manual/"+page+".md")
}

// packageSource returns the Go source of a directory without its tests. Each run of white space becomes one space.
func packageSource(t *testing.T, dir string) string {
	t.Helper()
	entries, err := os.ReadDir("../../" + dir)
	if err != nil {
		t.Fatal(err)
	}
	var words []string
	for _, entry := range entries {
		if name := entry.Name(); strings.HasSuffix(name, ".go") && !strings.HasSuffix(name, "_test.go") {
			words = append(words, strings.Fields(sourceText(t, dir+"/"+name))...)
		}
	}
	return strings.Join(words, " ")
}

// packageHas reports whether any source file of a directory has the code, and not only as a part of a longer name or number.
func packageHas(t *testing.T, dir, code string) bool {
	t.Helper()
	return regexp.MustCompile(`\W` + regexp.QuoteMeta(code) + `\W`).MatchString(packageSource(t, dir) + " ")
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
// what it says, and the package and the code that set it.
var fixedLimits = []struct{ text, number, dir, source string }{
	{"first request", "8 KiB", "adapters/zookeeper", "maxGreeting = 8 << 10"},
	{"changes that a cache reads", "4 MiB", "core/watch/resume", "maxChangedBytes = 4 << 20"},
	{"subtrees that", "1,024", "core/watch/resume", "maxLosses = 1024"},
	{"request, and so", "64 MiB", "sdk/shared/wire", "HighestFrameLimit = 64 << 20"},
	{"paths and ACLs of a write", "8 MiB", "core/limits/gate", "maxNames = 8 << 20"},
	{"operations of a", "600,000", "sdk/shared/wire", "maxParts = 600_000"},
	{"document that a schema", "16 MiB", "core/admit/native/document", "maxSize = 16 << 20"},
	{"document in TOML", "2 MiB", "core/admit/native/document", "maxSmallSize = 2 << 20"},
	{"descriptor set of a rule", "320 KiB", "core/admit/native/document", "MaxDescriptors = 320 << 10"},
	{"unanswered requests", "16,384", "core/session", "MaxWindow = maxOutbox / 4"},
	{"unanswered requests", "8 MiB", "core/session", "maxBytes = 8 << 20"},
	{"unread events and replies", "65,536", "core/session", "maxOutbox = 1 << 16"},
	{"watches of a session", "64 MiB", "core", "maxWatchWeight = 64 << 20"},
	{"events that a persistent", "16,384", "core/watch/resume", "MaxEvents = 1 << 14"},
	{"identities", "64,", "core/session", "maxIdentities = 64"},
	{"identities", "4 KiB", "sdk", "MaxIdentity = 4 << 10"},
	{"## Connections and sessions", "2 GiB", "core", "unlimitedClientMemory = 2 << 30"},
	{"memory for all", "over 64 KiB", "sdk/budget", "small = 64 << 10"},
	{"memory for all", "stall for a second", "sdk/budget", "stallTime = time.Second"},
	{"watches that a reconnect", "16 MiB", "adapters/zookeeper", "maxWatchesFrame = 16 << 20"},
	{"watches that a reconnect", "262,144", "adapters/zookeeper", "maxWatchesPaths = 1 << 18"},
	{"a cluster", "100,000 accounts", "sdk/access", "MaxAccounts = 100_000"},
	{"a cluster", "10,000 roles", "sdk/access", "MaxRoles = 10_000"},
	{"a space", "100 roles", "sdk/access", "MaxSpaceRoles = 100"},
	{"a cluster", "200,000 tokens", "sdk/access", "MaxTokens = 200_000"},
	{"an account", "1,000 tokens", "sdk/access", "MaxAccountTokens = 1000"},
	{"a cluster", "1,000 spaces", "sdk/access", "MaxSpaces = 1000"},
	{"names", "256 bytes", "sdk/access", "MaxName = 256"},
	{"names", "64 characters", "sdk/access", "MaxRoleName = 64"},
	{"an account", "256 roles", "sdk/access", "MaxAccountRoles = 256"},
	{"an account", "64 linked", "sdk/access", "MaxAccountLinks = 64"},
	{"grants of all tokens", "4 MiB", "core/auth/accounts", "maxTokenBytes = 4 << 20"},
	{"grants of a role", "256,", "sdk/access", "MaxGrants = 256"},
	{"grants of a role", "16 KiB", "sdk/access", "MaxGrantBytes = 16 << 10"},
	{"a space", "1,000 grants", "sdk/access", "MaxSpaceGrants = 1000"},
	{"changes to accounts", "100 at once", "core", "changeBurst = 100"},
	{"changes to accounts", "10 per second", "core", "changeRate = 10"},
	{"lifetime of a token", "3,650 days", "sdk/access", "MaxTTL = 3650 * 24 * 3600 * 1000"},
	{"lifetime of a token", "30 days", "sdk/access", "DefaultTTL = 30 * 24 * 3600 * 1000"},
	{"a space", "path of 1,024 bytes", "sdk/access", "MaxSpacePath = 1024"},
	{"a space", "weight of 1,000", "sdk/access", "MaxWeight = 1000"},
	{"password", "1,024 bytes", "sdk/access", "MaxPassword = 1024"},
	{"denials that a member", "256 per connection", "core/session", "keptRefusals = 256"},
	{"## Failed logins", "10 failures", "cmd/internal/access/logins", "Burst = 10"},
	{"## Failed logins", "500 ms", "cmd/internal/access/logins", "Interval = 500 * time.Millisecond"},
	{"## Failed logins", "100 times", "cmd/internal/access/logins", "ResumedBurst = 100"},
	{"## Failed logins", "wait 1 s", "cmd/internal/access/logins", "MaxWait = time.Second"},
	{"password checks", "4 checks", "core/auth/login", "maxHashing = 4"},
	{"cache of correct passwords", "200,000", "core/auth/login", "maxRight = 2 * access.MaxAccounts"},
	{"reply", "64 MiB for", "core/state/tree", "maxMultiRead = 64 << 20"},
	{"ClickHouse read", "64 MiB", "adapters/zookeeper", "maxKeeperFrame = 64 << 20"},
	{"ClickHouse read", "262,144", "sdk", "MaxKeeperReadNodes = 1 << 18"},
	{"ClickHouse read", "256 MiB", "sdk", "MaxKeeperReadBytes = 256 << 20"},
	{"entries of an ACL", "1,024", "core/state/tree", "maxACL = 1024"},
	{"time to live", "35 years", "core/state/tree", "maxTTL = 1<<40 - 1"},
	{"open snapshots", "8 snapshots", "core", "maxSnapshots = 8"},
	{"open snapshots", "4 more", "core", "maxSnapshotsAs = 4"},
	{"lifetime of a snapshot", "2 minutes", "core", "snapshotTime = 2 * time.Minute"},
	{"backups that a member sends", "2 backups", "core/backup", "maxOpen = 2"},
	{"backups that a member sends", "unread for 30 s", "core/backup", "idleTimeout = 30 * time.Second"},
	{"history of a node", "1,000", "core/state/history", "maxKeep = 1000"},
	{"changes that a policy", "100,000", "core/state/history", "defaultEntries = 100_000"},
	{"changes that a policy", "1,000,000", "core/state/history", "maxEntries = 1_000_000"},
	{"bytes that a policy", "64 MiB", "core/state/history", "defaultBytes = 64 << 20"},
	{"bytes that a policy", "1 GiB", "core/state/history", "maxBytes = 1 << 30"},
	{"rules", "64,", "core/admit", "maxRules = 64"},
	{"rules", "16 in each", "core/auth/accounts", "MaxSpaceRules = 16"},
	{"a space's validators", "64 MiB of memory", "core/admit", "maxSpaceMemory = 64 << 20"},
	{"a space's validators", "32 MiB of modules", "core/auth/accounts", "maxSpaceModuleBytes = 32 << 20"},
	{"## Change log and history", "8 policies", "core/auth/accounts", "maxSpacePolicies = 8"},
	{"a rule", "32 patterns", "core/admit", "maxPatterns = 32"},
	{"a rule", "module of 8 MiB", "core/admit", "maxModule = 8 << 20"},
	{"fuel of a call", "10,000,000 plus", "wasm", "c.Fuel = cmp.Or(c.Fuel, 10_000_000)"},
	{"fuel of a call", "10,000,000,000", "wasm", "c.MaxFuel = cmp.Or(c.MaxFuel, 10_000_000_000)"},
	{"fuel of a call", "5,000", "wasm", "cmp.Or(c.FuelPerByte, 5000)"},
	{"fuel that reads add", "500,000,000", "core/admit", "maxSpaceReadFuel = 500_000_000"},
	{"fuel for one write", "20,000,000 for a schema", "sdk/validators/schema", "DefaultFuel = 20_000_000"},
	{"fuel for one write", "10,000,000 for an expression", "core/admit/native/expression", "defaultFuel = 10_000_000"},
	{"fuel for one write", "100,000,000", "core/admit/native/expression", "MaxFuel = 100_000_000"},
	{"expressions", "16,384", "core/admit/native/expression", "maxText = 16 << 10"},
	{"schema", "10,000 nested", "sdk/validators/schema", "maxNesting = 10_000"},
	{"document that a schema", "100 levels", "sdk/validators/schema", "MaxDepth = 100"},
	{"time to compile", "10 min", "core/session", "asideTime = 10*time.Minute +"},
	{"memory of each instance", "128 MiB", "wasm", "c.Memory = cmp.Or(c.Memory, min(128*mib, c.MaxMemory))"},
	{"memory of each instance", "256 MiB", "wasm", "c.MaxMemory = cmp.Or(c.MaxMemory, 256*mib)"},
	{"wait of a command for the other", "10 min", "cmd/internal/cli/validator", "compileWait = 10 * time.Minute"},
	{"wait of a command for the other", "1 min", "cmd/internal/cli/validator", "behindWait = time.Minute"},
	{"wait of a command for the other", "10 s", "cmd/internal/cli/validator", "awayWait = 10 * time.Second"},
	{"wait of a command for the other", "1 s", "cmd/internal/cli/validator", "downWait = time.Second"},
	{"cache of compiled modules", "256 modules", "wasm", "maxCacheFiles = 512"},
	{"cache of compiled modules", "512 MiB", "wasm", "maxCacheBytes = 512 * mib"},
	{"time to compile", "10 min", "core/admit", "checkWait = 10 * time.Minute"},
	{"time that a write waits", "1 min", "core/admit", "denyWait = time.Minute"},
	{"time that a write waits", "5 s", "core/admit", "allowWait = 5 * time.Second"},
	{"## Validators", "16 failures", "core/admit", "maxFaults = 16"},
	{"## Validators", "up to 2 s", "core/admit", "turnWait = 2 * time.Second"},
	{"repeated checks", "100", "core/session", "maxStale = 100"},
	{"counts of audit mode", "8 MiB", "core/admit/denialcount", "maxBytes = 8 << 20"},
	{"rows of one writer", "32 per rule", "core/admit/denialcount", "maxRows = 32"},
	{"denials that a member", "last 256", "core/admit", "keepDenials = 256"},
	{"denials that a member", "2 MiB", "core/admit", "maxDenialBytes = 2 << 20"},
	{"JSON body", "64 KiB", "adapters/http", "2*cfg.MaxData + 64<<10"},
	{"JSON body", "100,000", "adapters/http", "mostItems = 100_000"},
	{"page", "10,000 names", "adapters/http", "mostPage = 10_000"},
	{"export, import", "4 MiB", "adapters/http", "MaxFile = 4 << 20"},
	{"export, import", "10,000", "cmd/internal/server/httptasks", "maxNodes = 10_000"},
	{"trial of a rule", "64 MiB", "cmd/internal/server/httptasks", "maxRead = 64 << 20"},
	{"time for an export", "30 s", "adapters/http", "readingTaskTimeout = 30 * time.Second"},
	{"data that a dry run", "1 MiB", "cmd/internal/server/httptasks", "maxCompared = 1 << 20"},
	{"list of locks", "500 locks of 50", "adapters/http", "mostLocks = 500 mostContenders = 50 mostLockPaths = 5000"},
	{"list of locks", "50,000 leases", "adapters/http", "mostLockLeases = 50_000"},
	{"page", "1,000 other", "adapters/http", "mostSessions = 1000"},
	{"ephemeral nodes of a session", "shows 100", "adapters/http", "mostEphemerals = 100"},
	{"concurrent requests", "256,", "adapters/http", "maxRequests = 256"},
	{"watches at a port", "768", "adapters/http", "maxWatches = 768"},
	{"concurrent requests", "3 snapshots", "adapters/http", "maxSnapshots = 3"},
	{"logins", "60 from", "adapters/http", "maxPerAddress = 60"},
	{"logins", "1,024", "adapters/http", "maxPerUser = 1024"},
	{"logins", "1,536", "adapters/http", "maxCallers = 1536"},
	{"lock waits at a port", "3,072", "adapters/http", "maxWaits = 3072"},
	{"time to send a request", "30 s", "adapters/http", "readTimeout = 30 * time.Second"},
	{"wait for a write", "1 min", "adapters/http", "answerTimeout = time.Minute"},
	{"time to send a request", "30 s", "adapters/http", "writeTimeout = 30 * time.Second"},
	{"record of a ZooKeeper", "1 GiB", "adapters/zookeeper/zkdata", "maxRecord = 1 << 30"},
	{"block of a ZooKeeper", "16 MiB", "adapters/zookeeper/zkdata", "maxBlock = 1 << 24"},
	{"open sessions", "26,624", "sdk/plugin", "maxOpen = 26 << 10"},
	{"sessions, feeds and waiting", "24,576", "plugins", "maxSlots = 24 << 10"},
	{"operations queued", "128 MiB", "sdk/plugin", "maxHeld = 128 << 20"},
	{"time to start", "15 s", "sdk/plugin", "startTimeout = 15 * time.Second"},
	{"moving ZooKeeper clients", "4 s", "adapters/zookeeper", "shedTime = 4 * time.Second"},
	{"time to stop", "10 s", "sdk/plugin", "drainTimeout = 10 * time.Second"},
	{"failed health checks", "3 of", "sdk/plugin", "healthMisses = 3"},
	{"## Frontends", "grows to 30 s", "plugins", "lastPause = 30 * time.Second"},
	{"message", "8 MiB", "adapters/nats/internal/embedded", "MaxPayload = 8 << 20"},
	{"connection to the embedded", "10 s", "adapters/nats/internal/embedded", "loginTimeout = 10 * time.Second"},
	{"consumers in `grove nats", "2,000", "adapters/nats/internal/consumers", "maxListed = 2000"},
	{"accounts that the", "50", "adapters/nats/internal/consumers", "maxLabeled = 50"},
	{"subject", "2,000 bytes", "adapters/nats/internal/message", "MaxSubject = 2000"},
	{"wait for the cluster", "7 s", "adapters/etcd/internal/store", "Timeout = 7 * time.Second"},
	{"shortest lease", "2 s", "adapters/etcd/internal/lease", "MinTTL = 2"},
	{"writes in flight", "256.", "adapters/etcd/internal/client", "maxWrites = 256"},
	{"waiting requests", "16 MiB", "adapters/nats/internal/service", "maxWaiting = 16 << 20"},
	{"distinct passwords", "1,024", "adapters/nats/internal/views", "maxViews = 1024"},
	{"distinct passwords", "64 per", "adapters/nats/internal/views", "maxOfAccount = 64"},
	{"waiting requests", "10 MiB", "adapters/nats/internal/service", "maxWaitingOfLogin = 10 << 20"},
	{"requests to `grove-service.follow`", "32 at a time", "adapters/nats/internal/views", "maxFollowing = 32"},
	{"unread messages", "256 MiB", "adapters/nats/internal/embedded", "maxUnread = 256 << 20"},
	{"subtrees with revisions", "64 in", "sdk", "MaxCountedSubtrees = 64"},
	{"bandwidth between", "at least 64 KiB/s", "core/replica/peer", "slowestLine = 64 << 10"},
	{"## Timeouts between members", "for 3 s, and new clients wait", "sdk", "OutageDelay = 3 * time.Second"},
	{"unread events of a watch", "65,536", "sdk/client", "maxUnread = 1 << 16"},
	{"new connections per second", "25", "cmd/internal/server/admission", "leastRate = 25"},
	{"new connections that wait", "4,096", "cmd/internal/server/admission", "maxWaiting = 4096"},
	{"new connections that wait", "3 s", "cmd/internal/server/admission", "maxWait = 3 * time.Second"},
	{"grace period", "1 min", "core/session/grace", "Max = time.Minute"},
	{"TLS handshakes per second", "500", "adapters/nats/internal/embedded", "handshakesPerProcessor = 500"},
	{"leases", "10,000,000", "sdk", "MaxLeasesAtLevel4 = 10_000_000"},
	{"time to live", "9,000,000,000 s", "sdk", "MaxLeaseTTLAtLevel4 = 9_000_000_000_000"},
	{"## Requests and nodes", "10 s", "core/session/leasetime", "noteFirst = 10_000"},
	{"leases", "4 KiB", "core/state/tree", "maxLeaseACLBytes = 4 << 10"},
	{"## Quotas", "64 bytes per node", "core/state/tree", "nodeCost = 64"},
	{"## Quotas", "2 KiB per node", "core/state/tree", "ordinaryMeta = 2 << 10"},
	{"## Quotas", "16 KiB", "core/state/tree", "spareMeta = 16 << 10"},
	{"nodes that a transaction", "65,536", "sdk", "MaxTransactionNodes = 65_536"},
	{"time to join", "30 s", "core", "setDefault(&c.JoinTime, 30*time.Second)"},
	{"time for a member to answer", "400 ms", "core", "surveyTime = 400 * time.Millisecond"},
	{"fuel to start", "1,000,000,000", "wasm", "startFuel = 1_000_000_000"},
	{"reads of other nodes", "10,000", "core/admit", "maxReads = 10_000"},
	{"reads of other nodes", "1 MiB", "core/admit", "maxPaths = 1 << 20"},
	{"reason for a refusal", "512 bytes", "wasm", "maxReason = 512"},
	{"bytes that a policy", "256 more", "core/state/history", "entryCost = 256"},
	{"one gRPC message", "4 MiB", "sdk/plugin", "maxPacket = 4 << 20"},
	{"one gRPC message", "96 MiB", "sdk/plugin", "maxFrame = 96 << 20"},
}

// TestLimitsAreThoseOfTheSource: limits without a key are constants. A constant that has changed is wrong here and in
// limits.md, access.md or core/DESIGN.md.
func TestLimitsAreThoseOfTheSource(t *testing.T) {
	rows := slices.Concat(limitRows(t, "limits"), limitRows(t, "access"), limitRows(t, coreDesign))
	p, _ := readPage("limits")
	for _, limit := range fixedLimits {
		if !packageHas(t, limit.dir, limit.source) {
			t.Errorf("%s has no %q any more: correct it here, and %q in the tables of limits", limit.dir, limit.source, limit.text)
		}
		said := strings.HasPrefix(limit.text, "## ") &&
			strings.Contains(strings.Join(strings.Fields(section(p.Text, limit.text)), " "), " "+limit.number)
		for _, row := range rows {
			said = said || strings.HasPrefix(strings.ToLower(row[1]), " "+strings.ToLower(limit.text)) &&
				strings.Contains(strings.Join(row, "|"), " "+limit.number)
		}
		if !said {
			t.Errorf("limits.md, access.md and core/DESIGN.md have no row or section %q with %s", limit.text, limit.number)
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

// TestLimitsByMemory generates the numbers in the tables that have a column for each size of member.
func TestLimitsByMemory(t *testing.T) {
	sizes := []int64{512 << 20, 2 << 30, 4 << 30, 8 << 30}
	cells := map[string]string{"Memory limit of a member": " 512 MiB | 2 GiB | 4 GiB | 8 GiB |"}
	for _, size := range sizes {
		for name, value := range limitsByMemory(t, size) {
			cells[name] += " " + value + " |"
		}
	}
	pages := map[string]string{"limits": pageSource(t, "limits"), coreDesign: pageSource(t, coreDesign)}
	for name, values := range cells {
		row := regexp.MustCompile(fmt.Sprintf(`(?m)^(\| %s \|)([^|\n]*\|){%d}`, regexp.QuoteMeta(name), len(sizes)))
		if !row.MatchString(pages["limits"] + pages[coreDesign]) {
			t.Errorf("neither limits.md nor core/DESIGN.md has a row %q with %d sizes", name, len(sizes))
		}
		for page, text := range pages {
			pages[page] = row.ReplaceAllString(text, "${1}"+values)
		}
	}
	for page, text := range pages {
		expectPageText(t, page, text)
	}
}

// idleRuntime is a memlimit.Runtime with an empty heap.
type idleRuntime struct{}

func (idleRuntime) GivenLimit() int64     { return 0 }
func (idleRuntime) SetLimit(int64)        {}
func (idleRuntime) Heap() (int64, uint64) { return 0, 0 }
func (idleRuntime) Collect()              {}

// limitsByMemory returns the limits of a member with a memory limit, by the first cell of their rows. It calls the server's
// code where that is exported. It repeats each other formula, and fails if the source no longer has that formula.
func limitsByMemory(t *testing.T, limit int64) map[string]string {
	watch := func(nats bool) *memlimit.Watcher {
		return memlimit.New(memlimit.Config{
			Limit: limit, NATS: nats, Root: fstest.MapFS{}, Runtime: idleRuntime{}, Logger: slog.New(slog.DiscardHandler),
		})
	}
	as := func(value int64, dir string, formulas ...string) int64 {
		for _, formula := range formulas {
			if !packageHas(t, dir, formula) {
				t.Errorf("%s no longer has %q: correct the formula in this test", dir, formula)
			}
		}
		return value
	}
	count := func(n int64) string { return readable(fmt.Sprint(n)) }
	size := func(bytes int64) string { return count((bytes+1<<19)>>20) + " MiB" }

	member := watch(true)
	capacity, nats := member.Budget(0).Steady, member.NATSLimit()
	clients := as(limit/4, "core", "budget.New(cmp.Or(cfg.ClientMemory, n.memory.own.Load().Limit/4")
	client := budget.New(clients).ClientLimit()
	read := as(capacity/2*5-capacity, "core", "capacity/2*5-min(g.gate.Data(), capacity)")
	past := as(capacity/4, "core/keys/revisions", "min(k.cfg.Capacity/4")
	const connected, holdings = "core/limits/gate", "core/session/holdings"
	sessions := as(clients/(32<<10), connected, "connectedBytes = 32 << 10", "max(clientMemory/connectedBytes, minConnected)")
	return map[string]string{
		"All data (the capacity)":     size(capacity),
		"Capacity with NATS disabled": size(watch(false).Budget(0).Steady),
		"Reserve":                     size(as(capacity/10, "core/limits/storage", "reserveShare = 10")),
		"Leases of a user":            size(as(capacity/10, holdings, "UserShare = 10")),
		"Leases of a group of users":  size(as(capacity/2, holdings, "GroupShare = 2")),
		"Change log in memory":        size(member.FitFeed(feed.Default().Bytes)),
		"Instances of all modules":    size(int64(member.InstanceBytes())),
		"Largest possible write":      size(as(min(limit/16, wire.HighestFrameLimit), "core/limits/gate", "copies = 16")),

		"Memory for all clients":              size(clients),
		"Memory for one client":               size(client),
		"Memory for all watches":              size(as(clients/4*3, "sdk/budget", "return b.limit / 4 * 3")),
		"Large requests and replies together": size(as(read/3, "core", "math.MaxInt64)) / 3")),
		"New sessions of a user":              count(as(limit/64/(32<<10), connected, "smallShare = 64")),
		"Reconnecting sessions of a user":     count(as(sessions+sessions/2, connected, "share+share/2")),

		"Calls and watchers of a connection":            size(as(client/2, "adapters/etcd/internal/client", "limit := c.all.budget.ClientLimit() / 2")),
		"Watchers and streams of all users":             size(as(clients/4*3, "adapters/etcd/internal/client", "memory.Limit()/4*3")),
		"One reply":                                     size(as(min(2*clients, read), "adapters/etcd/internal/client", "min(2*c.all.budget.Limit()")),
		"Changed keys in a read at an earlier revision": size(as(past/2*5, "core/keys/revisions", "pastRoom() / 2 * 5")),
		"Revision index in memory": size(as(min(capacity/16, 64<<20), "core/keys/revisions",
			"indexPerCapacity = 16", "maxIndexMemory = 64 << 20")),

		"Memory set aside for NATS": size(as(min(limit/4, 512<<20), "cmd/internal/system/memlimit",
			"min(b.limit/4, mostNATS)", "mostNATS = 512 * mib")),
		"Account streams in the cluster": count(as(min(limit/(8<<20), access.MaxStreams), "core", "limitPerStream = 8 << 20")),
		"Account streams of a user": count(as(min(limit/(128<<20)-1, access.MaxAccountStreams), "core",
			"limitPerBusyStream = 128 << 20", "limit/limitPerBusyStream-1")),
		"Subjects of the shared stream":   size(as(nats/2, "adapters/nats", "sharedSubjectShare = 2")),
		"Subjects of an account stream":   size(as(nats/8, "adapters/nats", "accountSubjectShare = 8")),
		"Subjects of all account streams": size(as(nats/4, "adapters/nats", "allAccountsSubjectShare = 4")),
		"Unread messages of all clients":  size(as(nats/2, "adapters/nats/internal/embedded", "debug.SetMemoryLimit(-1)/2")),
		"Replies to accounts":             size(as(nats/8, "adapters/nats/internal/replies", "debug.SetMemoryLimit(-1)/8")),

		"One delete in the change log":         size(feed.Room(feed.Limits{Capacity: capacity}, capacity)),
		"One delete that a rule validates":     size(feed.Room(feed.Limits{Capacity: capacity}, capacity)),
		"One transaction for NATS or a plugin": size(limit / memlimit.FeedShare),
	}
}
