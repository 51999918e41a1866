package embedded

import (
	"encoding/json"

	"github.com/nats-io/nats-server/v2/server"
	"github.com/nats-io/nats.go"
)

// absentSubject has the form of the subject on which a server tells the others that it stops. No route carries it: a
// server that hears of its own stop counts itself as offline until it restarts, and also the streams that only it has.
const absentSubject = "$SYS.SERVER.absent.SHUTDOWN"

// routePermissions returns the permissions that keep absentSubject off the routes.
func routePermissions() *server.RoutePermissions {
	return &server.RoutePermissions{Export: &server.SubjectPermission{Deny: []string{absentSubject}}}
}

// MarkAbsent makes a server count another one as stopped, until that one's next route or statistics arrive. System must come
// from [Server.ConnectAsSystem]. The other servers learn nothing, and the mark takes effect a moment later.
func MarkAbsent(system *nats.Conn, name string) error {
	text, err := json.Marshal(server.ServerInfo{Name: name})
	if err != nil {
		return err
	}
	return system.Publish(absentSubject, text)
}
