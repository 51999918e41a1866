package clusterdir

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
)

// createWithoutEtcdSection writes a folder whose members have no settings for etcd, and no list of its clients.
func createWithoutEtcdSection(t *testing.T) Options {
	opts := create(t, "a", "b")
	for _, dir := range []string{authorityDir, "members/n1", "members/n2"} {
		if dir != authorityDir {
			editFile(t, opts, dir+"/koanf.yaml", etcdSection, "")
		}
		if err := os.Remove(filepath.Join(opts.Dir, dir, etcdFile)); err != nil {
			t.Fatal(err)
		}
	}
	return opts
}

func TestAddedEtcdPortAdmitsOnlyLoginsAndListedCertificates(t *testing.T) {
	for name, opts := range map[string]Options{"new": create(t, "a", "b"), "without the section": createWithoutEtcdSection(t)} {
		change(t, opts, configure(Settings{}, "etcd.listen: 0.0.0.0:2379"))
		change(t, opts, func(f *Folder) error { return f.AddEtcdClient("patroni") })
		change(t, opts, add("c", Joining{}))
		for _, id := range []string{"n1", "n2", "n3"} {
			etcd := load(t, opts, id).Etcd
			if clients, err := etcd.AllClients(); etcd.TLS != "want" || !slices.Equal(clients, []string{"admin", "patroni"}) {
				t.Errorf("%s, %s: etcd.tls is %s, and the clients are %q, %v", name, id, etcd.TLS, clients, err)
			}
		}
	}
}

func TestOpenEtcdPortKeepsItsClients(t *testing.T) {
	opts := createWithoutEtcdSection(t)
	editFile(t, opts, "members/n1/koanf.yaml", "auth:", "etcd.listen: 0.0.0.0:2379\nauth:")
	writeFile(t, opts, "members/n1/"+etcdFile, "own")
	change(t, opts, configure(Settings{Only: "n1"}, "etcd.listen: 0.0.0.0:2380"))
	if tls, list := load(t, opts, "n1").Etcd.TLS, contents(t, opts.Dir)["members/n1/"+etcdFile]; tls != "off" || list != "own" {
		t.Errorf("etcd.tls is %s, and the operator's list is %q", tls, list)
	}
}

func TestAddedFrontendGetsTLSBeyondLoopback(t *testing.T) {
	opts := create(t, "a", "b")
	change(t, opts, configure(Settings{}, "frontends: [{name: old, command: x, listen: ':7000', tls: false}]"))
	for range 2 { // the second list replaces the first
		change(t, opts, configure(Settings{}, `frontends:
- {name: old, command: x, listen: ':7000'}
- {name: new, command: x, listen: ':7001'}
- {name: local, command: x, listen: '127.0.0.1:7002'}
- {name: plain, command: x, listen: ':7003', tls: false}
- {name: portless, command: x}`))
		for _, id := range []string{"n1", "n2"} {
			var withTLS []string
			for _, f := range load(t, opts, id).Frontends {
				if f.TLS {
					withTLS = append(withTLS, f.Name)
				}
			}
			if got := fmt.Sprint(withTLS); got != "[new]" {
				t.Errorf("%s: the frontends with TLS are %s", id, got)
			}
		}
	}
}

func TestProfilesFollowTheNATSPort(t *testing.T) {
	opts := create(t, "a", "b")
	for listen, want := range map[string]string{
		"10.9.1.11:4222": "tls://a:4222,tls://10.9.1.11:4222,tls://b:4222",
		"0.0.0.0:5222":   "tls://a:4222,tls://a:5222,tls://b:4222",
		"127.0.0.1:4222": "tls://a:4222,tls://b:4222",
		"0.0.0.0:4222":   "tls://a:4222,tls://b:4222",
	} {
		change(t, opts, configure(Settings{Only: "n1"}, "nats.listen: '"+listen+"'"))
		if profile := contents(t, opts.Dir)[userPath(Superuser, profileFile)]; !strings.Contains(profile, `nats-url: "`+want+`"`) {
			t.Errorf("with nats.listen at %s:\n%s", listen, profile)
		}
	}
}
