package core

import (
	"context"
	"fmt"

	"github.com/grove-coordination/grove/core/auth/accounts"
	"github.com/grove-coordination/grove/core/state/fsm"
	"github.com/grove-coordination/grove/sdk"
	"github.com/grove-coordination/grove/sdk/access"
	"github.com/grove-coordination/grove/sdk/shared/usage"
)

// AwaitStreams implements sdk.Host.
func (n *Node) AwaitStreams(ctx context.Context, known uint64) (all sdk.Streams, err error) {
	if err := n.mayAnswer(ctx, needData); err != nil {
		return all, err
	}
	for {
		changed := n.logins.changed.wait()
		n.store.View(func(s *fsm.State) {
			if accounts.StreamsVersion(s.Accounts) != known {
				all = accounts.AllStreams(s.Accounts, s.Zxid)
			}
		})
		if all.Version != 0 {
			return all, nil
		}
		select {
		case <-changed:
		case <-ctx.Done():
			return all, ctx.Err()
		}
	}
}

// StreamOf implements sdk.Host.
func (n *Node) StreamOf(ctx context.Context, who []sdk.Identity, add bool) (found sdk.LoginStream, err error) {
	if err := n.mayAnswer(ctx, needData); err != nil {
		return found, err
	}
	reader := n.logins.newReader(who)
	adding := access.Request{Do: access.SetStream}
	n.store.View(func(s *fsm.State) {
		err = reader.refresh(s)
		if err != nil {
			return
		}
		found = accounts.StreamOf(s.Accounts, reader.who)
		if givesStreamTo(n.accounts.cfg, reader.who) && accounts.CanAddStream(s.Accounts, reader.who) {
			found.OnDemand, adding.Do = true, access.AddStream
		}
	})
	if !add || !found.OnDemand || found.ID != 0 {
		return found, err
	}
	if _, err := n.Access(ctx, sdk.Operator{Identities: who}, adding); err != nil {
		return found, err
	}
	return n.StreamOf(ctx, who, false)
}

// givesStreamsToAll reports whether Config.AccountStreams is in effect.
func givesStreamsToAll(cfg *Config) bool {
	return cfg.AccountStreams != "" && cfg.AccountStreams != "false"
}

// givesStreamTo reports whether a client gets a stream on demand. A service account never uses the shared stream.
func givesStreamTo(cfg *Config, who []sdk.Identity) bool {
	return givesStreamsToAll(cfg) || accounts.IsService(who)
}

// checkAddStream refuses access.AddStream where accounts use the shared stream. A token that may only read could otherwise
// take its account's other programs away from their consumers.
func checkAddStream(cfg *Config, who []sdk.Identity, request *access.Request) *access.Error {
	if request.Do != access.AddStream || givesStreamTo(cfg, who) {
		return nil
	}
	return &access.Error{Code: sdk.CodeBadArguments, Message: "add-stream needs nats.account_streams: use 'grove stream set'"}
}

// limitPerStream is the part of the members' memory limit that each stream needs. NATS gets a quarter of that limit, and
// keeps a copy of each stream on each member.
const limitPerStream = 8 << 20

// limitPerBusyStream is that part for a stream that gets megabytes. One write can keep all streams of a user busy.
const limitPerBusyStream = 128 << 20

// streamsOfUser returns how many streams one user may have. Without Config.AccountStreams it is access.MaxAccountStreams.
func streamsOfUser(cfg *Config, limit int64) int {
	if limit <= 0 || !givesStreamsToAll(cfg) {
		return access.MaxAccountStreams
	}
	return int(min(max(limit/limitPerBusyStream-1, 2), access.MaxAccountStreams)) // the shared stream needs a part too
}

// plannedStreams returns the number for Config.PlanStreams.
func plannedStreams(cfg *Config, s *fsm.State) int {
	if !givesStreamsToAll(cfg) {
		return 0
	}
	return accounts.CountStreams(s.Accounts)
}

// checkStreamMemory refuses a number of streams for which a memory limit is too low. The limit is 0 for none.
func checkStreamMemory(streams accounts.StreamCount, ofUser int, limit int64) *access.Error {
	if streams.Own > ofUser && ofUser < access.MaxAccountStreams { // Apply enforces the highest number
		return &access.Error{Code: sdk.CodeBadArguments, Message: fmt.Sprintf(
			"%s has %d streams, which is the limit for a member with %d MiB: raise its memory limit, or remove one with 'grove stream remove'",
			streams.User, streams.Own-1, limit>>20)}
	}
	if limit <= 0 || int64(streams.All)*limitPerStream <= limit {
		return nil
	}
	return &access.Error{Code: sdk.CodeBadArguments, Message: fmt.Sprintf(
		"a member's memory limit of %d MiB allows %d streams of accounts: raise it, or remove one with 'grove stream remove'", limit>>20, limit/limitPerStream)}
}

// streamUses returns the streams of each user.
func streamUses(n *Node) (uses []usage.Use) {
	free, held := int64(access.MaxStreams), map[string]int64{}
	limit := n.accounts.memory()
	ofUser := streamsOfUser(n.accounts.cfg, limit)
	if limit > 0 {
		free = min(free, limit/limitPerStream)
	}
	n.store.View(func(s *fsm.State) {
		for _, stream := range accounts.AllStreams(s.Accounts, s.Zxid).List {
			held[accounts.UserOfAccount(s.Accounts, stream.Account)]++
			free = max(0, free-1)
		}
	})
	for user, own := range held {
		uses = append(uses, usage.Use{Resource: usage.NATSStreams, User: user, Amount: own, Limit: min(int64(ofUser), own+free)})
	}
	return uses
}
