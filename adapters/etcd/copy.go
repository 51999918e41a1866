package etcd

import (
	"context"

	"google.golang.org/grpc"

	"github.com/grove-coordination/grove/adapters/etcd/internal/copier"
)

// Copied is what both stores have at the end of a copy.
type Copied = copier.Result

// CopyOptions says how [Copy] works. The zero value copies the keys once.
type CopyOptions struct {
	// Users also gives Grove the users and roles of etcd, with their passwords, and removes other users and roles of the keys.
	// If etcd asks for logins, the last step enables them. It needs etcd's role root.
	Users bool

	NoHistory bool         // Grove gets no earlier revisions
	Report    func(string) // is told of each step, unless it is nil

	// The copy follows etcd until Stop is closed. Without Stop, it ends when it has caught up. With Fence, Stop interrupts
	// the copy instead, which ends by itself.
	Stop <-chan struct{}

	// Fence makes etcd refuse writes of keys as soon as Grove has caught up. The copy then calls Switch, unless that is nil. It
	// passes on the renewals of leases until etcd no longer answers, or all leases have run out there. Copied.Fenced says
	// whether the fence stands, also with an error.
	Fence  bool
	Switch func(context.Context) error // sends the clients to Grove

	// Answers reports whether a member of etcd still listens at one of its peer URLs. Without it, the copy ends when the one
	// member that it uses no longer answers.
	Answers func(ctx context.Context, peerURL string) bool

	// KeepLeases repeats at the fenced etcd the renewals that clients send to Grove, so that they can go back with their locks.
	// Those leases do not run out there, so the copy lasts until etcd stops or the fence is lifted, unless it has Detach.
	KeepLeases bool
	// Detach is called when only KeepLeases keeps leases alive in etcd. It starts something that runs [KeepLeases], and returns
	// its name when that is ready. The copy then ends.
	Detach func(context.Context) (string, error)

	// Page returns what etcd serves by HTTP at a path, or nothing if it has no such page. Without it, the copy downloads a
	// snapshot for each look at the users of etcd 3.4, and does not watch them after the switch.
	Page func(ctx context.Context, path string) ([]byte, error)
	// Ports tells the examination how both stores are protected, unless it is nil.
	Ports func(context.Context) (from, to Port, err error)
}

// Port says how a store's port for clients is protected.
type Port = copier.Port

// Copy copies the keys, history and leases of a running etcd to this frontend, with their revisions. It succeeds only if
// both stores had the same keys at the end.
func Copy(ctx context.Context, from, to grpc.ClientConnInterface, o CopyOptions) (Copied, error) {
	return o.run(from, to).Run(ctx)
}

// Examine returns a line for each thing that a copy would not bring, or would make more open or more strict. It
// changes neither store. A copy tells Report of the same things.
func Examine(ctx context.Context, from, to grpc.ClientConnInterface, o CopyOptions) ([]string, error) {
	return o.run(from, to).Examine(ctx)
}

// KeepLeases passes on renewals in both directions after a copy has fenced etcd, and calls ready when it has begun.
// It ends when etcd has stopped or all leases have run out there, and fails when the fence is lifted.
func KeepLeases(ctx context.Context, from, to grpc.ClientConnInterface, o CopyOptions, ready func()) error {
	return o.run(from, to).Keep(ctx, ready)
}

func (o CopyOptions) run(from, to grpc.ClientConnInterface) *copier.Copy {
	return &copier.Copy{
		From: from, To: to, Users: o.Users, NoHistory: o.NoHistory, Report: o.Report, Stop: o.Stop,
		Fence: o.Fence, Switch: o.Switch, Answers: o.Answers, KeepLeases: o.KeepLeases, Detach: o.Detach, Page: o.Page, Ports: o.Ports,
	}
}
