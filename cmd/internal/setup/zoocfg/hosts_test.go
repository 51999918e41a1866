package zoocfg

import (
	"fmt"
	"net/netip"
	"path/filepath"
	"reflect"
	"strings"
	"testing"
)

// TestServersGetOneList has the hosts of three servers, and what each writes for itself. The lists of members must be equal,
// because a cluster begins only then.
func TestServersGetOneList(t *testing.T) {
	for _, c := range []struct{ hosts, own, port string }{
		{"zoo1 zoo2 zoo3", "0.0.0.0", "2888"},
		{"zoo1 zoo2 zoo3", "[::]", "2888"},
		{"zk-0.zk.svc zk-1.zk.svc zk-2.zk.svc", "0.0.0.0", "2888"},
		{"zk01.dc1.example.com zk02.dc1.example.com zk03.dc1.example.com", "localhost", "2888"},
		{"10.0.0.11 10.0.0.12 10.0.0.13", "0.0.0.0", "2888"},
		{"[fd00::1] [fd00::2] [fd00::3]", "[::]", "2888"},
		{"127.0.0.1 127.0.0.2 127.0.0.3", "0.0.0.0", "2888"},
		{"localhost localhost localhost", "0.0.0.0", "288%d"},
		{"127.0.0.1 127.0.0.1 127.0.0.1", "", "288%d"},
		{"host host host", "0.0.0.0", "288%d"},
		{"ann bob cid", "", "2888"},
		{"zk1.example.com zk2.example.com zk3.example.com", "zk%d", "2888"},
		{"zk1 zk2 zk3", "zk%d.example.com", "2888"},
		{"zk1 zk2 zk3", "10.0.0.%d", "2888"},
		{"zk1 zk2 zk3", "ZK%d", "2888"},
		{"localhost localhost localhost", "127.0.0.1", "288%d"},
	} {
		want := membersOf(t, c.hosts, c.port, "", 1)
		for id := 1; id <= 3; id++ {
			if got := membersOf(t, c.hosts, c.port, c.own, id); !reflect.DeepEqual(got, want) {
				t.Errorf("%s: server %d with %q has %v, not %v", c.hosts, id, c.own, got, want)
			}
		}
	}
}

// membersOf is the list of a server in whose file its own host is replaced, unless own is "".
func membersOf(t *testing.T, hosts, port, own string, id int) any {
	t.Helper()
	text := "dataDir=/d\nclientPort=2181\n"
	for i, host := range strings.Fields(hosts) {
		if i+1 == id && own != "" {
			host = strings.ReplaceAll(own, "%d", fmt.Sprint(id))
		}
		if strings.Contains(port, "%d") {
			text += fmt.Sprintf("server.%d=%s:"+port+":3888\n", i+1, host, i+1)
		} else {
			text += fmt.Sprintf("server.%d=%s:%s:3888\n", i+1, host, port)
		}
	}
	return setting(t, text, "", fmt.Sprint(id), "cluster.members")
}

// TestAddressForClients has a server line, and the address that /zookeeper/config gives to clients: none if clients on other
// machines could not use it.
func TestAddressForClients(t *testing.T) {
	for line, want := range map[string]any{
		"zk1:2888:3888;10.0.0.1:2181":          "10.0.0.1:2181",
		"zk1:2888:3888;2181":                   "zk1:2181",
		"zk1:2888:3888;127.0.0.1:2181":         nil,
		"localhost:2888:3888;2181":             nil,
		"127.0.0.1:2888:3888;127.0.0.1:2181":   "127.0.0.1:2181",
		"localhost:2888:3888;127.0.0.1:2181":   "127.0.0.1:2181",
		"127.0.0.1:2888:3888;192.168.0.1:2181": "192.168.0.1:2181",
	} {
		host, _, _ := strings.Cut(line, ":")
		text := "dataDir=/d\nserver.1=" + line + "\nserver.2=" + strings.Replace(host, "zk1", "zk2", 1) + ":2889:3889;2182\n"
		if got := setting(t, text, "", "1", "cluster.clients"); got != want {
			t.Errorf("%s: clients get %v, want %v", line, got, want)
		}
	}
}

// setting is the value of one of Grove's keys.
func setting(t *testing.T, text, host, id, key string) any {
	t.Helper()
	name := filepath.Join(t.TempDir(), "zoo.cfg")
	write(t, name, text)
	source, err := read(name, nil, id)
	if err != nil {
		t.Fatal(err)
	}
	source.NameHost(host)
	translation, err := source.Translate()
	if err != nil {
		return err.Error()
	}
	for _, s := range translation.Settings {
		if s.Key == key {
			return s.Value
		}
	}
	return nil
}

// TestHostIsNotGuessed: without one pattern, the user says the host.
func TestHostIsNotGuessed(t *testing.T) {
	for _, others := range []string{"ann bob", "zk2 zk4", "10.0.0.7 10.0.0.9", "2.zk2 2.zk2"} {
		names := strings.Fields(others)
		text := fmt.Sprintf("dataDir=/d\nclientPort=2181\nserver.1=0.0.0.0:2888:3888\nserver.2=%s:2888:3888\nserver.3=%s:2888:3888\n", names[0], names[1])
		want := "zoo.cfg:3: server.1: other servers cannot reach 0.0.0.0:2888:3888: say with --host what their files have as the host of this server"
		if got := setting(t, text, "", "1", "cluster.members"); got != want {
			t.Errorf("%s: %v", others, got)
		}
		told := []string{"1=me:2888", "2=" + names[0] + ":2888", "3=" + names[1] + ":2888"}
		if got := setting(t, text, "me", "1", "cluster.members"); !reflect.DeepEqual(got, told) {
			t.Errorf("%s: with a host: %v", others, got)
		}
		if got := setting(t, text, "me", "1", "listen.peer"); got != ":2888" {
			t.Errorf("%s: listens at %v", others, got)
		}
	}
}

// TestHostOfThisMachine: on the server itself, its address in the network of the others is taken.
func TestHostOfThisMachine(t *testing.T) {
	networks := []netip.Prefix{netip.MustParsePrefix("172.17.0.1/16"), netip.MustParsePrefix("172.31.32.59/20"), netip.MustParsePrefix("fd00::7/64")}
	for others, want := range map[string]string{
		"172.31.33.28 172.31.37.110": "172.31.32.59", "172.31.33.28 172.17.0.9": "", "172.31.32.59 172.31.33.28": "",
		"fd00::8": "fd00::7", "zk2": "", "10.0.0.1": "",
	} {
		var servers []*server
		for _, host := range strings.Fields(others) {
			servers = append(servers, &server{host: host})
		}
		if got := hostIn(networks, servers); got != want {
			t.Errorf("%s: %q, want %q", others, got, want)
		}
	}
	if got := hostIn(append(networks, networks[1]), []*server{{host: "172.31.33.28"}}); got != "" {
		t.Errorf("one of two addresses: %s", got)
	}
}
