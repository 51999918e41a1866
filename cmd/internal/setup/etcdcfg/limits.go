package etcdcfg

import (
	"strconv"
	"time"

	"github.com/grove-coordination/grove/cmd/internal/config"
)

// limits translates the sizes and the times.
func (t *translation) limits() {
	t.count("max-request-bytes", "etcd.max_request_bytes", 1<<10, 10<<20)
	t.count("max-txn-ops", "etcd.max_txn_ops", 1, 1<<31-1)
	t.duration("watch-progress-notify-interval", "etcd.progress")
	t.duration("corrupt-check-time", "cluster.compare")
	t.duration("warning-unary-request-duration", "log.slow")
	t.electionTimeout()
}

// electionTimeout translates etcd's milliseconds into the range that Grove allows.
func (t *translation) electionTimeout() {
	const key, least, most = "cluster.election_timeout", config.MinElectionTimeout, config.MaxElectionTimeout
	e := t.get("election-timeout")
	if e == nil {
		return
	}
	millis, err := strconv.ParseUint(e.value, 0, 32)
	if err != nil {
		t.fail(e.errorf("%.20q is not a number of milliseconds", e.value))
	}
	given := time.Duration(millis) * time.Millisecond
	allowed := min(max(given, least), most)
	if allowed != given {
		t.note(e, "%s is %s instead of %s, because it must be between %s and %s", key, allowed, given, least, most)
	}
	t.set(key, allowed.String(), e)
}

// count translates a number into the range that Grove allows.
func (t *translation) count(flag, key string, least, most int64) {
	e := t.get(flag)
	if e == nil {
		return
	}
	n, err := strconv.ParseInt(e.value, 0, 64)
	if err != nil || n < 0 {
		t.fail(e.errorf("%.20q is not a number", e.value))
	}
	allowed := min(max(n, least), most)
	if allowed != n {
		t.note(e, "%s is %d instead of %d, because it must be between %d and %d", key, allowed, n, least, most)
	}
	t.set(key, int(allowed), e)
}

// duration translates a time, which a YAML file has in nanoseconds.
func (t *translation) duration(flag, key string) {
	e := t.get(flag)
	if e == nil {
		return
	}
	d, err := time.ParseDuration(e.value)
	if err != nil {
		d, err = time.ParseDuration(e.value + "ns")
	}
	switch {
	case err != nil:
		t.fail(e.errorf("%.20q is not a time such as 5s", e.value))
	case d <= 0:
		t.note(e, "left out: %s keeps its default", key)
	case d < shortestTime:
		t.set(key, shortestTime.String(), e)
		t.note(e, "%s is %s instead of %s, which is too short", key, shortestTime, d)
	default:
		t.set(key, d.String(), e)
	}
}

// shortestTime is the least to which etcd raises the interval of progress messages.
const shortestTime = 100 * time.Millisecond

// log translates the level and the format of the log.
func (t *translation) log() {
	switch e := t.get("log-level"); {
	case t.isTrue("debug"):
		t.set("log.level", "debug", t.get("debug"))
		t.leaveOut("debug overrides it", "log-level")
	case e == nil:
	case e.value == "panic" || e.value == "fatal":
		t.set("log.level", "error", e)
		t.note(e, "log.level is error, the highest that Grove has")
	default:
		t.set("log.level", e.value, e)
	}
	switch e := t.get("log-format"); {
	case e == nil:
	case e.value == "console":
		t.set("log.format", "text", e)
	default:
		t.set("log.format", e.value, e)
	}
}
