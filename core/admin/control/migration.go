package control

import (
	"github.com/grove-coordination/grove/sdk"
)

// The steps of a migration.
const (
	MigrationStart  = "start"
	MigrationStatus = "status"
	MigrationFinish = "finish"
	MigrationClose  = "close"
)

// MigrationRequest asks for a step of a migration, or for its status. It needs the permission to change the members.
type MigrationRequest struct {
	Do    string `json:"do"`              // start, status, finish or close
	From  string `json:"from,omitempty"`  // for start: the addresses of the quorum ports, separated by commas
	Force bool   `json:"force,omitempty"` // for finish: even if the ensemble may accept writes, or the cluster may lack some
	// Stopped is for finish: the hosts, separated by commas, whose servers the operator has stopped before the leader.
	Stopped string `json:"stopped,omitempty"`
}

// Reshape returns the request in its wire form.
func (r MigrationRequest) Reshape() sdk.Reshape {
	return sdk.Reshape{Members: migrationPrefix + string(encodeJSON(r)), Version: -1}
}

func (r MigrationRequest) describe() (operation, details string) {
	details = r.Do
	if r.From != "" {
		details += " " + r.From
	}
	if r.Force {
		details += " force"
	}
	if r.Stopped != "" {
		details += " stopped " + r.Stopped
	}
	return opMigrate, details
}

// MigrationReply answers a MigrationRequest. On the wire it is JSON.
type MigrationReply struct {
	Error string `json:"error,omitempty"` // why the step failed
	Lacks bool   `json:"lacks,omitempty"` // waiting does not help: the ensemble has stopped, and the cluster may lack its last writes

	Phase    string      `json:"phase"` // none, copying, following, stopped, finishing, serving or closed
	From     string      `json:"from,omitempty"`
	Starts   uint64      `json:"starts,omitempty"` // how often the operator has started the migration
	Zxid     int64       `json:"zxid"`             // the last transaction that the cluster has
	Nodes    int64       `json:"nodes"`
	Sessions int         `json:"sessions"`
	Link     *LinkStatus `json:"link,omitempty"` // set while the cluster follows the ensemble
	Left     []Left      `json:"left,omitempty"`
}

// LinkStatus describes the connection between the cluster's leader and the ensemble.
type LinkStatus struct {
	Leader  string  `json:"leader,omitempty"`  // the ensemble's leader; "" while there is no connection
	Problem string  `json:"problem,omitempty"` // why there is no connection
	Latest  int64   `json:"latest"`            // the ensemble's latest known zxid
	Seconds float64 `json:"seconds"`           // for how long the cluster may have lacked a transaction of the ensemble
	Lacks   string  `json:"lacks,omitempty"`   // why the cluster refused writes of the ensemble; "" if it has them all
	Place   uint64  `json:"place"`             // the sequence number that the next record had when the last connection ended

	// Silent lists the hosts, separated by commas, that did not answer when the leader closed the connection. If their servers
	// had stopped, the records before SilentPlace have all that the ensemble committed.
	Silent      string `json:"silent,omitempty"`
	SilentPlace uint64 `json:"silent_place,omitempty"`
}

// Left lists one kind of node that clients cannot use as they did in the ensemble.
type Left struct {
	What  string   `json:"what"`
	Count int      `json:"count"`
	Paths []string `json:"paths"` // the first of them

	// Advice says how clients can use the nodes again. It is empty for what the migration loses.
	Advice string `json:"advice,omitempty"`
}
