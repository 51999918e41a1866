// Package watchext defines what Grove's client and server add to ZooKeeper's protocol for
// persistent and recursive watches.
//
// The client asks by a marker: the path of a node that does not exist, whose name has a zxid. Other servers treat it as any
// missing node, and a client that sends no marker gets nothing new.
//
// A marker as the first data watch of a setWatches says that the client has all events up to that zxid. The server answers
// with [EventLogin], then with [EventLost] for what it cannot replay, and then with the events after that zxid. From then on
// the connection also gets EventLost when the ACL of a watched node changes.
//
// A multiRead whose only read is of a marker asks for the nodes that have changed after that zxid, under the connection's
// recursive watch at the marker's parent. The first result lists their paths as its children, and one result of a getData
// follows for each. They all show the same moment. If the server cannot answer so, the only result is an error.
//
// A multiRead of a marker and two more paths asks for the topmost readable nodes below the second path, which lies under the
// same watch. The last name of the third path is a cursor; any name that the server has not issued asks for the first page.
// The first result lists paths as its children. The data of the second result is the next cursor, or empty after the last
// page. A server that does not know this request returns three results.
//
// Programs use package client instead.
package watchext

import (
	"strconv"
	"strings"

	"github.com/grove-coordination/grove/sdk"
)

const (
	// EventLost says that events of the node at its path, and of the nodes below it, may be missing.
	EventLost sdk.EventKind = -2
	// EventLogin has a hash of the connection's identities as its path. With another hash, the client may see other nodes.
	EventLogin sdk.EventKind = -3
)

const markerPrefix = ".grove-events-after-"

// Marker returns the marker for a zxid. Its parent is a watched node, so it passes a frontend that is limited to some paths.
func Marker(parent string, zxid int64) string {
	return sdk.JoinPath(parent, markerPrefix+strconv.FormatInt(zxid, 10))
}

// ParseMarker returns the arguments of [Marker], or false for another path.
func ParseMarker(path string) (parent string, zxid int64, ok bool) {
	slash := strings.LastIndexByte(path, '/')
	number, ok := strings.CutPrefix(path[slash+1:], markerPrefix)
	if !ok || slash < 0 {
		return "", 0, false
	}
	zxid, err := strconv.ParseInt(number, 10, 64)
	return path[:max(slash, 1)], zxid, err == nil
}

// SystemRoots returns the subtrees whose changes are not all in the change log.
func SystemRoots() []string { return []string{sdk.GroveRoot, sdk.ZooKeeperRoot} }

// IsSystem reports whether a node is in one of the [SystemRoots].
func IsSystem(path string) bool {
	return sdk.Below(path, sdk.GroveRoot) || sdk.Below(path, sdk.ZooKeeperRoot)
}
