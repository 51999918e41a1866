package nats

import (
	"context"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/grove-coordination/grove/adapters/nats/internal/leader"
	"github.com/grove-coordination/grove/adapters/nats/internal/treeclient"
	"github.com/grove-coordination/grove/sdk"
)

// treeDir returns the node below which the adapters coordinate. Adapters with the same NATS servers and the same
// stream share one node.
func (s Settings) treeDir() string {
	servers := strings.Split(s.URL, ",")
	slices.Sort(servers)
	if s.Token != "" { // teams can have streams of one name in different NATS accounts
		servers = append(servers, s.Token)
	}
	sum := sha256.Sum256(fmt.Appendf(nil, "%q %s %s %v", servers, s.Stream, s.Subject, s.JetStream))
	return sdk.FrontendsRoot + "/nats/" + hex.EncodeToString(sum[:8])
}

// lockPath returns the node that the publisher for an external server holds.
func (s Settings) lockPath() string { return s.treeDir() + "/owner" }

// joinLeaders returns this member's part in publishing to an embedded stream. The caller must close it.
func (f *Frontend) joinLeaders(host sdk.Host, b *broker) (*leader.Member, error) {
	c := leader.Config{
		Conn: b.conn, JetStream: b.js, Stream: f.settings.Stream, Ledger: f.ledger, Host: host,
		StandBy: func(publisher string) { f.standBy(b.address(), publisher) }, Log: f.log,
	}
	if b.cluster != nil {
		c.Self, c.Server = b.server.NATS.Name(), b.server.NATS
	}
	return leader.Join(c)
}

// elect waits until this adapter is the publisher for an external server. The context that it returns ends when the adapter
// loses that role, and resign passes the role on.
//
// The election saves work, and on plain NATS it prevents duplicates. A stream has each change once and in order even
// without it. So if the adapters may not write the lock's node, they all publish.
func (f *Frontend) elect(ctx context.Context, host sdk.Host, b *broker) (elected context.Context, resign func(), err error) {
	elected, resign, err = treeclient.Lock(ctx, host, f.settings.lockPath(), func(owner string) { f.standBy(b.address(), owner) })
	if errors.Is(err, sdk.CodeNoAuth) {
		f.warnNoElection.Do(func() {
			f.log.Warn("every server publishes: permit the publishers to write below /grove/frontends, so that they elect one", "error", err)
		})
		return ctx, func() {}, nil
	}
	return elected, resign, err
}

// standBy records that another server publishes. This one is ready all the same.
func (f *Frontend) standBy(address, owner string) {
	where := fmt.Sprintf("%s (%s publishes)", address, owner)
	if before, _ := f.state(); before != where {
		f.log.Info("another server publishes the changes", "owner", owner)
	}
	f.publisher.StandBy()
	f.standby.Store(true)
	f.setReady(where, nil)
}
