package zookeeper

import (
	"github.com/grove-coordination/grove/adapters/zookeeper/internal/monitor"
	"github.com/grove-coordination/grove/adapters/zookeeper/internal/stats"
)

// ClusterReport is the answer to the four-letter word memb, as JSON on one line. ZooKeeper does not have this word. 'grove
// member list' prints the report, and other commands learn from it where the server has its admin port. The word is always
// answered, also without a quorum. If conf is not allowed, the report has no addresses.
type ClusterReport struct {
	Node     string         `json:"node"`               // the ID of the server that answers
	Instance string         `json:"instance,omitempty"` // name of its process, which is in /status on the admin port too
	Admin    string         `json:"admin,omitempty"`    // address where its admin port listens
	Level    int            `json:"level,omitempty"`    // feature level of the cluster
	Problem  string         `json:"problem,omitempty"`  // why the server does not serve
	Members  []MemberReport `json:"members"`            // sorted by ID

	Listen    string     `json:"listen,omitempty"` // address where the port that answers listens
	Directory *Directory `json:"directory,omitempty"`

	// Former has the addresses that a retired member remembers, because Members is then empty.
	Former []MemberReport `json:"former,omitempty"`
}

// Directory tells a client how to reach the other ports of a server.
type Directory = monitor.Directory

// MemberReport describes a member in a ClusterReport.
type MemberReport = monitor.MemberReport

// Top says what the clients of this process did during some seconds.
type Top = monitor.Top

// TopClient describes a connection in a Top.
type TopClient = monitor.TopClient

// TopPath describes a path that clients have read or written, whether its node exists or not.
type TopPath = stats.PathCount
