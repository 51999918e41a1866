//go:build slow && unix

package main

import (
	"crypto/tls"
	"net"
	"os"
	"os/exec"
	"strconv"
	"testing"
)

// TestImportedEtcdMemberServesInEtcdsFolder imports a file whose data-dir has etcd's files, with another port than etcd's.
func TestImportedEtcdMemberServesInEtcdsFolder(t *testing.T) {
	s := newReloadable(t)
	_, free, err := net.SplitHostPort(freeAddress(t))
	s.must(err)
	port, err := strconv.Atoi(free)
	s.must(err)
	s.must(os.MkdirAll(s.path("data/member/snap"), 0o700))
	s.write("etcd", "ETCD_DATA_DIR=data\nETCD_AUTO_TLS=true\nETCD_LISTEN_CLIENT_URLS='https://127.0.0.1:"+strconv.Itoa(port-100)+"'\n")
	command := exec.CommandContext(s.ctx, "grove", "config", "import", "etcd", "-o", "koanf.yaml", "--port-offset", "100")
	command.Dir = s.dir
	if out, err := command.CombinedOutput(); err != nil {
		t.Fatalf("%v: %s", err, out)
	}
	s.start()
	s.expect(s.etcdURL(), "^https://127.0.0.1:"+free+"$")
	_, err = s.putKey(s.etcdClient(&tls.Config{InsecureSkipVerify: true}), "/color", "red")
	s.must(err)
}
