package doctor

import (
	"cmp"
	"slices"
	"strings"
	"time"

	"github.com/grove-coordination/grove/sdk"
)

// A value beyond one of these thresholds causes a warning.
const (
	maxClockDrift = 2 * time.Second // between two clocks, which may be read with a resolution of one second
	maxFileUsage  = 0.8             // fraction of the limit of open files
	maxBackupAge  = 48 * time.Hour
)

func checkProbes(found *Findings, probes []Probe) {
	var least, most *Probe
	for i := range probes {
		p := &probes[i]
		if p.Error != "" {
			help := cmp.Or(p.Help, "if this lasts, read the member's log, and check that its admin port is reachable")
			found.warn("admin", help, "%s could not be checked: %s", p.ID, p.Error)
			continue
		}
		if least == nil || p.ClockOffset < least.ClockOffset {
			least = p
		}
		if most == nil || p.ClockOffset > most.ClockOffset {
			most = p
		}
		checkShortages(found, p)
		checkIntegrity(found, p)
		checkChangeLog(found, p)
		if p.FileUsage > maxFileUsage {
			found.warn("files", "raise the limit of open files (ulimit -n, LimitNOFILE)", "%s has %.0f %% of its file descriptors in use", p.ID, 100*p.FileUsage)
		}
		checkRules(found, p)
		checkFrontends(found, p, JustStarted(probes))
		checkAccess(found, p)
		checkReload(found, p)
		checkSharedSettings(found, p)
		checkLogs(found, p)
		checkLoad(found, p)
		checkProviders(found, p)
	}
	if least != nil && most.ClockOffset-least.ClockOffset > maxClockDrift {
		found.warn("clocks", "run timedatectl on both machines", "the clock of %s is %v ahead of that of %s", most.ID, (most.ClockOffset - least.ClockOffset).Round(time.Second), least.ID)
	}
	if least == nil {
		return
	}
	found.okIfNone("clocks", "the clocks agree")
	confirmDisks(found, probes)
	confirmIntegrity(found, probes)
	found.okIfNone("memory", "there is memory for more data")
	found.okIfNone("files", "there are file descriptors for more connections")
	checkWeakRules(found, probes)
	found.okIfNone("validators", "no validator fails")
	checkJetStream(found, probes)
	confirmFrontends(found, probes)
	noteMixedBuilds(found, probes)
	checkConsumers(found, probes)
	confirmProviders(found, probes)
	checkMemberCertificates(found, probes)
	checkBackup(found, probes)
	checkContinuousBackups(found, probes)
	noteZxidLead(found, most)
	checkEncryption(found, probes)
	confirmAccess(found, probes)
	checkLogins(found, probes)
	checkAccounts(found, probes)
}

// checkShortages reports the warnings of a member. A lack of disk space or memory is a problem once the cluster refuses
// writes, or the member pauses.
func checkShortages(found *Findings, p *Probe) {
	for _, warning := range p.Warnings {
		report := found.warn
		if strings.HasSuffix(warning, sdk.OnlyDeletes) || strings.HasSuffix(warning, sdk.Paused) {
			report = found.fail
		}
		if text, ok := strings.CutPrefix(warning, "members: "); ok {
			help := "grove manual cluster"
			if strings.Contains(text, "StatefulSet") {
				help = "grove manual kubernetes"
			}
			report("members", help, "%s: %s", p.ID, text)
		} else if strings.HasPrefix(warning, "little memory") {
			report("memory", "delete nodes or raise the limit, see 'grove manual troubleshooting'", "%s: %s", p.ID, warning)
		} else {
			report("disk", "free up disk space, or see 'grove manual troubleshooting'", "%s: %s", p.ID, warning)
		}
	}
}

// confirmDisks records the check of the disks as passed, with the member that has the least space, unless it has a finding.
func confirmDisks(found *Findings, probes []Probe) {
	var fullest *Probe
	for i := range probes {
		if p := &probes[i]; p.DiskFree != nil && (fullest == nil || *p.DiskFree < *fullest.DiskFree) {
			fullest = p
		}
	}
	if fullest == nil {
		found.okIfNone("disk", "the disks have free space")
		return
	}
	found.okIfNone("disk", "the disks have free space: %s has the least, %d MiB", fullest.ID, *fullest.DiskFree>>20)
}

func checkRules(found *Findings, p *Probe) {
	if p.DamagedModule {
		found.warn("validators", "check the disk of this member", "%s: a compiled validator was damaged, and is compiled again", p.ID)
	}
	for _, rule := range p.Rules {
		name, help := rule.describe()
		switch {
		case rule.Quarantined != 0:
			found.fail("validators", help, "%s: %s is quarantined: %s", p.ID, name, strings.TrimSpace(rule.LastFault))
		case rule.Error != "":
			found.fail("validators", help, "%s: %s does not run: %s", p.ID, name, rule.Error)
		case rule.Failing:
			found.warn("validators", help, "%s: %s has failed in the last hour: %s", p.ID, name, cmp.Or(rule.LastFault, "it did not run"))
		case rule.NearLimit != "":
			found.warn("validators", help+"; 'grove manual limits' says which limits you can raise",
				"%s: %s has come near a limit in the last hour: %s", p.ID, name, rule.NearLimit)
		}
	}
}

// describe returns what a finding calls a validator, and the command that tells more.
func (r Rule) describe() (name, help string) {
	if r.Name == "" {
		return "a validator", "grove validator status"
	}
	if space, ok := strings.CutSuffix(r.Name, ":"); ok {
		return "a validator of the space " + space, "grove validator status"
	}
	if space, _, ok := strings.Cut(r.Name, ":"); ok {
		return "a validator of the space " + space + " (" + r.Name + ")", "grove validator status " + r.Name
	}
	return "the validator " + r.Name, "grove validator status " + r.Name
}

// checkWeakRules reports each rule that checks less than it seems to. It does so once, because all members have the same
// rules.
func checkWeakRules(found *Findings, probes []Probe) {
	seen := map[string]bool{}
	for i := range probes {
		for _, rule := range probes[i].Rules {
			if rule.Weak == "" || seen[rule.Name] {
				continue
			}
			seen[rule.Name] = true
			name, _ := rule.describe()
			var help string
			switch {
			case rule.Unreadable:
				found.warn("validators", askAdministrator, "%s%s checks less than it seems to", name, notYours)
				continue
			case rule.lacksName():
				help = "grove validator status"
			case rule.Upgradable:
				help = "grove validator upgrade " + rule.Name
			default:
				help = "grove validator show " + rule.Name + ", then correct the rule and install it again"
			}
			found.warn("validators", help, "%s checks less than it seems to: %s", name, rule.Weak)
		}
	}
}

// checkBackup checks the age of the newest backup that a member knows. A cluster that never had one passes, because it may
// be a trial.
func checkBackup(found *Findings, probes []Probe) {
	var newest *Probe
	for i := range probes {
		if p := &probes[i]; p.Error == "" && (newest == nil || p.LastBackup.After(newest.LastBackup)) {
			newest = p
		}
	}
	if newest == nil {
		return
	}
	const help = "grove manual backup"
	switch age := newest.Time.Sub(newest.LastBackup); {
	case newest.LastBackup.IsZero():
		found.add("backup", OK, help, "no backup is known yet", nil)
	case age > maxBackupAge:
		found.warn("backup", help, "the last backup is %s old", span(age))
	default:
		found.ok("backup", "the last backup is %s old", span(age))
	}
}

// checkReload warns if a member runs with other settings than its files have. Its next start may then fail.
func checkReload(found *Findings, p *Probe) {
	switch {
	case p.Reload.Failed:
		found.warn("settings", "read the log of this member", "%s: the last reload has failed, and the old settings still apply", p.ID)
	case len(p.Reload.NeedRestart) > 0:
		found.warn("settings", "restart this member", "%s: changed settings need a restart: %s", p.ID, strings.Join(p.Reload.NeedRestart, ", "))
	}
}

// checkAccess warns if strangers on other machines can change the root, Grove's own nodes or etcd's keys through a member.
// It also warns on loopback if /grove is closed only in part, because an operator closes it before opening a port.
func checkAccess(found *Findings, p *Probe) {
	switch open := strings.Join(p.Open, " and "); {
	case len(p.Exposed) > 0 && len(p.Open) > 0:
		found.warn("access", "grove manual security", "%s listens beyond loopback (%s), and every client can change %s",
			p.ID, strings.Join(p.Exposed, ", "), open)
	case slices.ContainsFunc(p.Open, func(path string) bool { return strings.HasPrefix(path, sdk.GroveRoot+"/") }):
		found.warn("access", "grove manual security", "/grove is closed, but every client of %s can change %s", p.ID, open)
	}
	if p.EtcdExposed {
		warnOfExposedEtcd(found, p.ID+": ")
	}
}

// warnOfExposedEtcd adds a warning whose text begins with prefix.
func warnOfExposedEtcd(found *Findings, prefix string) {
	found.warn("access", "set auth.require_login, or etcd.tls to want or need, see 'grove manual etcd-reference'",
		"%setcd.listen is beyond loopback, and clients without a certificate can read and write all keys that need no login", prefix)
}

// confirmAccess records the check of the access as passed, if it has no finding and every probe has the facts for it.
func confirmAccess(found *Findings, probes []Probe) {
	if !slices.ContainsFunc(probes, func(p Probe) bool { return p.Error != "" || !p.Serving }) {
		found.okIfNone("access", "anonymous clients on other machines cannot change / or /grove")
	}
}
