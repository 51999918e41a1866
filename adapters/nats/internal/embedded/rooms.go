package embedded

import (
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/nats-io/nats-server/v2/server"
	"github.com/nats-io/nats.go"
)

// RoomPrefix starts the name of each NATS account that is a [Room].
const RoomPrefix = "grove-login-"

// roomRest is how long a room stays empty before another login gets it. The server may still work on what the former clients
// have sent.
const roomRest = 5 * time.Second

// PushPrefix starts the subjects on which push consumers reach rooms. The usual inboxes cannot enter a room, because they
// also carry the replies to the clients without an account.
const PushPrefix = "_GROVE_PUSH"

// Room is a NATS account that exists for one login on this server. It has its own subjects and inboxes, so nothing that is
// published in it reaches another client. Its clients also reach the shared status, and in some rooms JetStream.
type Room struct {
	server  *Server
	account *server.Account
	kind    roomKind
	left    time.Time // when it was given back
}

// roomKind says which JetStream the clients of a room reach. A room is used again only for the same kind, because the
// replies to its former clients may still arrive.
type roomKind struct {
	shared  bool
	forHome bool
	home    int64  // 0 until the login has its home
	bucket  string // that a login with its own stream reaches; "" for none
}

// rooms holds the rooms of a server. They are used again, because nats-server cannot remove an account.
type rooms struct {
	plain, withJetStream imports

	mu    sync.Mutex // guards the fields below
	count int
	free  []*Room // the longest unused first
}

// imports lists the subjects that a room shares with the clients without an account.
type imports struct {
	services []string // their requests leave the room, and may get several replies
	api      string   // replaces the prefix of the JetStream requests that leave it, so that no diversion takes them twice
	acks     []string // their messages leave it too
	messages []string // their messages enter it
}

// sharedSubjects returns the imports of both kinds of rooms.
func sharedSubjects(c Config, api string) (plain, withJetStream imports) {
	plain.services = []string{"$SRV.>"}
	if c.Service != "" {
		plain.services = append(plain.services, c.Service+".status")
	}
	if !c.JetStream {
		return plain, plain
	}
	return plain, imports{
		services: plain.services,
		api:      api,
		acks:     ackSubjects,
		messages: []string{PushPrefix + ".>", "$KV.>", "$JS.EVENT.>"},
	}
}

// TakeRoom returns a room without clients, with or without the shared JetStream. The caller must give it back.
func (s *Server) TakeRoom(jetStream bool) (*Room, error) {
	return s.takeRoom(roomKind{shared: jetStream})
}

func (s *Server) takeRoom(kind roomKind) (*Room, error) {
	all := &s.rooms
	all.mu.Lock()
	defer all.mu.Unlock()
	i := slices.IndexFunc(all.free, func(r *Room) bool { return r.kind == kind })
	if i >= 0 && time.Since(all.free[i].left) >= roomRest {
		r := all.free[i]
		all.free = slices.Delete(all.free, i, i+1)
		return r, nil
	}
	if all.count == 0 {
		if err := errors.Join(all.withJetStream.export(s.GlobalAccount()), s.diversion.mapWayBack(s.GlobalAccount())); err != nil {
			return nil, fmt.Errorf("share subjects with accounts: %w", err)
		}
	}
	all.count++
	if all.count > maxAccounts {
		s.outdate()
	}
	// The id is new at each start. So no route has registered the name, as it does with the rooms of other members.
	account, _ := s.LookupOrRegisterAccount(fmt.Sprintf("%s%s-%d", RoomPrefix, s.ID(), all.count))
	subjects := all.plain
	if kind.shared {
		subjects = all.withJetStream
	}
	err := errors.Join(subjects.share(s.GlobalAccount(), account), s.subscriptions.track(account))
	if err == nil && subjects.api != "" {
		err = s.diversion.add(account)
	}
	if err != nil {
		return nil, fmt.Errorf("share subjects with an account: %w", err)
	}
	return &Room{server: s, account: account, kind: kind}, nil
}

// export lets rooms import from the account of the other clients.
func (im imports) export(shared *server.Account) (err error) {
	for _, subject := range im.services {
		err = errors.Join(err, shared.AddServiceExportWithResponse(subject, server.Streamed, nil))
	}
	if im.api != "" {
		err = errors.Join(err, shared.AddServiceExportWithResponse(im.api+">", server.Streamed, nil))
	}
	for _, subject := range im.acks {
		err = errors.Join(err, shared.AddServiceExport(subject, nil))
	}
	for _, subject := range im.messages {
		err = errors.Join(err, shared.AddStreamExport(subject, nil))
	}
	return err
}

// share imports into a room what export has offered.
func (im imports) share(shared, room *server.Account) (err error) {
	for _, subject := range slices.Concat(im.services, im.acks) {
		err = errors.Join(err, room.AddServiceImport(shared, subject, subject))
	}
	if im.api != "" {
		err = errors.Join(err, room.AddServiceImport(shared, apiPrefix+">", im.api+">"))
	}
	for _, subject := range im.messages {
		err = errors.Join(err, room.AddStreamImport(shared, subject, ""))
	}
	return err
}

// Account returns the name of the NATS account.
func (r *Room) Account() string { return r.account.Name }

// Hears reports whether a client in the room subscribes to a subject.
func (r *Room) Hears(subject string) bool { return r.account.SubscriptionInterest(subject) }

// GiveBack makes the room available. Its connections must be closed.
func (r *Room) GiveBack() {
	all := &r.server.rooms
	all.mu.Lock()
	defer all.mu.Unlock()
	r.left, all.free = time.Now(), append(all.free, r)
}

// ConnectAsService opens a connection with the permissions of a client in the room.
func (r *Room) ConnectAsService(options ...nats.Option) (*nats.Conn, error) {
	return r.server.connect(r.server.keys.service, append(slices.Clip(options), nats.Name(r.account.Name)))
}
