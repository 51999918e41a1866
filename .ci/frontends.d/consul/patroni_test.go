package consul

import (
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"time"
)

const patroniConfig = `
scope: orders
namespace: /shop/
name: pg%[1]d
consul: {url: "https://localhost:%[2]d", token: %[3]q, cacert: %[4]q, verify: true}
restapi: {listen: "127.0.0.1:800%[1]d", connect_address: "127.0.0.1:800%[1]d"}
bootstrap: {dcs: {ttl: 30, loop_wait: 2, retry_timeout: 14}, initdb: [no-sync]}
watchdog: {mode: "off"}
postgresql:
  listen: 127.0.0.1:543%[1]d
  connect_address: 127.0.0.1:543%[1]d
  data_dir: %[5]s/pg%[1]d
  pgpass: %[5]s/pass%[1]d
  bin_dir: %[6]s
  basebackup: [no-sync, {checkpoint: fast}]
  parameters: {unix_socket_directories: "", fsync: "off", dynamic_shared_memory_type: sysv}
  pg_hba: [host all all 127.0.0.1/32 trust, host replication all 127.0.0.1/32 trust]
  authentication: {superuser: {username: postgres}, replication: {username: replicator, password: secret}}
`

// startPatroni starts a node. In its namespaces PostgreSQL does not run as root, and dies with Patroni.
func (c *cluster) startPatroni(node, port int) (kill func()) {
	name, postgres := fmt.Sprint("pg", node), must(filepath.Glob("/usr/lib/postgresql/*/bin/initdb"))[0]
	config := fmt.Appendf(nil, patroniConfig, node, port, c.tokens["shop"], c.ca, must(os.Getwd()), filepath.Dir(postgres))
	must(0, os.WriteFile(name+".yaml", config, 0o600))
	return c.spawn(name, "unshare", "--map-user=nobody", "--ipc", "--pid", "--mount-proc", "--kill-child", "patroni", name+".yaml")
}

func (c *cluster) awaitRole(node int, role string) {
	c.t.Helper()
	c.await(fmt.Sprintf("pg%d as %s", node, role), func() bool {
		reply, err := (&http.Client{Timeout: 10 * time.Second}).Head(fmt.Sprintf("http://127.0.0.1:800%d/%s", node, role))
		return err == nil && reply.Body.Close() == nil && reply.StatusCode == http.StatusOK
	})
}

// startProxy passes each connection to the first member that accepts it, because Patroni knows only one address.
func (c *cluster) startProxy(first int) (port int) {
	listener := must(net.Listen("tcp", "127.0.0.1:0"))
	c.t.Cleanup(func() { _ = listener.Close() })
	pass := func(to, from net.Conn) {
		_, _ = io.Copy(to, from)
		_ = to.Close()
	}
	go func() {
		for client, err := listener.Accept(); err == nil; client, err = listener.Accept() {
			for i := range members {
				if member, err := net.Dial("tcp", fmt.Sprint("127.0.0.1:", 8500+(first+i)%members)); err == nil {
					go pass(client, member)
					go pass(member, client)
					break
				}
			}
		}
	}()
	return listener.Addr().(*net.TCPAddr).Port
}
