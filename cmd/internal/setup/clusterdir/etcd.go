package clusterdir

import (
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/grove-coordination/grove/cmd/internal/config"
	"github.com/grove-coordination/grove/sdk/shared/textfile"
)

// etcdClients holds the text of etcd.clients_file. It is empty if the folder has no such file.
type etcdClients string

const firstEtcdClients etcdClients = "# The common names of the certificates that may read and write etcd's keys outside spaces.\n" +
	originalNote + Superuser + "\n"

func readEtcdClients(file string) (etcdClients, error) {
	text, err := textfile.Read(file)
	if err == nil && len(config.EtcdClientsIn(text)) == 0 {
		err = fmt.Errorf("%s has no names: add a line with %s", file, Superuser)
	}
	return etcdClients(text), err
}

func (c etcdClients) has(name string) bool {
	return slices.Contains(config.EtcdClientsIn(string(c)), name)
}

func (c etcdClients) with(name string) etcdClients {
	return etcdClients(strings.TrimSuffix(string(c), "\n") + "\n" + name + "\n")
}

func (c etcdClients) without(name string) etcdClients {
	lines := slices.DeleteFunc(strings.SplitAfter(string(c), "\n"), func(line string) bool { return strings.TrimSpace(line) == name })
	return etcdClients(strings.Join(lines, ""))
}

// AddEtcdClient lets the certificate with the subject CN=name use the port for etcd's clients. It issues that certificate
// unless the folder has it.
func (f *Folder) AddEtcdClient(name string) error {
	if err := f.checkUserName(name); err != nil {
		return err
	}
	if f.etcd == "" {
		return errors.New("this directory keeps no list of etcd's clients: leave out --etcd, and use etcd.clients_file")
	}
	if !f.etcd.has(name) {
		f.etcd = f.etcd.with(name)
	}
	if f.files.exists(userPath(name, clientFile)) {
		return nil
	}
	return f.certifyClient(name)
}

// removeEtcdClient takes a name off the list, and reports whether it was there.
func (f *Folder) removeEtcdClient(name string) (bool, error) {
	if !f.etcd.has(name) {
		return false, nil
	}
	if f.etcd = f.etcd.without(name); len(config.EtcdClientsIn(string(f.etcd))) == 0 {
		return true, fmt.Errorf("%s is the last of etcd's clients: first run 'grove init add-client %s --etcd'", name, Superuser)
	}
	return true, nil
}
