package monitor

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/grove-coordination/grove/adapters/internal/outsider"
	"github.com/grove-coordination/grove/adapters/zookeeper/internal/stats"
	"github.com/grove-coordination/grove/sdk"
)

// word describes a four-letter word.
type word struct {
	write        func(*report) // writes the answer; nil for a word that Grove does not answer
	always       bool          // is answered even while the host does not serve
	local        bool          // shows only that the process runs, so the host is not asked
	resets       bool          // resets counters
	lists        bool          // lists all sessions, which can take much memory and time
	levels       bool          // asks the other members for their feature levels
	surveys      bool          // asks the other members for their states and feature levels
	showsClients bool          // shows sessions or addresses, so it is off by default where clients must log in
}

// words has all words of ZooKeeper, and Grove's own memb. The words without an answer are about the trace mask and the tree
// digests of a Java server. Grove refuses them as ZooKeeper refuses a word that is not in its whitelist.
var words = map[string]word{
	"conf": {write: (*report).conf, levels: true},
	"cons": {write: (*report).cons, showsClients: true},
	"crst": {write: (*report).crst, resets: true},
	"dirs": {write: (*report).dirs},
	"dump": {write: (*report).dump, lists: true},
	"envi": {write: (*report).envi, always: true},
	"isro": {write: (*report).isro, always: true},
	"memb": {write: (*report).memb, always: true, surveys: true},
	"mntr": {write: (*report).mntr},
	"ruok": {write: (*report).ruok, local: true},
	"srst": {write: (*report).srst, resets: true},
	"srvr": {write: (*report).srvr},
	"stat": {write: (*report).stat, showsClients: true},
	"wchc": {write: (*report).wchc, lists: true},
	"wchp": {write: (*report).wchp, lists: true},
	"wchs": {write: (*report).wchs, lists: true},

	"gtmk": {}, "hash": {}, "stmk": {},
}

// IsWord reports whether text is a four-letter word, even one that is refused.
func IsWord(text string) bool {
	_, ok := words[text]
	return ok
}

// CheckWords returns an error unless each element of list is a word that has an answer, or "*".
func CheckWords(list []string) error {
	for _, text := range list {
		if text != "*" && words[text].write == nil {
			return fmt.Errorf("%q is not a four-letter word that this server answers: use %s or *", text, strings.Join(supported(), " "))
		}
	}
	return nil
}

// supported returns the words that have an answer, sorted.
func supported() []string {
	return slices.DeleteFunc(slices.Sorted(maps.Keys(words)), func(text string) bool { return words[text].write == nil })
}

// DefaultWords returns the words that neither reset nor list. Every client may send a word, and a list of a million watches
// takes half a gigabyte.
func DefaultWords() []string {
	return slices.DeleteFunc(supported(), func(text string) bool { return words[text].resets || words[text].lists })
}

// Whitelist maps each word that a port answers to true.
type Whitelist map[string]bool

// WhitelistConfig has the settings that decide which words a port answers.
type WhitelistConfig struct {
	Words         []string // as CheckWords accepts them; nil for the default
	RequiresLogin bool     // clients must log in
	ReadOnly      bool     // the host opens read-only sessions
	HasDataDir    bool     // the data directory is known
}

// NewWhitelist returns the words that a port answers.
func NewWhitelist(cfg WhitelistConfig) Whitelist {
	wanted := cfg.Words
	switch {
	case wanted == nil:
		wanted = slices.DeleteFunc(DefaultWords(), func(text string) bool { return cfg.RequiresLogin && words[text].showsClients })
	case slices.Contains(wanted, "*"):
		wanted = supported()
	}
	list := make(Whitelist)
	for _, text := range wanted {
		list[text] = text != "dirs" || cfg.HasDataDir
	}
	// ZooKeeper too answers these whatever the list says. Scripts such as zkServer.sh send srvr, and a client with a read-only
	// session sends isro to find a server that accepts writes.
	list["srvr"] = true
	list["isro"] = list["isro"] || cfg.ReadOnly
	list["memb"] = true // it shows addresses only if conf is in the list
	return list
}

// ZooKeeper sends these texts instead of an answer.
const (
	notAllowed = "%s is not executed because it is not in the whitelist.\n"
	notServing = "This ZooKeeper instance is not currently serving requests\n"
)

// Answer returns the text to send for a four-letter word, which may be a refusal. asker is the connection that sent the
// word.
func (m *Monitor) Answer(ctx context.Context, host sdk.Host, text string, asker *stats.Conn) string {
	word := words[text]
	if !m.cfg.Words[text] {
		return fmt.Sprintf(notAllowed, text)
	}
	r := report{cfg: &m.cfg, port: m.port, counters: []*stats.Port{m.counters}, asker: asker}
	if word.local {
		word.write(&r)
		return r.String()
	}
	ctx, cancel := context.WithTimeout(ctx, m.cfg.Timeout)
	defer cancel()
	r.fetchStatus(ctx, host)
	if !r.status.Serving && !word.always && (!m.cfg.ReadOnly || r.outage == sdk.OutageRetired) {
		return notServing
	}
	r.conns = m.port.Connections()
	if word.lists {
		m.listing.Lock()
		defer m.listing.Unlock()
		var err error
		r.sessions, err = outsider.Host{Host: host}.Sessions(ctx) // a word has no login
		if err != nil {
			return notServing
		}
	}
	if word.levels {
		r.fetchLevels(ctx, host)
	}
	if word.surveys {
		r.fetchMembers(ctx, host)
	}
	word.write(&r)
	return r.String()
}

// fetchStatus gets the status of a host, and the outage of a host that does not serve.
func (r *report) fetchStatus(ctx context.Context, host sdk.Host) {
	r.status = hostStatus(ctx, host)
	if r.status.Serving {
		return
	}
	// No member is in the state "unknown", so the call returns at once.
	if outage, err := host.AwaitOutage(ctx, "unknown"); err == nil {
		r.outage = outage
	}
}
