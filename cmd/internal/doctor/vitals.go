package doctor

import (
	"slices"
	"time"

	"github.com/grove-coordination/grove/cmd/internal/access/clientcerts"
	"github.com/grove-coordination/grove/cmd/internal/access/openid"
	"github.com/grove-coordination/grove/plugins"
)

// Vitals holds what a server says about its own health.
type Vitals struct {
	Version    string    `json:"version"`
	Instance   string    `json:"instance"` // identifies the server's process
	Time       time.Time `json:"time"`     // of the server's clock
	Started    time.Time `json:"started_at,omitzero"`
	Serving    bool      `json:"serving"`
	Warnings   []string  `json:"warnings,omitempty"`
	DiskFree   *uint64   `json:"disk_free_bytes,omitempty"` // nil if it is not known
	FileUsage  float64   `json:"file_usage"`                // open files as a fraction of the limit
	LastBackup time.Time `json:"last_backup,omitzero"`

	ContinuousBackups []ContinuousBackup `json:"continuous_backups,omitempty"`

	Integrity     *Integrity `json:"integrity,omitempty"`      // nil if the member has not answered
	DamagedModule bool       `json:"damaged_module,omitempty"` // a compiled validator was damaged in the last hour

	Zxid int64 `json:"zxid,omitempty"`

	ChangeLog ChangeLog `json:"change_log,omitzero"`

	Accounts Accounts `json:"accounts,omitzero"`
	Logins   *Logins  `json:"logins,omitempty"` // nil if the member has not answered

	ClientCertificates []clientcerts.Certificate `json:"client_certificates,omitempty"` // in use at this member, and about to expire

	Certificates []Certificate `json:"certificates,omitempty"`
	Exposed      []string      `json:"exposed,omitempty"`      // the keys of the ports that accept strangers from other machines
	EtcdExposed  bool          `json:"etcd_exposed,omitempty"` // etcd.listen does, which ACLs cannot make up for
	Open         []string      `json:"open,omitempty"`         // those of /, /grove and its directories that every client can change
	Rules        []Rule        `json:"rules,omitempty"`        // the validators; those that work may be missing
	Frontends    []Frontend    `json:"frontends,omitempty"`
	Reload       Reload        `json:"reload,omitzero"`
	Logs         Logs          `json:"logs,omitzero"`
	Load         Load          `json:"load,omitzero"`
	Encryption   Encryption    `json:"encryption,omitzero"`

	Providers []openid.State `json:"oidc_providers,omitempty"`

	SharedHashes map[string]string `json:"shared_hashes,omitempty"` // only between members, see CompareSettings; the last release sends none
}

// Reload holds the outcome of the last reload of the configuration. It lacks the error, which can quote a password.
type Reload struct {
	Failed      bool     `json:"failed,omitempty"`
	NeedRestart []string `json:"need_restart,omitempty"` // changed keys that are not in force
}

// Rule holds the faults of a validator. Its JSON keys are those of the admin port's page /validators.
type Rule struct {
	Name        string `json:"name"`
	Error       string `json:"error,omitempty"`
	Quarantined int64  `json:"quarantined,omitempty"`
	LastFault   string `json:"last_fault,omitempty"`
	Weak        string `json:"weak,omitempty"`
	Upgradable  bool   `json:"upgradable,omitempty"`
	Accepted    bool   `json:"accepted,omitempty"` // the author has accepted Weak; vitals leave those weaknesses out
	Failing     bool   `json:"failing,omitempty"`
	NearLimit   string `json:"near_limit,omitempty"`

	Unreadable bool `json:"-"` // see NameRules
}

// Frontend holds the state of a plugin. Its JSON keys are those of the admin port's page /status.
type Frontend struct {
	Name      string `json:"name"`
	State     string `json:"state"`
	Warning   string `json:"warning,omitempty"`
	LastError string `json:"last_error,omitempty"`
	CrashLoop bool   `json:"crash_loop,omitempty"`
	Resting   bool   `json:"resting,omitempty"` // no client has used its shared NATS stream

	Trusted    bool   `json:"trusted,omitempty"`    // its entry turns the sandbox off
	Unconfined string `json:"unconfined,omitempty"` // why it has no complete sandbox, although it is not trusted

	Build     string          `json:"build,omitempty"`     // the SHA-256 of its program; only in /vitals
	Consumers []ConsumerFault `json:"consumers,omitempty"` // only in /vitals
}

// Probe holds the result of asking one member for its vitals.
type Probe struct {
	ID          string        `json:"id"`
	Error       string        `json:"error,omitempty"`   // why the vitals are missing
	Help        string        `json:"-"`                 // what to do about Error; "" for the usual advice
	ClockOffset time.Duration `json:"clock_offset_ns"`   // how far the member's clock is ahead of the one that asked
	Partial     bool          `json:"partial,omitempty"` // see Redacted

	Differs map[string][]string `json:"differs,omitempty"` // the members with the usual value, by shared setting

	Vitals
}

// Starting reports whether a frontend of the member is starting.
func (p Probe) Starting() bool {
	return slices.ContainsFunc(p.Frontends, func(f Frontend) bool { return f.State == plugins.Starting })
}

// These texts replace those that Redacted removes.
const (
	withheld       = "only an administrator sees the reason"
	withheldFault  = "'grove validator denials' shows the reason to those who manage the rule"
	withheldOfRule = "'grove validator status' shows the reason to those who manage the rule"
)

// replaced returns the substitute for a text, or "" for an empty text.
func replaced(text, substitute string) string {
	if text == "" {
		return ""
	}
	return substitute
}

// Redacted returns a copy for a caller that is no superuser. It lacks the names of validators, users and certificates, and
// the texts of validators and frontends, which can quote paths, data and passwords.
func (p Probe) Redacted() Probe {
	hide := func(text string) string { return replaced(text, withheld) }
	p.Partial = true
	p.Rules, p.Frontends, p.Certificates = slices.Clone(p.Rules), slices.Clone(p.Frontends), slices.Clone(p.Certificates)
	p.Accounts.Hidden.First, p.Accounts.Hashed.First, p.Accounts.Expiring = nil, nil, nil
	p.Accounts.hideOwners()
	for i, r := range p.Rules {
		p.Rules[i] = Rule{
			Error: replaced(r.Error, withheldOfRule), Quarantined: r.Quarantined, LastFault: replaced(r.LastFault, withheldFault),
			Weak: replaced(r.Weak, withheldOfRule), Failing: r.Failing, NearLimit: replaced(r.NearLimit, withheldOfRule),
		}
	}
	for i, f := range p.Frontends {
		p.Frontends[i] = Frontend{
			Name: f.Name, State: f.State, CrashLoop: f.CrashLoop, Resting: f.Resting, Build: f.Build,
			Warning: hide(f.Warning), LastError: hide(f.LastError), Consumers: withoutOwners(f.Consumers),
		}
	}
	for i := range p.Certificates {
		p.Certificates[i].Subject = ""
	}
	p.ClientCertificates = slices.Clone(p.ClientCertificates)
	for i := range p.ClientCertificates {
		p.ClientCertificates[i].Subject = ""
	}
	p.Providers = slices.Clone(p.Providers)
	for i := range p.Providers {
		p.Providers[i].Problem = hide(p.Providers[i].Problem)
	}
	return p
}
