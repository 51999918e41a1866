//go:build upgrade

package upgrade

import (
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/pem"
	"errors"
	"fmt"
	"maps"
	"math/big"
	"net"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/grove-coordination/grove/cmd/internal/tools/soak"
	"github.com/grove-coordination/grove/sdk"
	"github.com/grove-coordination/grove/sdk/client"
)

// The nodes of a cluster under load are upgraded and downgraded one after the other. Then faults restart them, each time
// with the other version. No write is lost. The summary has the longest time without an acknowledged write.
func TestRollingUpgrade(t *testing.T) {
	release, today := programs(t)
	summary, err := soak.Run(t.Context(), soak.Config{
		Binary: today.grove(), Previous: release.grove(), Dir: t.TempDir(),
		Duration: 30 * time.Second, Every: 1500 * time.Millisecond, Seed: uint64(time.Now().UnixNano()),
	})
	if err != nil {
		t.Fatal(err)
	}
	t.Log("\n" + summary.String())
	if !summary.Good() || summary.Writes == 0 || summary.Faults["upgrade"] != 3 || summary.Faults["downgrade"] != 3 {
		t.Error("writes were lost or reordered, or not all nodes were upgraded and downgraded")
	}
}

// Nodes of both versions start a cluster with TLS, and another node joins. Then all nodes except the leader run the other
// version. One of them loses its data and returns to the cluster, clients use the cluster through another, and all nodes
// have the same tree. All this is repeated with a leader of the other version.
//
// The other tests do not run at the same time, because they could keep the idle session from sending its pings.
func TestMixedCluster(t *testing.T) {
	release, today := programs(t)
	nodes := []*server{newServer(t, "n1"), newServer(t, "n2"), newServer(t, "n3"), newServer(t, "n4", "--cluster.observer")}
	encrypt(t, nodes)
	voters, guest := nodes[:3], nodes[3]
	var members []string
	for _, s := range voters {
		members = append(members, s.ID+"="+s.Peer)
	}
	for i, s := range voters {
		s.settings = append(s.settings, "--nats.enabled=false", "--cluster.members="+strings.Join(members, ","))
		s.launch([]*version{release, today, today}[i])
	}
	for _, s := range voters {
		s.await()
	}
	guest.settings = append(guest.settings, "--cluster.join="+voters[0].Peer+","+voters[1].Peer)
	guest.start(today)
	c := openSessions(t, guest, release, today, release.smallValidator())
	led := make(map[*version]bool)
	for tries := 0; len(led) < 2 && tries < 20; tries++ { // an election on a busy machine can keep a version from leading
		leader := leaderOf(t, voters)
		led[leader.version] = true
		others := map[*version]*version{release: today, today: release}[leader.version]
		followers := slices.DeleteFunc(slices.Clone(voters), func(s *server) bool { return s == leader })
		guest.restart(others)
		checkIdle := idleSession(t, guest)
		loseData(t, followers[0], followers[1], guest, others)
		eventually(t, followers[0].ID+" votes again", func() bool { return votes(leader, followers[0].ID) })
		c.goOn()
		followers[1].restart(others)
		c.keepLevel(nodes)
		compareTrees(t, leader, nodes)
		checkIdle()
		leader.restart(leader.version) // one of the others takes over
	}
	if len(led) < 2 {
		t.Error("only one version has led the cluster")
	}
	c.confirm(nodes, voters[0])
}

// compareTrees compares the trees of all nodes with the leader's. The NATS adapter writes its own nodes at any time, so
// compareTrees reads them all again if the leader's tree has changed meanwhile.
func compareTrees(t *testing.T, leader *server, nodes []*server) {
	t.Helper()
	sessions := make(map[*server]*client.Client)
	for _, s := range nodes {
		sessions[s] = s.dial(super)
	}
	read := func(s *server) map[string]string {
		catchUp(t, sessions[s])
		return tree(t, sessions[s])
	}
	trees := make(map[*server]map[string]string)
	var want map[string]string
	eventually(t, "the leader's tree stays the same", func() bool {
		want = read(leader)
		for _, s := range nodes {
			trees[s] = read(s)
		}
		return maps.Equal(want, read(leader))
	})
	for _, s := range nodes {
		sameTree(t, fmt.Sprintf("%s behind %s", s.ID, leader.ID), trees[s], want)
	}
}

// loseData restarts a follower without its data folder. While it is down, the leader refuses to remove another one, with a
// reason that a node of the other version understands.
func loseData(t *testing.T, lost, another, guest *server, v *version) {
	t.Helper()
	lost.stop()
	change := sdk.Reshape{Leaving: strings.TrimPrefix(another.ID, "n"), Version: -1}
	operator := guest.dial(super)
	err := answered(t, func() error {
		_, _, err := operator.Reconfig(t.Context(), change)
		return err
	})
	if !errors.Is(err, sdk.CodeNewConfigNoQuorum) {
		t.Errorf("%s is removed while %s is down: %v, want %v", another.ID, lost.ID, err, sdk.CodeNewConfigNoQuorum)
	}
	if err := os.RemoveAll(lost.Dir); err != nil {
		t.Fatal(err)
	}
	lost.start(v)
}

// idleSession opens a session that only sends pings. The leader must hear of them from the server, or the session expires.
func idleSession(t *testing.T, s *server) (check func()) {
	t.Helper()
	const timeout = 5 * time.Second
	k, err := client.Dial(t.Context(), client.Config{Servers: []string{s.ZooKeeper}, Timeout: timeout})
	if err != nil {
		t.Fatal(err)
	}
	opened := time.Now()
	return func() {
		t.Helper()
		eventually(t, "the time-out has passed twice", func() bool { return time.Since(opened) > 2*timeout })
		if _, _, err := k.Exists(t.Context(), "/"); err != nil {
			t.Errorf("%s: an idle session is over after %v: %v", s.ID, time.Since(opened), err)
		}
		_ = k.Close() // the server may have ended
	}
}

// leaderOf waits until a node leads.
func leaderOf(t *testing.T, voters []*server) (leader *server) {
	t.Helper()
	eventually(t, "a node leads", func() bool {
		i := slices.IndexFunc(voters, func(s *server) bool { return s.status().Role == sdk.RoleLeader })
		if i >= 0 {
			leader = voters[i]
		}
		return i >= 0
	})
	return leader
}

func votes(leader *server, id string) bool {
	return slices.ContainsFunc(leader.status().Members, func(m sdk.Member) bool { return m.ID == id && !m.Observer })
}

// encrypt gives the nodes certificates for the connections between them.
func encrypt(t *testing.T, nodes []*server) {
	t.Helper()
	certificate, key := selfSigned(t)
	for _, s := range nodes {
		s.settings = append(s.settings, "--tls.peer_certificate="+certificate, "--tls.peer_key="+key, "--tls.peer_ca="+certificate)
	}
}

// selfSigned returns the files of a certificate for 127.0.0.1 that is its own CA.
func selfSigned(t *testing.T) (certificateFile, keyFile string) {
	t.Helper()
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		t.Fatal(err)
	}
	template := &x509.Certificate{
		SerialNumber: big.NewInt(1), Subject: pkix.Name{CommonName: "nodes"}, NotAfter: time.Now().Add(24 * time.Hour),
		IsCA: true, BasicConstraintsValid: true, KeyUsage: x509.KeyUsageDigitalSignature | x509.KeyUsageCertSign,
		IPAddresses: []net.IP{net.IPv4(127, 0, 0, 1)},
	}
	certificate, err := x509.CreateCertificate(rand.Reader, template, template, key.Public(), key)
	if err != nil {
		t.Fatal(err)
	}
	secret, err := x509.MarshalPKCS8PrivateKey(key)
	if err != nil {
		t.Fatal(err)
	}
	dir := t.TempDir()
	for name, block := range map[string]*pem.Block{"cert.pem": {Type: "CERTIFICATE", Bytes: certificate}, "key.pem": {Type: "PRIVATE KEY", Bytes: secret}} {
		if err := os.WriteFile(filepath.Join(dir, name), pem.EncodeToMemory(block), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	return filepath.Join(dir, "cert.pem"), filepath.Join(dir, "key.pem")
}
