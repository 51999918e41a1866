// Package natsmirror subscribes to Grove's changes through NATS, and is the source of package mirror for NATS. It is a
// package of its own, so that only its users depend on nats.go.
//
// It uses three requests of Grove's service: next for a subscription, and snapshot and follow for a copy. While a connection
// has subscriptions or copies, one goroutine watches it. Another renews a subscription's claim while its handler runs.
package natsmirror

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/url"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/nats-io/nats.go"

	"github.com/grove-coordination/grove/sdk"
	"github.com/grove-coordination/grove/sdk/mirror"
	"github.com/grove-coordination/grove/sdk/mirror/internal/asof"
	"github.com/grove-coordination/grove/sdk/shared/sleep"
)

const (
	followWait = time.Second            // for a change; each reply confirms the copy as current
	pollTime   = 500 * time.Millisecond // the least time from a request that has brought nothing to the next one
	resumeTime = 15 * time.Second       // for which a copy repeats a failed request before it starts again
)

var kinds = map[string]sdk.ChangeKind{"created": sdk.Created, "changed": sdk.Changed, "deleted": sdk.Deleted, "acl": sdk.ACLChanged}

// Source returns a source that asks Grove's service for a snapshot, and then for the changes. service is the server's key
// nats.service; "" stands for its default. The server must publish all kinds of changes.
//
// With a login to an account, the copy has the nodes that this login may read, and starts again when its roles change that.
// When nats.go closes the connection because the login is wrong or revoked, the error wraps sdk.CodeAuthFailed.
//
// Any other connection gets what the server publishes. A node whose data is withheld has none, and its change is Private.
func Source(conn *nats.Conn, service string) mirror.Source {
	service = cmp.Or(service, defaultService)
	return func(ctx context.Context, root string, send func(mirror.Update) error) error {
		l := linkOf(conn)
		defer l.release()
		began := time.Now()
		start, nodes, err := load(ctx, l, service+".snapshot", root)
		if err != nil {
			return err
		}
		if start.Follow == nil {
			return errors.New("a copy without an account needs Grove 0.11 or later")
		}
		s := &subtree{root: root, start: start, send: send}
		if err := send(mirror.Update{Fresh: true, Changes: nodes, Zxid: start.Zxid, AsOf: s.clock.Next(began)}); err != nil {
			return err
		}
		return s.follow(ctx, l, service+".follow")
	}
}

// snapshotPage is a reply to a request for a snapshot.
type snapshotPage struct {
	refusal
	Zxid   int64
	Next   string
	Follow map[string]any // the request for the changes
	Nodes  []struct {
		Path, Data string
		Version    int32
		Binary     []byte `json:"data_base64"`
		Truncated  bool   `json:"data_truncated"`
		Withheld   bool   `json:"data_withheld"`
	}
}

// load reads all pages of a snapshot. The last one says where the changes continue.
func load(ctx context.Context, l *link, subject, root string) (last snapshotPage, nodes []sdk.Change, err error) {
	for ; err == nil && subject != ""; subject = last.Next {
		last, err = ask[snapshotPage](ctx, l, l.conn.RequestWithContext, subject, map[string]string{"path": root}, 0)
		for _, node := range last.Nodes {
			if node.Truncated {
				return last, nil, fmt.Errorf("the data of %s is larger than a message of NATS", node.Path)
			}
			data := append(node.Binary, node.Data...)
			nodes = append(nodes, sdk.Change{Kind: sdk.Created, Path: node.Path, Data: data, Version: node.Version, Private: node.Withheld})
		}
	}
	return last, nodes, err
}

// subtree is a copy whose snapshot has been read.
type subtree struct {
	root  string
	start snapshotPage
	send  func(mirror.Update) error
	clock asof.Clock

	held  []sdk.Change // that the copy does not show yet
	zxids []int64      // of those changes
}

// followReply is the reply to a request for the changes of a copy.
type followReply struct {
	refusal
	After    string
	Current  bool
	Messages []struct {
		Headers map[string]string
		Body    string
		Binary  []byte `json:"body_base64"`
	}
}

// follow sends the changes after the snapshot, until some may be missing. It repeats a request while the connection moves to
// another member, or while that member catches up.
func (s *subtree) follow(ctx context.Context, l *link, subject string) error {
	request := s.start.Follow
	request["wait_ms"] = followWait.Milliseconds()
	for {
		var reply followReply
		began := time.Now()
		err := l.repeat(ctx, func() (err error) {
			reply, err = ask[followReply](ctx, l, l.conn.RequestWithContext, subject, request, followWait)
			return err
		}, func(error) bool { return time.Since(began) < resumeTime })
		if err != nil {
			return err
		}
		for _, msg := range reply.Messages {
			if err := s.hold(msg.Headers, append(msg.Binary, msg.Body...)); err != nil {
				return err
			}
		}
		request["after"] = reply.After
		if err := s.release(reply, began); err != nil {
			return err
		}
		if len(reply.Messages) == 0 {
			sleep.For(ctx, pollTime-time.Since(began)) // the server answers at once while many requests of the login wait
		}
	}
}

// hold keeps the change in a message, if it concerns the copy. An error asks for a new snapshot.
func (s *subtree) hold(header map[string]string, body []byte) error {
	zxid, _ := strconv.ParseInt(header["Grove-Zxid"], 10, 64)
	version, _ := strconv.ParseInt(header["Grove-Version"], 10, 32)
	path, _ := url.PathUnescape(header["Grove-Path"])
	switch kind := header["Grove-Kind"]; {
	case kind == "gap":
		return errors.New("a gap: changes are missing, or the login has other rights")
	case zxid <= s.start.Zxid || kind == "progress" || path != "" && !sdk.Below(path, s.root):
		return nil
	case kinds[kind] == 0 || kind == "acl": // a skipped change, or an ACL that may hide or reveal data
		return fmt.Errorf("a message of the kind %s", kind)
	case header["Grove-Truncated"] != "" || header["Grove-Path-Truncated"] != "":
		return errors.New("a message is truncated")
	default:
		private := header["Grove-Withheld"] != ""
		s.held = append(s.held, sdk.Change{Kind: kinds[kind], Path: path, Data: body, Version: int32(version), Private: private})
		s.zxids = append(s.zxids, zxid)
		return nil
	}
}

// release sends the held changes of the transactions that are complete with the reply to a request from the time asked.
func (s *subtree) release(reply followReply, asked time.Time) error {
	if !reply.Current {
		asked = time.Time{}
	}
	n := len(s.held)
	if zxid, _, inside := strings.Cut(reply.After, "-"); inside {
		open, _ := strconv.ParseInt(zxid, 10, 64)
		n, _ = slices.BinarySearch(s.zxids, open)
	}
	if n == 0 {
		s.clock.Confirm(asked)
		return nil
	}
	update := mirror.Update{Changes: s.held[:n:n], Zxid: s.zxids[n-1], AsOf: s.clock.Next(asked)}
	s.held = slices.Clone(s.held[n:])
	s.zxids = s.zxids[n:]
	return s.send(update)
}
