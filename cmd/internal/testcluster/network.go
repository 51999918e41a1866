package testcluster

import (
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"net"
	"os"
	"os/exec"
	"strconv"
	"strings"
	"syscall"
)

// network gives every node an address to listen on, and separates nodes that have a network namespace each.
type network struct {
	name   string      // of the namespaces, as far as they are the same; "" for loopback without any
	hosts  []string    // one for each node
	own    string      // the address at which the nodes reach this process
	claims []io.Closer // one for each port of reserve
	given  int         // how many ports reserve has returned in namespaces
}

// loopback is a network whose nodes cannot be separated.
func loopback(nodes int) *network {
	n := &network{own: "127.0.0.1"}
	for range nodes {
		n.hosts = append(n.hosts, "127.0.0.1")
	}
	return n
}

// namespaces makes a namespace for each node, on a bridge that this process reaches too. close takes them away.
func namespaces(nodes int) (_ *network, err error) {
	if os.Geteuid() != 0 {
		return nil, errors.New("--partitions needs root, because it creates network namespaces")
	}
	id := os.Getpid() % 200
	n := &network{name: fmt.Sprintf("grv%d", id), own: fmt.Sprintf("10.213.%d.254", id)}
	defer func() {
		if err != nil {
			n.close()
		}
	}()
	if err := ip("link add %s type bridge", n.name); err != nil {
		return nil, err
	}
	if err := ip("addr add %s/24 dev %s", n.own, n.name); err != nil {
		return nil, err
	}
	if err := ip("link set %s up", n.name); err != nil {
		return nil, err
	}
	for i := range nodes {
		n.hosts = append(n.hosts, fmt.Sprintf("10.213.%d.%d", id, i+1))
		if err := n.connect(i); err != nil {
			return nil, err
		}
	}
	return n, nil
}

// space is the name of a node's namespace.
func (n *network) space(node int) string { return fmt.Sprintf("%sn%d", n.name, node+1) }

// connect makes a node's namespace and the wire to the bridge.
func (n *network) connect(node int) error {
	space, wire := n.space(node), fmt.Sprintf("%sv%d", n.name, node+1)
	for _, command := range []string{
		"netns add " + space,
		fmt.Sprintf("link add %s type veth peer name eth0 netns %s", wire, space),
		fmt.Sprintf("link set %s master %s up", wire, n.name),
		fmt.Sprintf("-n %s addr add %s/24 dev eth0", space, n.hosts[node]),
		fmt.Sprintf("-n %s link set eth0 up", space),
		fmt.Sprintf("-n %s link set lo up", space),
	} {
		if err := ip("%s", command); err != nil {
			return err
		}
	}
	return nil
}

// part has two nodes not reach each other; join undoes it.
func (n *network) part(a, b int) error {
	return errors.Join(
		ip("-n %s route add blackhole %s/32", n.space(a), n.hosts[b]),
		ip("-n %s route add blackhole %s/32", n.space(b), n.hosts[a]))
}

func (n *network) join(a, b int) error {
	return errors.Join(
		ip("-n %s route del blackhole %s/32", n.space(a), n.hosts[b]),
		ip("-n %s route del blackhole %s/32", n.space(b), n.hosts[a]))
}

// command is how a program is run at a node.
func (n *network) command(node int, name string, args ...string) *exec.Cmd {
	if n.name == "" {
		return exec.Command(name, args...)
	}
	return exec.Command("ip", append([]string{"netns", "exec", n.space(node), name}, args...)...)
}

// close gives up the ports and takes the namespaces away. Nothing runs there any more.
func (n *network) close() {
	for _, claim := range n.claims {
		_ = claim.Close()
	}
	if n.name == "" {
		return
	}
	for i := range n.hosts {
		_ = ip("netns del %s", n.space(i)) // it may not have been made
	}
	_ = ip("link del %s", n.name)
}

// reserve returns an address for a node. A node with a separate namespace can use every port.
func (n *network) reserve(node int) (string, error) {
	if n.name != "" {
		n.given++
		return net.JoinHostPort(n.hosts[node], strconv.Itoa(2000+n.given)), nil
	}
	address, claim, err := ReserveLoopback()
	if err == nil {
		n.claims = append(n.claims, claim)
	}
	return address, err
}

// ReserveLoopback returns an address that was free a moment ago, outside the range from which the system chooses ports.
//
// It holds the UDP port of the same number until the caller closes it, so that no run picks it while its server is down.
func ReserveLoopback() (string, io.Closer, error) {
	for {
		address := fmt.Sprint("127.0.0.1:", 20_000+rand.IntN(12_000)) // see .ci/ports
		claim, err := net.ListenPacket("udp", address)
		if err == nil {
			err = checkFree(address)
			if err == nil {
				return address, claim, nil
			}
			_ = claim.Close()
		}
		if !errors.Is(err, syscall.EADDRINUSE) {
			return "", nil, err
		}
	}
}

// checkFree returns an error unless a server can listen on an address now. A process that is being started keeps a copy of
// the trial's listener for a moment, so the address counts as used if that still accepts connections.
func checkFree(address string) error {
	l, err := net.Listen("tcp", address)
	if err != nil {
		return err
	}
	_ = l.Close() // it has accepted nothing
	conn, err := net.Dial("tcp", address)
	if err != nil {
		return nil
	}
	return errors.Join(syscall.EADDRINUSE, conn.Close())
}

func ip(format string, args ...any) error {
	line := fmt.Sprintf(format, args...)
	if out, err := exec.Command("ip", strings.Fields(line)...).CombinedOutput(); err != nil {
		return fmt.Errorf("ip %s: %w: %s", line, err, strings.TrimSpace(string(out)))
	}
	return nil
}
