package health

import (
	"context"
	"encoding/json"
	"net"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"github.com/grove-coordination/grove/cmd/internal/access/clientcerts"
	"github.com/grove-coordination/grove/cmd/internal/access/openid"
	"github.com/grove-coordination/grove/cmd/internal/access/own"
	"github.com/grove-coordination/grove/cmd/internal/config"
	"github.com/grove-coordination/grove/cmd/internal/doctor"
	"github.com/grove-coordination/grove/core"
	"github.com/grove-coordination/grove/core/admit"
	"github.com/grove-coordination/grove/core/state/history"
	"github.com/grove-coordination/grove/plugins"
	"github.com/grove-coordination/grove/sdk"
)

// Server has the parts of a running server that a Reporter reads.
type Server struct {
	Node         *core.Node
	Version      string
	Instance     string
	Exposed      []string // see Exposed
	EtcdExposed  bool
	Certificates *Certificates
	Modules      *DamagedModules
	Plugins      func() []plugins.State
	Reported     func() map[string][]sdk.Metric   // the plugins' own metrics; nil: none
	FileUsage    func() float64                   // returns the open files as a fraction of the limit
	Logs         func() doctor.Logs               // nil: they have no problems
	Accounts     func() doctor.Accounts           // nil: none
	Encryption   func() doctor.Encryption         // nil: none
	Providers    func() []openid.State            // nil: none
	Load         func() doctor.Load               // nil: none
	Clients      func() []clientcerts.Certificate // nil: none

	started time.Time // set by Reporter.Start
}

// Reporter describes the health of this server. It exists before the core, because the core answers other members while it
// opens. Many goroutines may use it.
type Reporter struct {
	server atomic.Pointer[Server]
	reload atomic.Pointer[doctor.Reload]
	logins atomic.Pointer[doctor.Logins]
	shared atomic.Pointer[map[string]string]
}

// NoteReload records the outcome of a reload of the configuration.
func (r *Reporter) NoteReload(outcome doctor.Reload) { r.reload.Store(&outcome) }

// NoteConfig records the open ports and the shared settings of the configuration that is in force.
func (r *Reporter) NoteConfig(cfg *config.Config) {
	r.logins.Store(doctor.ExamineLogins(cfg))
	hashes := cfg.SharedHashes()
	if old := r.shared.Load(); old != nil && (*old)[config.SecretKey] != "" { // a reload does not read that file
		hashes[config.SecretKey] = (*old)[config.SecretKey]
	}
	r.shared.Store(&hashes)
}

// Start gives the reporter its server. Until then Encode returns nothing, and Vitals must not be called.
func (r *Reporter) Start(s Server) {
	s.started = time.Now().UTC()
	r.server.Store(&s)
}

// Encode returns the vitals for another member.
func (r *Reporter) Encode() []byte {
	if r.server.Load() == nil {
		return nil
	}
	text, _ := json.Marshal(r.Vitals()) // after an error the other member gets no answer, and says so
	return text
}

// Vitals returns the present health of the server. Apart from SharedHashes, it has nothing private that the admin port's
// other pages lack.
func (r *Reporter) Vitals() doctor.Vitals {
	s := r.server.Load()
	status, _ := s.Node.Status(context.Background()) // the core returns its own status without an error
	measured := s.Node.Vitals()
	v := doctor.Vitals{
		Version: s.Version, Instance: s.Instance, Started: s.started, Serving: status.Serving, Warnings: status.Warnings,
		FileUsage: s.FileUsage(), LastBackup: measured.LastBackup, Certificates: s.Certificates.List(), Exposed: s.Exposed,
		EtcdExposed: s.EtcdExposed, DamagedModule: s.Modules.isRecent(),
		Zxid: status.Zxid, Logins: r.logins.Load(),
	}
	s.Node.ContinuousBackups(func(name string, at time.Time, confirmed bool) {
		v.ContinuousBackups = append(v.ContinuousBackups, doctor.ContinuousBackup{Name: name, At: at, Confirmed: confirmed})
	})
	if s.Encryption != nil {
		v.Encryption = s.Encryption()
	}
	if s.Clients != nil {
		v.ClientCertificates = s.Clients()
	}
	if s.Providers != nil {
		v.Providers = s.Providers()
	}
	if s.Accounts != nil {
		v.Accounts = s.Accounts()
	}
	v.ChangeLog = doctor.ChangeLog{Failure: measured.FeedFailure, Holes: measured.FeedHoles, Revisions: measured.KeyHistoryFailure}
	damage := s.Node.Integrity()
	v.Integrity = &doctor.Integrity{Found: damage.Found, Last: damage.Last, Unrepaired: damage.Unrepaired}
	if last := r.reload.Load(); last != nil {
		v.Reload = *last
	}
	if hashes := r.shared.Load(); hashes != nil {
		v.SharedHashes = *hashes
	}
	if s.Load != nil {
		v.Load = s.Load()
	}
	if s.Logs != nil {
		v.Logs = s.Logs()
	}
	if measured.DiskKnown {
		v.DiskFree = &measured.DiskFree
	}
	rules := s.Node.Rules()
	if status.Serving { // a server without a leader may not have applied its log yet
		v.Open = openNodes(s.Node.ACL, rules)
	}
	for _, rule := range rules {
		if rule.Accepted {
			rule.Weak = ""
		}
		if rule.Error != "" || rule.Quarantined != 0 || rule.Weak != "" || rule.Failing || rule.NearLimit != "" {
			isPrivate := !own.IsReadable(s.Node.ACL(admit.RulesRoot + "/" + rule.Name))
			v.Rules = append(v.Rules, publicRule(rule, s.Node.AccountCounts().Spaces > 0, isPrivate))
		}
	}
	var reported map[string][]sdk.Metric
	if s.Reported != nil {
		reported = s.Reported()
	}
	for _, p := range s.Plugins() {
		var build string
		if p.Usage != nil {
			build = p.Usage.Build
		}
		v.Frontends = append(v.Frontends, doctor.Frontend{
			Name: p.Name, State: p.State, Warning: p.Warning, LastError: p.LastError, CrashLoop: p.CrashLoop, Build: build,
			Resting: slices.ContainsFunc(reported[p.Name], isResting), Consumers: doctor.ConsumerFaults(reported[p.Name]),
			Trusted: p.Trusted, Unconfined: p.Unconfined,
		})
	}
	v.Time = time.Now().UTC()
	return v
}

// openNodes returns the nodes that configure the cluster and that every client can change. The nodes below /grove keep their
// ACLs when an operator closes /grove. An open rule is reported as its directory, because the result is public.
func openNodes(aclOf func(path string) []sdk.ACL, rules []admit.RuleStatus) []string {
	isOpen := func(path string) bool { return own.IsOpen(aclOf(path)) }
	hasOpenRule := slices.ContainsFunc(rules, func(rule admit.RuleStatus) bool { // roles protect the rules of a space
		return !strings.Contains(rule.Name, admit.SpaceMark) && isOpen(admit.RulesRoot+"/"+rule.Name)
	})
	paths := []string{"/", sdk.GroveRoot}
	if !isOpen(sdk.GroveRoot) {
		paths = append(paths, admit.RulesRoot, admit.ModuleRoot, history.Root, history.PoliciesRoot, sdk.GroveRoot+"/settings")
	}
	return slices.DeleteFunc(paths, func(path string) bool { return !isOpen(path) && (path != admit.RulesRoot || !hasOpenRule) })
}

func isResting(m sdk.Metric) bool { return m.Name == "nats_resting" && m.Value == 1 }

// publicRule returns what a client without a login may learn of a rule that fails.
func publicRule(rule admit.RuleStatus, hasSpaces, isPrivate bool) doctor.Rule {
	if hasSpaces && rule.LastFault != "" {
		rule.LastFault = "'grove validator status' shows it to those who may read the data"
	}
	if hasSpaces && rule.NearLimit != "" {
		rule.NearLimit = "'grove validator status' shows the limit to those who may read the rule"
	}
	if (hasSpaces || isPrivate) && rule.Weak != "" { // the cause can quote a pattern
		rule.Weak = "'grove validator status' shows the cause to those who may read the rule"
	}
	if rule.Error != "" && strings.Contains(rule.Name, admit.SpaceMark) {
		rule.Error = "'grove validator status' shows the cause to the team"
	}
	if space, _, marked := strings.Cut(rule.Name, admit.SpaceMark); marked && hasSpaces {
		rule.Name = space + admit.SpaceMark // the rest is the team's own
	}
	return doctor.Rule{
		Name: rule.Name, Error: rule.Error, Quarantined: rule.Quarantined, LastFault: rule.LastFault, Weak: rule.Weak, Upgradable: rule.Upgradable,
		Failing: rule.Failing, NearLimit: rule.NearLimit,
	}
}

// Ports holds the listeners for clients. A port that is switched off is nil.
type Ports struct {
	ZooKeeper, ZooKeeperTLS, HTTP, HTTPTLS net.Listener
}

// Exposed returns the keys of the ports that listen beyond loopback and accept a client without valid credentials.
func Exposed(cfg *config.Config, ports Ports) (keys []string) {
	open := cfg.OpenListeners()
	for _, port := range []struct {
		key      string
		listener net.Listener
		open     bool
	}{
		{"listen.zookeeper", ports.ZooKeeper, open.ZooKeeper},
		{"listen.zookeeper_tls", ports.ZooKeeperTLS, open.TLS},
		{"listen.http", ports.HTTP, open.HTTP},
		{"listen.http_tls", ports.HTTPTLS, open.TLS},
	} {
		if port.listener == nil || !port.open {
			continue
		}
		if address, ok := port.listener.Addr().(*net.TCPAddr); ok && !address.IP.IsLoopback() {
			keys = append(keys, port.key)
		}
	}
	return keys
}
