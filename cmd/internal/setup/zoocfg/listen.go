package zoocfg

import (
	"fmt"

	"github.com/grove-coordination/grove/cmd/internal/setup/imported"
)

// listen translates the addresses for clients and for people.
func (t *translation) listen() error {
	plain, err := t.static("clientPort", "clientPortAddress")
	if err != nil {
		return err
	}
	secure, err := t.static("secureClientPort", "secureClientPortAddress")
	if err != nil {
		return err
	}
	own := t.own()
	if own == nil && plain == nil && secure == nil && len(t.servers) == 1 {
		own = t.servers[0] // a single server without the file myid
	}
	if own != nil {
		if plain, err = t.merged(plain, own.client); err != nil {
			return err
		}
		if secure, err = t.merged(secure, own.secure); err != nil {
			return err
		}
	}
	if plain != nil && plain.port == 0 && secure != nil {
		e, _ := t.get(plain.from)
		t.note(e, "0 is any free port for ZooKeeper, which no client knows; listen.zookeeper is off")
		plain = nil
	}
	if plain == nil && secure == nil {
		plain = t.unnamed()
	}
	if plain != nil {
		t.set("listen.zookeeper", plain.String(), plain.from)
	} else {
		t.set("listen.zookeeper", "off", "no clientPort")
	}
	if secure != nil {
		if err := t.listenTLS(secure, plain == nil); err != nil {
			return err
		}
	}
	return t.admin(plain, secure)
}

// unnamed is the address for a server that has no port for clients. Grove needs one.
func (t *translation) unnamed() *address {
	before, _ := t.neighbours()
	a := &address{host: "127.0.0.1", port: 2181 + before, from: "no clientPort"}
	t.out.Notes = append(t.out.Notes, imported.Note{Where: t.name, Key: "clientPort", Text: fmt.Sprintf(
		"is missing, so ZooKeeper has no port for clients; listen.zookeeper is %s, for clients on this machine", a)})
	return a
}

// neighbours counts the other servers of the ensemble on this machine: those with lower numbers, and all.
func (t *translation) neighbours() (before, all int) {
	own := t.own()
	if own == nil || !t.distributed {
		return 0, 0
	}
	for _, s := range t.servers {
		if s != own && s.host == own.host {
			all++
			if s.less(own) {
				before++
			}
		}
	}
	return before, all
}
