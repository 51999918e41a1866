package core

import (
	"github.com/grove-coordination/grove/core/admin/control"
	"github.com/grove-coordination/grove/core/backup/migrate"
)

// The requests of operators, and their replies. A client sends the result of a request's Reshape method as a reconfig.
type (
	// BackupRequest asks a server for its data, or for the changes since a backup. Only a super user may ask.
	BackupRequest = control.BackupRequest
	// BackupReply answers a BackupRequest; see ParseBackupReply.
	BackupReply = control.BackupReply
	// MigrationRequest asks for a step of a migration, or for its status. It needs the permission to change the members.
	MigrationRequest = control.MigrationRequest
	// MigrationReply answers a MigrationRequest, in JSON.
	MigrationReply = control.MigrationReply
	// LinkStatus describes the connection between the cluster's leader and the ensemble that it follows.
	LinkStatus = control.LinkStatus
	// Left lists one kind of node that clients cannot use as they did in the ensemble.
	Left = control.Left
	// FrontendRequest asks members to list, restart or reload their plugins.
	FrontendRequest = control.FrontendRequest
	// FrontendReply answers a FrontendRequest, in JSON.
	FrontendReply = control.FrontendReply
	// MemberFrontends is one member's part of a FrontendReply.
	MemberFrontends = control.MemberFrontends
	// FrontendState describes one plugin of a member.
	FrontendState = control.FrontendState
	// OperatorCount says how many requests with one operation have succeeded and failed.
	OperatorCount = control.Count
)

// The two ends of a migration from ZooKeeper.
type (
	// Ensemble connects a server with a ZooKeeper ensemble.
	Ensemble = migrate.Ensemble
	// Copier receives what a ZooKeeper ensemble sends.
	Copier = migrate.Copier
	// StopChecker is an Ensemble that knows which of its servers can elect a leader.
	StopChecker = migrate.StopChecker
	// VoterCopier is the Copier that a server passes to an Ensemble.
	VoterCopier = migrate.VoterCopier
)

// ParseBackupReply decodes the reply to a BackupRequest.
func ParseBackupReply(text string) (BackupReply, error) { return control.ParseBackupReply(text) }

// OperatorRequests counts the operators' requests to this server since it started.
func (n *Node) OperatorRequests() []OperatorCount { return n.control.Counts() }
