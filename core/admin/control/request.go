package control

import (
	"encoding/json"
	"fmt"
	"strconv"
	"strings"

	"github.com/grove-coordination/grove/core/replica/cluster"
	"github.com/grove-coordination/grove/core/state/feature"
	"github.com/grove-coordination/grove/sdk"
	"github.com/grove-coordination/grove/sdk/access"
)

// Request is one of ChangeMembers, RaiseLevel, MigrationRequest, BackupRequest, FrontendRequest, AccessRequest, MoveLeader,
// LeaderRequest, ReadinessRequest, ChangedRequest and EndSession.
type Request interface {
	// describe returns the operation and the details under which the audit log lists the request.
	describe() (operation, details string)
}

// These prefixes mark the other requests in the field Members of a reconfig.
const (
	levelPrefix     = "level="    // a number follows
	leaderPrefix    = "leader="   // the ID of a member follows
	migrationPrefix = "migrate="  // a MigrationRequest follows, in JSON
	backupPrefix    = "backup="   // a BackupRequest follows, in JSON
	frontendPrefix  = "frontend=" // a FrontendRequest follows, in JSON
	readinessPrefix = "ready="    // a ReadinessRequest or a changedCarrier follows, in JSON
)

// Decode returns the request that a reconfig operation carries. A text that is no other valid request counts as a change of
// the members, and is refused as one.
func Decode(change *sdk.Reshape) Request {
	if text, ok := strings.CutPrefix(change.Members, levelPrefix); ok {
		if level, err := strconv.ParseUint(text, 10, 64); err == nil {
			return RaiseLevel{feature.Level(level)}
		}
	}
	if to, ok := strings.CutPrefix(change.Members, leaderPrefix); ok {
		return LeaderRequest{to}
	}
	if request, ok := decodeJSON[MigrationRequest](change.Members, migrationPrefix); ok {
		return request
	}
	// A plugin that may read backups must not change the members with a request that cannot be read.
	if request, ok := decodeJSON[BackupRequest](change.Members, backupPrefix); ok || strings.HasPrefix(change.Members, backupPrefix+"{") {
		return request
	}
	if request, ok := decodeJSON[FrontendRequest](change.Members, frontendPrefix); ok {
		return request
	}
	if carrier, ok := decodeJSON[changedCarrier](change.Members, readinessPrefix); ok && carrier.ChangedRequest != nil {
		return *carrier.ChangedRequest
	}
	if request, ok := decodeJSON[ReadinessRequest](change.Members, readinessPrefix); ok {
		return request
	}
	if request, ok, err := access.Parse(change); ok {
		return AccessRequest{request, err}
	}
	return ChangeMembers{change}
}

func decodeJSON[T Request](text, prefix string) (request T, ok bool) {
	text, ok = strings.CutPrefix(text, prefix)
	ok = ok && json.Unmarshal([]byte(text), &request) == nil
	return request, ok
}

// encodeJSON returns a request or a reply in JSON.
func encodeJSON(v any) []byte {
	text, err := json.Marshal(v)
	if err != nil {
		panic(err) // requests and replies have only texts and finite numbers
	}
	return text
}

// The operations in the audit log and the metrics. The first is ZooKeeper's name.
const (
	opReconfig   = "reconfig"
	opRaiseLevel = "raiseLevel"
	opMigrate    = "migrate"
	opBackup     = "backup"
	opEndSession = "endSession"
	opJoin       = "join"
	opFrontend   = "frontend"
	opAccess     = "access"
	opMoveLeader = "moveLeader"
)

// ChangeMembers asks to add, change or remove members.
type ChangeMembers struct{ Change *sdk.Reshape }

func (r ChangeMembers) describe() (operation, details string) {
	var parts []string
	for _, part := range [][2]string{{"add ", r.Change.Joining}, {"remove ", r.Change.Leaving}, {"set ", r.Change.Members}} {
		if part[1] != "" {
			parts = append(parts, part[0]+part[1])
		}
	}
	return opReconfig, strings.Join(parts, " ")
}

// RaiseLevel asks to raise the feature level of the cluster.
type RaiseLevel struct{ Level feature.Level }

func (r RaiseLevel) describe() (operation, details string) { return opRaiseLevel, fmt.Sprint(r.Level) }

// EndSession asks to end a session as if its client had closed it.
type EndSession struct{ ID int64 }

func (r EndSession) describe() (operation, details string) {
	return opEndSession, fmt.Sprintf("%#x", uint64(r.ID))
}

// MoveLeader asks the leader to hand over to a member. It has no wire form: only a frontend with the grant can ask, and that
// decides on the permission.
type MoveLeader struct{ To string }

func (r MoveLeader) describe() (operation, details string) { return opMoveLeader, r.To }

// LeaderRequest is a client's MoveLeader. Any member accepts it from an operator who may change the members. The reply is
// empty after a success, and otherwise has the reason.
type LeaderRequest struct{ To string }

func (r LeaderRequest) describe() (operation, details string) { return opMoveLeader, r.To }

// join stands in the audit log for a server that has asked the leader to add it.
type join cluster.Member

func (r join) describe() (operation, details string) { return opJoin, r.ID + "=" + r.Addr }
