package embedded

import (
	"cmp"
	"slices"

	"github.com/nats-io/nats-server/v2/server"
)

// publisherInbox starts the subjects on which the publisher receives answers.
const publisherInbox = "_GROVE_INBOX"

// forbidden lists the subjects that no client may use.
type forbidden struct {
	publish, subscribe []string
	local              localRequest // which the permissions must cover under both its subjects
}

// deniedToClients returns the subjects through which a client could forge messages or disturb the publisher.
func deniedToClients(c Config) forbidden {
	f := forbidden{publish: []string{c.Subject, c.Subject + ".>", publisherInbox + ".>"}, subscribe: []string{publisherInbox + ".>"}}
	f.local = newLocalRequest(c.LocalRequest)
	if !c.JetStream {
		return f
	}
	f.publish = append(f.publish, "$KV.>", "$JS.SNAPSHOT.>", "$JS.EVENT.>")
	for _, request := range []string{
		"STREAM.CREATE", "STREAM.UPDATE", "STREAM.DELETE", "STREAM.PURGE", "STREAM.MSG.DELETE", "STREAM.RESTORE", "STREAM.SNAPSHOT",
		"STREAM.LEADER", "STREAM.PEER", "STREAM.CANCEL_MOVE", "CONSUMER.PEER", "META", "SERVER", "ACCOUNT",
	} {
		f.publish = append(f.publish, server.JSApiPrefix+"."+request+".>")
	}
	f.subscribe = append(f.subscribe, server.JSApiPrefix+".>") // a member of JetStream's queue groups would take its requests
	f.subscribe = append(f.subscribe, heldPrefix+">")
	return f
}

// deny returns a copy of the permissions that also forbids the subjects.
func deny(p *server.Permissions, f forbidden) *server.Permissions {
	var narrowed server.Permissions
	if p != nil {
		narrowed = *p
	}
	narrowed.Publish, narrowed.Subscribe = without(narrowed.Publish, f.publish), without(narrowed.Subscribe, f.subscribe)
	narrowed.Publish.Allow, narrowed.Publish.Deny = withHeldTwins(narrowed.Publish.Allow), withHeldTwins(narrowed.Publish.Deny)
	narrowed.Publish.Allow, narrowed.Publish.Deny = f.local.withTwin(narrowed.Publish.Allow), f.local.withTwin(narrowed.Publish.Deny)
	if r := narrowed.Response; r != nil { // as nats-server completes allow_responses for the users that it checks itself
		narrowed.Response = &server.ResponsePermission{
			MaxMsgs: cmp.Or(r.MaxMsgs, server.DEFAULT_ALLOW_RESPONSE_MAX_MSGS),
			Expires: cmp.Or(r.Expires, server.DEFAULT_ALLOW_RESPONSE_EXPIRATION),
		}
		narrowed.Publish.Allow = append([]string{}, narrowed.Publish.Allow...) // nil would allow every subject
	}
	return &narrowed
}

func without(p *server.SubjectPermission, subjects []string) *server.SubjectPermission {
	if p == nil {
		return &server.SubjectPermission{Deny: subjects}
	}
	return &server.SubjectPermission{Allow: p.Allow, Deny: slices.Concat(p.Deny, subjects)}
}
