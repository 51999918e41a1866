package nats

import (
	"cmp"
	"context"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/nats-io/nats-server/v2/server"

	"github.com/grove-coordination/grove/adapters/nats/internal/cluster"
	"github.com/grove-coordination/grove/adapters/nats/internal/embedded"
	"github.com/grove-coordination/grove/adapters/nats/internal/jsapi"
	"github.com/grove-coordination/grove/adapters/nats/internal/leader"
	"github.com/grove-coordination/grove/adapters/nats/internal/missing"
	"github.com/grove-coordination/grove/adapters/nats/internal/publisher"
	"github.com/grove-coordination/grove/adapters/nats/internal/rights"
	"github.com/grove-coordination/grove/adapters/nats/internal/spaces"
	"github.com/grove-coordination/grove/adapters/nats/internal/token"
	"github.com/grove-coordination/grove/adapters/nats/internal/treeclient"
	"github.com/grove-coordination/grove/sdk"
	"github.com/grove-coordination/grove/sdk/shared/textfile"
)

// changeDelay is the pause after the stream has got another leader. Its server takes messages a moment after it says so.
const changeDelay = 2 * time.Millisecond

// keepPublishing calls publish again after each failure that a retry can fix. While nothing gets stored it waits longer each
// time, because the NATS server is away or another publisher is always faster.
func (f *Frontend) keepPublishing(ctx context.Context, host sdk.Host, member *cluster.Member, b *broker) error {
	defer f.setReady("", errStopped)
	var leaders *leader.Member // nil unless the stream is embedded
	if b.embedded && f.settings.JetStream {
		var err error
		if leaders, err = f.joinLeaders(host, b); err != nil {
			return err
		}
		defer leaders.Close()
	}
	stall := f.stallDetector()
	for delay := jsapi.MinRetryDelay; ; delay = min(2*delay, jsapi.MaxRetryDelay) {
		stored, err := f.publish(ctx, host, member, leaders, b)
		switch {
		case ctx.Err() != nil:
			return context.Cause(ctx)
		case errors.Is(err, jsapi.ErrUnusable), errors.Is(err, embedded.ErrStalled):
			return err
		case errors.Is(err, leader.ErrChanged):
			f.standby.Store(true)
			delay = changeDelay
		case stored > 0:
			delay = jsapi.MinRetryDelay
			stall.Reset()
		}
		if standalone := b.embedded && b.cluster == nil; standalone && stall.Stalled(embedded.IsStoreFailure(err), time.Now()) {
			return fmt.Errorf("%w: %w", embedded.ErrStalled, err)
		}
		if !publisher.IsOvertaken(err) && !errors.Is(err, leader.ErrChanged) {
			f.report(err)
		}
		select {
		case <-time.After(delay):
		case <-ctx.Done():
		}
	}
}

// publish waits until it is this server's turn, and runs the publisher and the mirror until something fails. It returns how
// many messages were stored.
func (f *Frontend) publish(ctx context.Context, host sdk.Host, member *cluster.Member, leaders *leader.Member, b *broker) (stored int, err error) {
	ctx, release, err := b.connected(ctx)
	if err != nil {
		return 0, err
	}
	defer release()
	if !b.embedded && f.settings.JetStream { // the next connection may reach an upgraded server
		if err := publisher.CheckServerVersion(b.conn.ConnectedServerVersion()); err != nil {
			return 0, err
		}
	}
	if err := f.ensureStream(ctx, host, member, b, func() {}); err != nil {
		return 0, err
	}
	f.resting.Store(false)
	if f.store != nil { // also on the members that do not publish
		f.numbering.noteStream()
	}
	if err := f.noteOwedGap(ctx, server.DEFAULT_GLOBAL_ACCOUNT, b.js); err != nil {
		return 0, err
	}
	var term *leader.Term
	if leaders != nil {
		if ctx, term, err = leaders.Lead(ctx); err != nil {
			return 0, err
		}
		defer func() { err = cmp.Or(term.End(), err) }()
	}
	if leaders != nil {
		var stopSaving, stopWaiting func()
		if stopSaving, err = f.keepSharedConsumers(ctx, b); err != nil {
			return 0, err
		}
		defer stopSaving()
		if ctx, stopWaiting, err = publisher.UntilOwed(ctx, b.js, f.settings.Stream); err != nil {
			return 0, err
		}
		defer stopWaiting()
	}
	var target publisher.Target
	if f.settings.JetStream {
		if target, err = f.openStream(ctx, b); err != nil {
			return 0, err
		}
	}
	if !b.embedded && f.settings.Elect {
		var resign func()
		if ctx, resign, err = f.elect(ctx, f.own, b); err != nil {
			return 0, err
		}
		defer resign()
	}
	ctx, stopMirror := f.startMirror(ctx, host, b)
	defer stopMirror()
	if !f.settings.JetStream {
		return f.runPlain(ctx, host, b)
	}
	stopEraser, err := f.startEraser(ctx, host, b)
	if err != nil {
		return 0, err
	}
	defer stopEraser()
	if b.embedded {
		conn, pipe, err := b.server.ConnectPipe()
		if err != nil {
			return 0, fmt.Errorf("embedded server: %w", err)
		}
		defer conn.Close()
		target.Sender, target.Term = publisher.NewPipeSender(pipe), term
		defer f.answerMissing(ctx, b, target)()
	}
	if f.wrapSender != nil {
		target.Sender = f.wrapSender(target.Sender)
	}
	return f.runStream(ctx, host, b, target)
}

// replacedAge is how long a shared stream that has replaced another one counts as new.
const replacedAge = 2 * time.Minute

// answerMissing tells the readers of a shared stream that the target has just replaced that their consumers are gone.
func (f *Frontend) answerMissing(ctx context.Context, b *broker, target publisher.Target) (stop func()) {
	ctx, cancel := context.WithCancel(ctx)
	responder, info := missing.Responder{Server: b.server, Stream: f.settings.Stream, Log: f.log}, target.Stream.CachedInfo()
	if info.Config.FirstSeq > 1 && time.Since(info.Created) < replacedAge {
		responder.Start(ctx, server.DEFAULT_GLOBAL_ACCOUNT)
	}
	return func() { cancel(); responder.Wait() }
}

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

// logIn returns the identities of the token in Settings.Token. It reads the file each time, so the adapter continues with
// the next token when one ends.
func (s Settings) logIn(ctx context.Context, host sdk.Host) ([]sdk.Identity, error) {
	text, err := textfile.Read(s.Token)
	if err != nil {
		return nil, fmt.Errorf("token: %w", err)
	}
	who, err := sdk.LogIn(ctx, host, sdk.Credentials{Secret: strings.TrimSpace(text), Frontend: "nats", AccountsOnly: true})
	if err != nil {
		return nil, fmt.Errorf("token: %s: %w", s.Token, err)
	}
	return who, nil
}

// asToken returns a host that shows what the token may read.
func (s Settings) asToken(host sdk.Host) sdk.Host {
	return spaces.As(host, func(ctx context.Context) ([]sdk.Identity, error) { return s.logIn(ctx, host) })
}

// runStream runs the publisher for a stream. With a token, the stream gets a gap and a snapshot when that may read more.
func (f *Frontend) runStream(ctx context.Context, host sdk.Host, b *broker, t publisher.Target) (stored int, err error) {
	stream := rights.Stream{Target: t, JetStream: b.js, Format: f.settings.format(f.visibility)}
	if f.settings.Token == "" {
		_, err := rights.Apply(ctx, stream, nil, rights.Record{}) // a publisher with a token may have filled it
		if err != nil {
			return 0, err
		}
		return f.publisher.RunStream(ctx, f.publisherConfig(host, b), t)
	}
	return f.carry(ctx, func(ctx context.Context, turn token.Turn) (int, error) {
		if err := turn.Begin(ctx, stream); err != nil {
			return 0, err
		}
		c := f.publisherConfig(turn.Host, b)
		c.GainOf = rights.GainOf
		return f.publisher.RunStream(ctx, c, t)
	})
}

// runPlain runs the publisher without JetStream. With a token, the subscribers get a gap when that may read more.
func (f *Frontend) runPlain(ctx context.Context, host sdk.Host, b *broker) (sent int, err error) {
	if f.settings.Token == "" {
		return f.publisher.RunPlain(ctx, f.publisherConfig(host, b), b.conn)
	}
	return f.carry(ctx, func(ctx context.Context, turn token.Turn) (int, error) {
		if turn.BeginPlain() {
			f.publisher.StandBy() // so it begins with a gap
		}
		return f.publisher.RunPlain(ctx, f.publisherConfig(turn.Host, b), b.conn)
	})
}

func (f *Frontend) carry(ctx context.Context, publish token.Publish) (int, error) {
	who, err := f.settings.logIn(ctx, f.whole)
	if err != nil {
		return 0, err
	}
	return f.token.Run(ctx, f.whole, who, publish)
}
