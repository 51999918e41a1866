package embedded

import (
	"encoding/json"

	"github.com/nats-io/nats-server/v2/server"
	"github.com/nats-io/nats.go"
)

// absentSubject has the form of the subject on which a server tells the others that it stops. No route carries it: a
// server that receives its own name there counts as offline until it restarts, and so does a stream with no other copy.
const absentSubject = "$SYS.SERVER.absent.SHUTDOWN"

// routePermissions returns the permissions that keep absentSubject off the routes.
func routePermissions() *server.RoutePermissions {
	return &server.RoutePermissions{Export: &server.SubjectPermission{Deny: []string{absentSubject}}}
}

// MarkAbsent makes a server count another one as stopped, until a new route or statistics come from it. System must come
// from [Server.ConnectAsSystem]. The other servers learn nothing, and the mark takes effect a moment later.
func MarkAbsent(system *nats.Conn, name string) error {
	text, err := json.Marshal(server.ServerInfo{Name: name})
	if err != nil {
		return err
	}
	return system.Publish(absentSubject, text)
}
