package control

import (
	"context"
	"errors"
	"fmt"
	"log/slog"

	"github.com/grove-coordination/grove/core/replica/cluster"
	"github.com/grove-coordination/grove/core/session"
	"github.com/grove-coordination/grove/core/state/feature"
	"github.com/grove-coordination/grove/core/state/fsm"
	"github.com/grove-coordination/grove/core/state/store"
	"github.com/grove-coordination/grove/sdk"
	"github.com/grove-coordination/grove/sdk/access"
)

// Members changes the members of the cluster. Its errors wrap the sdk.Code for the client.
type Members interface {
	// Validate returns why a change would be refused whoever asks, or nil. It changes nothing.
	Validate(change *sdk.Reshape) error
	// Change carries out a change for a session.
	Change(ctx context.Context, session int64, change *sdk.Reshape) (session.Verdict, error)
}

// Services carry out the requests.
type Services struct {
	Members    Members
	RaiseLevel func(ctx context.Context, level feature.Level) error
	Migrate    func(ctx context.Context, request MigrationRequest) MigrationReply
	Backup     func(ctx context.Context, session int64, request BackupRequest) BackupReply
	Frontends  func(ctx context.Context, request FrontendRequest) FrontendReply
	EndSession func(ctx context.Context, id int64) error
	MoveLeader func(ctx context.Context, to string) error
	Access     func(ctx context.Context, by sdk.Operator, request *access.Request) AccessResult
	Readiness  func(ctx context.Context, by sdk.Operator, request ReadinessRequest) []MemberReadiness
	Changed    func(ctx context.Context, by sdk.Operator, request ChangedRequest) ChangedReply

	RequestLeader func(ctx context.Context, to string) error // MoveLeader on any member

	Encrypted bool // the server encrypts its data folder, which every client may know
}

// Controller handles the operators' requests to one server. Many goroutines may use it at once.
type Controller struct {
	store    *store.Store
	services Services
	journal  journal
	logger   *slog.Logger
}

// New returns a controller. It passes the outcome of each request to audit, which must not wait.
func New(s *store.Store, services Services, audit func(Outcome), logger *slog.Logger) *Controller {
	return &Controller{store: s, services: services, journal: journal{audit: audit}, logger: logger}
}

// Handle carries out a request if the operator may make it. The verdict tells a session how to answer the reconfig
// operation that carried the request; after an error it is the refusal.
func (c *Controller) Handle(ctx context.Context, by sdk.Operator, request Request) (session.Verdict, error) {
	if request, ok := request.(AccessRequest); ok {
		result := c.Access(ctx, by, request)
		answer := c.message(encodeJSON(result.Reply))
		if result.Outdated {
			return session.Verdict{Last: answer, Why: fmt.Errorf("%w: %w", sdk.ErrSessionClosed, sdk.ErrRevoked)}, nil
		}
		return session.Verdict{Answer: answer}, nil
	}
	if request, ok := request.(ReadinessRequest); ok {
		return session.Verdict{Answer: c.message(encodeJSON(c.services.Readiness(ctx, by, request)))}, nil
	}
	if request, ok := request.(ChangedRequest); ok {
		return session.Verdict{Answer: c.message(encodeJSON(c.services.Changed(ctx, by, request)))}, nil
	}
	var result result
	err := c.authorize(by, request)
	if err == nil {
		result, err = c.dispatch(ctx, by, request)
	}
	if backup, ok := request.(BackupRequest); ok && backup.IfAllowed && (err != nil || result.needsKey) {
		refusal := BackupReply{Error: "not allowed", NotAllowed: true, Encrypted: c.services.Encrypted}
		return session.Verdict{Answer: c.message(refusal.encode())}, nil
	}
	if err != nil {
		return c.Refuse(by, request, err), err
	}
	c.journal.record(Outcome{By: by, Zxid: c.store.Zxid(), Failure: result.failure}, request)
	return result.verdict, nil
}

// Access carries out a request about the accounts. The audit log gets every change, and the reads that were refused.
func (c *Controller) Access(ctx context.Context, by sdk.Operator, request AccessRequest) (result AccessResult) {
	if request.Unreadable != nil {
		result.Reply = access.Reply{Code: sdk.CodeBadArguments, Error: shorten("the request cannot be read: " + request.Unreadable.Error())}
	} else {
		result = c.services.Access(ctx, by, &request.Request)
	}
	switch reply := &result.Reply; {
	case request.Do.Reads() && reply.Code != sdk.CodeNoAuth, request.First && reply.Code == sdk.CodeNodeExists:
	case reply.Error != "":
		c.journal.record(Outcome{By: by, Code: reply.Code, Failure: reply.Error}, request)
	default:
		c.journal.record(Outcome{By: by, Zxid: c.store.Zxid()}, request)
		if _, details := request.describe(); request.Do != access.AddToken || !request.Bound { // logins make those
			c.logger.Info("accounts changed", "change", shorten(details))
		}
	}
	return result
}

// Refuse records that a request was refused, and returns the verdict that says so. The client gets the sdk.Code that why
// wraps.
func (c *Controller) Refuse(by sdk.Operator, request Request, why error) session.Verdict {
	code, ok := errors.AsType[sdk.Code](why)
	if errors.Is(why, sdk.ErrNoSession) {
		code = sdk.CodeSessionExpired
	} else if !ok {
		code = sdk.CodeSystemError
	}
	switch request.(type) {
	case ChangeMembers, RaiseLevel:
		c.logger.Warn("reconfiguration refused", "code", code, "reason", why)
	}
	c.journal.record(Outcome{By: by, Code: code, Failure: why.Error()}, request)
	return session.Verdict{Refusal: &sdk.Rejection{Op: -1, Code: code, Reason: why.Error()}}
}

// Joined records that a server has asked to become a member, through the port between the members. No operator is known,
// and no permission is checked: that port is protected only by its TLS.
func (c *Controller) Joined(m cluster.Member, err error) {
	o := Outcome{Zxid: c.store.Zxid()}
	if err != nil {
		o = Outcome{Failure: err.Error()}
	}
	c.journal.record(o, join(m))
}

// Counts returns how many requests of each kind have succeeded and failed.
func (c *Controller) Counts() []Count { return c.journal.snapshot() }

// authorize returns an error unless the operator may make the request.
func (c *Controller) authorize(by sdk.Operator, request Request) error {
	switch request := request.(type) {
	case FrontendRequest:
		if request.Do == FrontendList && c.permits(by, sdk.PermRead) {
			return nil
		}
	case BackupRequest:
		return c.needRight(by, access.RightBackup, "read a backup")
	case MoveLeader:
		return nil
	case EndSession:
		return c.needRight(by, access.RightSessions, "end the sessions of others")
	}
	if c.permits(by, sdk.PermWrite) {
		return nil
	}
	if r, ok := request.(ChangeMembers); ok { // ZooKeeper checks the version and the text before the permission
		if err := c.services.Members.Validate(r.Change); err != nil {
			return err
		}
	}
	return fmt.Errorf("%w: this needs the permission WRITE on %s%s", sdk.CodeNoAuth, fsm.MembersPath, c.orRole(access.RightMembers))
}

// permits reports whether the operator has a permission on the node with the members.
func (c *Controller) permits(by sdk.Operator, perm sdk.Perm) bool {
	return store.Get(c.store, func(s *fsm.State) bool {
		_, acl, _, _ := s.Tree.Get(fsm.MembersPath)
		return s.Accounts.HasRight(by.Identities, access.RightMembers) || s.Accounts.Permits(acl, by.Identities, fsm.MembersPath, perm)
	})
}

func (c *Controller) needRight(by sdk.Operator, right access.Right, action string) error {
	if store.Get(c.store, func(s *fsm.State) bool { return s.Accounts.HasRight(by.Identities, right) }) {
		return nil
	}
	return fmt.Errorf("%w: only a user of auth.super%s may %s", sdk.CodeNoAuth, c.orRole(right), action)
}

// orRole returns the words that name a missing right, or "" in a cluster without accounts.
func (c *Controller) orRole(right access.Right) string {
	if store.Get(c.store, func(s *fsm.State) bool { return s.Accounts.Version() == 0 }) {
		return ""
	}
	return " or a role with the right " + string(right)
}

// result is what a service made of a request that it did not refuse.
type result struct {
	verdict  session.Verdict
	failure  string // the error that the reply reports
	needsKey bool   // of a backup
}

// dispatch passes a request to its service.
func (c *Controller) dispatch(ctx context.Context, by sdk.Operator, request Request) (r result, err error) {
	switch request := request.(type) {
	case ChangeMembers:
		r.verdict, err = c.services.Members.Change(ctx, by.Session, request.Change)
	case RaiseLevel:
		err = c.services.RaiseLevel(ctx, request.Level)
	case MoveLeader:
		err = c.services.MoveLeader(ctx, request.To)
	case LeaderRequest:
		if err := c.services.RequestLeader(ctx, request.To); err != nil {
			r.failure = shorten(err.Error())
		}
		r.verdict.Answer = c.message([]byte(r.failure))
	case EndSession:
		err = c.services.EndSession(ctx, request.ID)
	case MigrationRequest:
		reply := c.services.Migrate(ctx, request)
		r.verdict.Last, r.failure = c.message(encodeJSON(reply)), reply.Error // a step may replace the data, and the session with it
	case BackupRequest:
		reply := c.services.Backup(ctx, by.Session, request)
		r.verdict.Answer, r.failure, r.needsKey = c.message(reply.encode()), reply.Error, reply.NeedsKey
	case FrontendRequest:
		if err := request.Validate(); err != nil {
			return r, err
		}
		reply := c.services.Frontends(ctx, request)
		if !c.permits(by, sdk.PermWrite) {
			reply.hideDetails()
		}
		r.verdict.Answer, r.failure = c.message(encodeJSON(reply)), reply.Error
	}
	return r, err
}

func (c *Controller) message(data []byte) *sdk.Message {
	return &sdk.Message{Zxid: c.store.Zxid(), Result: sdk.Result{Data: data}}
}
