package publisher

import (
	"encoding/json"
	"strings"
	"sync"
	"time"

	"github.com/nats-io/nats-server/v2/server"
	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"

	"github.com/grove-coordination/grove/adapters/nats/internal/jsapi"
)

const (
	listenTime = time.Minute // for which the publisher hears pull requests
	maxInboxes = 10_000
)

// importedReply starts the reply subject of a request from another account.
const importedReply = "_R_."

// IsInbox reports whether Grove may answer a pull request on its reply subject. The client chooses that, and the publisher
// may use all subjects. So it answers only inboxes, and those of other accounts.
func IsInbox(reply string) bool {
	return strings.HasPrefix(reply, nats.InboxPrefix) || strings.HasPrefix(reply, importedReply)
}

// inbox says where the client of a pull request listens.
type inbox struct {
	reply   string // in the account of the stream
	account string // of the client, if that is another one
	subject string // in the account of the client
}

func inboxOf(request *nats.Msg) inbox {
	if !strings.HasPrefix(request.Reply, importedReply) {
		return inbox{reply: request.Reply, subject: request.Reply}
	}
	var client server.ClientInfo
	_ = json.Unmarshal([]byte(request.Header.Get(server.ClientInfoHdr)), &client) // without it, the reader gets the refusal
	return inbox{request.Reply, client.Account, client.Reply}
}

// deliverSubject returns the subject on which a push consumer of an account's or the shared stream reaches the inbox, or "".
func (in inbox) deliverSubject(ofAccount bool) string {
	usual := strings.HasPrefix(in.subject, nats.InboxPrefix)
	switch {
	case !server.IsValidLiteralSubject(in.subject):
	case usual && in.account != "" && !ofAccount:
		return jsapi.LoginInboxes + in.account + "." + in.subject
	case usual, strings.HasPrefix(in.subject, jsapi.PushPrefix+"."):
		return in.subject
	}
	return ""
}

// pullInboxes remembers the inbox of each consumer's first pull request, for listenTime after a call of listen.
type pullInboxes struct {
	mu     sync.Mutex       // guards the fields below
	byName map[string]inbox // nil unless it listens
	end    func()           // ends the subscription and its timer
}

// listen subscribes to the pull requests of a stream, unless it has done so. It calls heard after each.
func (p *pullInboxes) listen(t Target, heard func(consumer string)) error {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.byName != nil {
		return nil
	}
	prefix := jetstream.DefaultAPIPrefix + "CONSUMER.MSG.NEXT." + t.Stream.CachedInfo().Config.Name + "."
	requests, err := t.Conn.Subscribe(prefix+"*", func(request *nats.Msg) {
		consumer := strings.TrimPrefix(request.Subject, prefix)
		p.note(consumer, inboxOf(request))
		heard(consumer)
	})
	if err != nil {
		return err
	}
	timer := time.AfterFunc(listenTime, p.stop)
	p.byName = map[string]inbox{}
	p.end = func() { timer.Stop(); _ = requests.Unsubscribe() } // it fails only if the connection is closed
	return nil
}

func (p *pullInboxes) stop() {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.byName != nil {
		p.end()
	}
	p.byName, p.end = nil, nil
}

func (p *pullInboxes) note(consumer string, in inbox) {
	p.mu.Lock()
	defer p.mu.Unlock()
	_, known := p.byName[consumer]
	if !known && p.byName != nil && len(p.byName) < maxInboxes && IsInbox(in.reply) {
		p.byName[consumer] = in
	}
}

// of returns the inbox of a consumer, or the zero value.
func (p *pullInboxes) of(consumer string) inbox {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.byName[consumer]
}

func (p *pullInboxes) forget(consumer string) {
	p.mu.Lock()
	defer p.mu.Unlock()
	delete(p.byName, consumer)
}
