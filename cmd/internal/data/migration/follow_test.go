//go:build oracle

package migration

import (
	"cmp"
	"encoding/json"
	"errors"
	"flag"
	"net"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/grove-coordination/grove/adapters/zookeeper/apache"
	"github.com/grove-coordination/grove/core"
	"github.com/grove-coordination/grove/sdk"
	"github.com/grove-coordination/grove/sdk/client"
)

var followed = flag.String("releases", "3.5.10", "releases of Apache ZooKeeper whose ensembles are followed, with commas between them")

// member is a server of an ensemble.
type member struct{ id, data, quorum, clients, line string }

func newMember(t *testing.T, id string) member {
	t.Helper()
	m := member{id: id, data: t.TempDir(), quorum: apache.FreeAddress(t), clients: apache.FreeAddress(t)}
	if err := os.WriteFile(filepath.Join(m.data, "myid"), []byte(id), 0o600); err != nil {
		t.Fatal(err)
	}
	_, elections, _ := net.SplitHostPort(apache.FreeAddress(t))
	m.line = "server." + id + "=" + m.quorum + ":" + elections + ";" + m.clients
	return m
}

// start starts the server with more lines in its configuration.
func (m member) start(t *testing.T, release string, lines ...string) (stop func()) {
	t.Helper()
	return apache.Start(t, apache.ClassPath(t, release), m.clients, "tickTime=2000\ninitLimit=10\nsyncLimit=5\ndataDir="+m.data+
		"\nadmin.enableServer=false\nextendedTypesEnabled=true\nstandaloneEnabled=false\npreAllocSize=64\n"+
		strings.Join(append(lines, m.line), "\n")+"\n")
}

// follow starts a cluster that follows an ensemble, and returns its address when it has a copy.
func follow(t *testing.T, quorum string) (addr string) {
	t.Helper()
	addr = apache.FreeAddress(t)
	startGrove(t, t.TempDir(), addr)
	await(t, "the cluster follows", func() bool {
		return migrate(t, addr, core.MigrationRequest{Do: "start", From: quorum}).Error == ""
	})
	await(t, "the copy is complete", func() bool {
		return migrate(t, addr, core.MigrationRequest{Do: "status"}).Phase == "following"
	})
	return addr
}

// migrate asks a server for a step, and returns its answer.
func migrate(t *testing.T, addr string, request core.MigrationRequest) (reply core.MigrationReply) {
	t.Helper()
	c, err := client.Dial(t.Context(), client.Config{
		Servers: []string{addr}, ReadOnly: true, Auth: []client.Credential{{Scheme: "digest", Secret: []byte("ann:secret")}},
	})
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	text, _, err := c.Reconfig(t.Context(), request.Reshape())
	if errors.Is(err, sdk.CodeConnectionLoss) || errors.Is(err, sdk.CodeSessionExpired) { // a step or a new copy has ended the session
		return migrate(t, addr, core.MigrationRequest{Do: "status"})
	}
	if err := cmp.Or(err, json.Unmarshal([]byte(text), &reply)); err != nil {
		t.Fatal(err)
	}
	return reply
}

// TestFollow follows an ensemble of each release, and takes over from it. A client that knows both keeps its session.
func TestFollow(t *testing.T) {
	for release := range strings.SplitSeq(*followed, ",") {
		t.Run(release, func(t *testing.T) {
			zk := newMember(t, "1")
			source, stop := zk.clients, zk.start(t, release)
			early := dial(t, source)
			populate(t, early, "/early")
			churn(t, early, "/churn")
			there := follow(t, zk.quorum)
			c := dial(t, source, there)
			session := c.SessionID()
			populate(t, c, "/late")
			before := look(t, c)
			stop()
			if reply := migrate(t, there, core.MigrationRequest{Do: "finish"}); reply.Error != "" {
				t.Fatalf("%+v", reply)
			}
			compare(t, before, look(t, c))
			if c.SessionID() != session || c.Err() != nil {
				t.Errorf("the session is %#x, and was %#x: %v", c.SessionID(), session, c.Err())
			}
		})
	}
}
