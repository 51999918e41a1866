package sdk

// RefusalPath is where a ZooKeeper client reads why its last write was refused, as the JSON of a [Refusal]. The server
// answers getData and exists for it, although the tree has no such node. It does so for every path with this ending, so
// a client with a chroot reads it too. The child with the xid of a recent write has the refusal of that write.
const RefusalPath = GroveRoot + "/refusal"

// Refusal tells a client which rule refused its write, and why. As an error it wraps its Code.
type Refusal struct {
	Validator string `json:"validator"` // the name of the rule; "" if the server itself refused a rule or a setting
	Reason    string `json:"reason"`
	Op        int    `json:"op"`   // the index of the refused operation in a multi, from 0; otherwise 0
	Path      string `json:"path"` // of that operation
	Code      Code   `json:"code"` // CodeBadArguments, CodeNoAuth, CodeQuotaExceeded or CodeInvalidACL

	// NoRole says that roles or the limit of a token have refused a read, whatever the ACL says.
	NoRole bool `json:"noRole,omitempty"`
}

// Error returns the name of the rule and the reason.
func (r *Refusal) Error() string {
	if r.Validator == "" {
		return "refused: " + r.Reason
	}
	return "refused by " + r.Validator + ": " + r.Reason
}

// Unwrap returns the code that ZooKeeper clients get.
func (r *Refusal) Unwrap() error { return r.Code }
