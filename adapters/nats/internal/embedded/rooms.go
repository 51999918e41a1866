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

// Room is a NATS account that exists for one login on this server. It has its own subjects and inboxes, so nothing that is
// published in it reaches another client. Its clients also reach JetStream and the status, which all clients share.
type Room struct {
	server  *Server
	account *server.Account
	left    time.Time // when it was given back
}

// rooms holds the rooms of a server. They are used again, because nats-server cannot remove an account.
type rooms struct {
	services []string // the subjects whose requests leave a room, and may get several replies

	mu    sync.Mutex // guards the fields below
	count int
	free  []*Room // the longest unused first
}

// sharedServices returns the value of rooms.services.
func sharedServices(c Config) []string {
	services := []string{"$SRV.>"}
	if c.Service != "" {
		services = append(services, c.Service+".status")
	}
	if c.JetStream {
		services = append(services, server.JSApiPrefix+".>")
	}
	return services
}

var (
	// sharedAcks are the other subjects whose messages leave a room.
	sharedAcks = []string{"$JS.ACK.>", "$JS.FC.>"}
	// sharedMessages are the subjects whose messages enter a room. Push consumers deliver to inboxes.
	sharedMessages = []string{nats.InboxPrefix + ">", "$KV.>", "$JS.EVENT.>"}
)

// TakeRoom returns a room without clients. The caller must give it back.
func (s *Server) TakeRoom() (*Room, error) {
	all := &s.rooms
	all.mu.Lock()
	defer all.mu.Unlock()
	if len(all.free) > 0 && time.Since(all.free[0].left) >= roomRest {
		r := all.free[0]
		all.free = all.free[1:]
		return r, nil
	}
	if all.count == 0 {
		if err := all.export(s.GlobalAccount()); err != nil {
			return nil, fmt.Errorf("share JetStream with accounts: %w", err)
		}
	}
	all.count++
	// The name of the server keeps the rooms of the members apart. Another member may have announced the room since a restart.
	account, _ := s.LookupOrRegisterAccount(fmt.Sprintf("%s%x-%d", RoomPrefix, s.Name(), all.count))
	if err := all.share(s.GlobalAccount(), account); err != nil {
		return nil, fmt.Errorf("share JetStream with an account: %w", err)
	}
	return &Room{server: s, account: account}, nil
}

// export lets rooms import from the account of the other clients.
func (all *rooms) export(shared *server.Account) (err error) {
	for _, subject := range all.services {
		err = errors.Join(err, shared.AddServiceExportWithResponse(subject, server.Streamed, nil))
	}
	for _, subject := range sharedAcks {
		err = errors.Join(err, shared.AddServiceExport(subject, nil))
	}
	for _, subject := range sharedMessages {
		err = errors.Join(err, shared.AddStreamExport(subject, nil))
	}
	return err
}

// share imports into a room what export has offered.
func (all *rooms) share(shared, room *server.Account) (err error) {
	for _, subject := range slices.Concat(all.services, sharedAcks) {
		err = errors.Join(err, room.AddServiceImport(shared, subject, subject))
	}
	for _, subject := range sharedMessages {
		err = errors.Join(err, room.AddStreamImport(shared, subject, ""))
	}
	return err
}

// GiveBack makes the room available. Its connections must be closed.
func (r *Room) GiveBack() {
	all := &r.server.rooms
	all.mu.Lock()
	defer all.mu.Unlock()
	r.left, all.free = time.Now(), append(all.free, r)
}

// ConnectAsPublisher opens a connection that may publish changes in the room.
func (r *Room) ConnectAsPublisher(options ...nats.Option) (*nats.Conn, error) {
	return r.server.connect(r.server.keys.publisher, append(slices.Clip(options), nats.Name(r.account.Name)))
}

// ConnectAsService opens a connection with the permissions of a client in the room.
func (r *Room) ConnectAsService(options ...nats.Option) (*nats.Conn, error) {
	return r.server.connect(r.server.keys.service, append(slices.Clip(options), nats.Name(r.account.Name)))
}
