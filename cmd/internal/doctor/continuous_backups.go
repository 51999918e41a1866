package doctor

import (
	"maps"
	"slices"
	"time"
)

// maxBackupLag is the lag at which a continuous backup causes a warning. The alert GroveBackupLags has the same threshold.
const maxBackupLag = 5 * time.Minute

// beforeRestore is the name under which a restored cluster waits for its first continuous backup.
const beforeRestore = "before-restore"

// ContinuousBackup says how far one 'grove backup follow' is.
type ContinuousBackup struct {
	Name      string    `json:"name"`
	At        time.Time `json:"at"` // its store has all changes up to this time; unless Confirmed, it began at this time
	Confirmed bool      `json:"confirmed"`
}

// checkContinuousBackups checks each continuous backup by the newest report that a member knows.
func checkContinuousBackups(found *Findings, probes []Probe) {
	newest, lags := make(map[string]ContinuousBackup), make(map[string]time.Duration)
	for i := range probes {
		for _, b := range probes[i].ContinuousBackups {
			if b.At.After(newest[b.Name].At) {
				newest[b.Name], lags[b.Name] = b, probes[i].Time.Sub(b.At)
			}
		}
	}
	for _, name := range slices.Sorted(maps.Keys(newest)) {
		help := "read the log of 'grove backup follow'; if it has ended on purpose, run: grove backup forget " + name
		switch lag := lags[name]; {
		case name == beforeRestore && !newest[name].Confirmed:
			found.warn("backup", "start 'grove backup follow'; if this cluster needs none, run: grove backup forget "+name,
				"the continuous backup has not resumed since the restore")
		case lag < -maxBackupLag:
			found.warn("backup", help, "the continuous backup %s last reported to a member whose clock was ahead", name)
		case lag > maxBackupLag && !newest[name].Confirmed:
			found.warn("backup", help, "the continuous backup %s began %s ago, and has confirmed nothing", name, span(lag))
		case lag > maxBackupLag:
			found.warn("backup", help, "the continuous backup %s has stopped or lags: it is %s behind", name, span(lag))
		case !newest[name].Confirmed:
			found.ok("backup", "the continuous backup %s has begun, and has confirmed nothing yet", name)
		default:
			found.ok("backup", "the continuous backup %s is %s behind", name, span(max(lag, 0)))
		}
	}
}
