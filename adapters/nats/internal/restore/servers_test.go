//go:build slow

package restore

import (
	"bufio"
	"fmt"
	"io"
	"net"
	"os"
	"os/exec"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/nats-io/nats-server/v2/server"
	"github.com/nats-io/nats.go"
)

// serverVariable makes the test binary a NATS server. Its value has the name, the folder, the port of the routes and the
// routes.
const serverVariable = "GROVE_TEST_NATS_SERVER"

func TestMain(m *testing.M) {
	if settings := os.Getenv(serverVariable); settings != "" {
		serve(strings.Split(settings, "|"))
		return
	}
	m.Run()
}

// serve prints the URL of a new NATS server, and runs it until the input ends.
func serve(settings []string) {
	options := &server.Options{
		ServerName: settings[0], Host: "127.0.0.1", Port: server.RANDOM_PORT, JetStream: true, StoreDir: settings[1], NoSigs: true,
	}
	if port, _ := strconv.Atoi(settings[2]); port != 0 {
		options.Cluster, options.Routes = server.ClusterOpts{Name: "test", Host: "127.0.0.1", Port: port}, server.RoutesFromStr(settings[3])
	}
	s, err := server.NewServer(options)
	if err != nil {
		panic(err)
	}
	if s.Start(); s.ReadyForConnections(10 * time.Second) {
		fmt.Println(s.ClientURL())
		_, _ = io.Copy(io.Discard, os.Stdin)
	}
}

// process is a NATS server in a process of its own, so that a test can kill it.
type process struct {
	t              *testing.T
	name, settings string
	command        *exec.Cmd
	url            string
}

// startServers starts a single server, or a NATS cluster.
func startServers(t *testing.T, count int) []*process {
	ports, routes := make([]int, count), make([]string, count)
	var listeners []net.Listener
	for i := 0; i < count && count > 1; i++ {
		free, err := net.Listen("tcp", "127.0.0.1:0")
		check(t, err)
		ports[i], routes[i], listeners = free.Addr().(*net.TCPAddr).Port, "nats://"+free.Addr().String(), append(listeners, free)
	}
	for _, free := range listeners {
		check(t, free.Close())
	}
	servers := make([]*process, count)
	for i := range servers {
		p := &process{t: t, name: fmt.Sprint("n", i)}
		p.settings, servers[i] = fmt.Sprintf("%s|%s|%d|%s", p.name, t.TempDir(), ports[i], strings.Join(routes, ",")), p
		t.Cleanup(p.kill)
		p.start()
	}
	return servers
}

// start starts the server, and tries again while another program has its port.
func (p *process) start() {
	await(p.t, p.name+" starts", func() bool {
		p.kill()
		p.command = exec.Command(os.Args[0])
		p.command.Env, p.command.Stderr = append(os.Environ(), serverVariable+"="+p.settings), os.Stderr
		_, err := p.command.StdinPipe()
		check(p.t, err)
		out, err := p.command.StdoutPipe()
		check(p.t, err)
		check(p.t, p.command.Start())
		line, err := bufio.NewReader(out).ReadString('\n')
		p.url = strings.TrimSpace(line)
		return err == nil
	})
}

func (p *process) kill() {
	if p.command != nil {
		_ = p.command.Process.Kill()
		_ = p.command.Wait()
		p.command = nil
	}
}

func (p *process) connect() *nats.Conn {
	conn, err := nats.Connect(p.url, nats.Timeout(patience), nats.NoReconnect())
	check(p.t, err)
	p.t.Cleanup(conn.Close)
	return conn
}
