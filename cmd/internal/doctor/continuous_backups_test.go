package doctor

import (
	"testing"
	"time"
)

func TestDoctorChecksEachContinuousBackup(t *testing.T) {
	now := time.Now()
	old := now.Add(-6 * time.Minute)
	var found Findings
	checkContinuousBackups(&found, []Probe{
		{Vitals: Vitals{Time: now, ContinuousBackups: []ContinuousBackup{{"a", now, true}, {"b", old, true}, {"c", old, false}}}},
		{Vitals: Vitals{Time: now, ContinuousBackups: []ContinuousBackup{{"a", old, true}, {"d", now.Add(time.Hour), true}}}},
	})
	expect(t, found, "ok backup the continuous backup a is 0 min behind",
		"warning backup the continuous backup b has stopped or lags: it is 6 min behind",
		"warning backup the continuous backup c began 6 min ago, and has confirmed nothing",
		"warning backup the continuous backup d last reported to a member whose clock was ahead")
}

func TestDoctorWarnsAtOnceOfABackupThatHasNotResumed(t *testing.T) {
	now := time.Now()
	var found Findings
	checkContinuousBackups(&found, []Probe{{Vitals: Vitals{Time: now, ContinuousBackups: []ContinuousBackup{{beforeRestore, now, false}}}}})
	expect(t, found, "warning backup the continuous backup has not resumed since the restore")
}
