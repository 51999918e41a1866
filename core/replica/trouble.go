package replica

import "time"

// Trouble is a state in which a node runs and cannot serve clients. Its value is a name for metrics; "" means none.
type Trouble string

// The troubles.
const (
	DiskHangs         Trouble = "disk_hangs"
	CannotCommit      Trouble = "cannot_commit"
	NotReachable      Trouble = "not_reachable"
	CannotReachLeader Trouble = "cannot_reach_leader"
	Behind            Trouble = "behind"
	NoQuorum          Trouble = "no_quorum"
	LittleSpace       Trouble = "little_disk_space"
	LittleMemory      Trouble = "little_memory"
	Retired           Trouble = "retired"
)

// Troubles returns all troubles.
func Troubles() []Trouble {
	return []Trouble{DiskHangs, CannotCommit, NotReachable, CannotReachLeader, Behind, NoQuorum, LittleSpace, LittleMemory, Retired}
}

// pauses reports whether the trouble is a shortage, see pause.go.
func (t Trouble) pauses() bool { return t == LittleSpace || t == LittleMemory }

// How long a symptom lasts before it is a trouble. Config.Scale lengthens commitTimeout and staleTimeout.
var (
	hangTimeout   = 2 * time.Second * slowdown  // one write to the disk
	commitTimeout = 4 * time.Second * slowdown  // an entry without a commit, plus its time on the slowest line
	applyTimeout  = 30 * time.Second * slowdown // a committed entry that the leader has not applied
	staleTimeout  = 3 * time.Second * slowdown  // no leader, no confirmation of the leader, or the age of the applied data
)

// pauses is sdk.Paused, by which operators' tools recognize a pause.
const pauses = "this server pauses until there is more"

// Error returns the trouble as a sentence for operators.
func (t Trouble) Error() string {
	switch t {
	case DiskHangs:
		return "the disk hangs: a write to the log has taken more than " + hangTimeout.String()
	case CannotCommit:
		return "the leader cannot commit: no majority writes its last entry, or it does not finish applying it"
	case NotReachable:
		return "the leader is not reachable: its followers get its heartbeats, and cannot connect to it"
	case CannotReachLeader:
		return "the leader cannot be reached: its heartbeats arrive, and it has confirmed no report for at least " + staleTimeout.String()
	case Behind:
		return "the data are old: this server is more than " + staleTimeout.String() + " behind the leader"
	case NoQuorum:
		return "no quorum: the cluster has no leader, or this server is cut off from it"
	case LittleSpace:
		return "little disk space: " + pauses
	case LittleMemory:
		return "little memory: " + pauses
	case Retired:
		return "the cluster is retired: a rescue has replaced it, and the retired members have the only copy of any later writes. " +
			"If the rescue was a mistake, keep their data, and undo it: see 'grove manual rescue'. " +
			"Otherwise move the data directory away, and start the server with cluster.join, and with only itself in cluster.members. " +
			"For a pod, keep a copy of its volume, and then delete the volume and the pod"
	}
	return string(t)
}

// Trouble returns the trouble of this node; "" if it has none.
func (l *Log) Trouble() Trouble {
	if l.retirement.isRetired() {
		return Retired
	}
	return l.watchdog.verdict().trouble
}
