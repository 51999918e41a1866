package peer

import "errors"

// Condition is what the transport has to know about the health of this node.
type Condition struct {
	Silent    bool // the node sends no heartbeats and asks for no votes, so that the others elect a leader among themselves
	DiskHangs bool // the node refuses heartbeats, so that the leader does not count on it
	Paused    bool // the node refuses entries, snapshots and heartbeats, see paused.go
	CutOff    bool // the node cannot reach the leader, and says so in its replies to heartbeats
}

var (
	errSilent    = errors.New("this node leaves the leadership to the others")
	errDiskHangs = errors.New("its disk hangs")
)

// SetCondition tells the transport the condition of this node.
func (t *Transport) SetCondition(c Condition) { t.condition.Store(&c) }

// ownCondition returns what SetCondition has got last.
func (t *Transport) ownCondition() Condition {
	if c := t.condition.Load(); c != nil {
		return *c
	}
	return Condition{}
}
