package sdk

// WarningsPath is where a ZooKeeper client reads the warnings about its last write, as a list of [Warning] in JSON. There is
// no such node if that write had none. Otherwise it works like [RefusalPath], also with the xid of a recent write.
const WarningsPath = GroveRoot + "/warnings"

// MaxWarnings is the most warnings that a client gets for one write.
const MaxWarnings = 16

// Warning tells a client what a rule has to say about a write that has succeeded.
type Warning struct {
	Validator string `json:"validator"` // the name of the rule
	Reason    string `json:"reason"`
	Op        int    `json:"op"`   // the index of the operation in a multi, from 0; otherwise 0
	Path      string `json:"path"` // of that operation
}

// String returns the name of the rule and the reason.
func (w Warning) String() string { return "warning of " + w.Validator + ": " + w.Reason }
