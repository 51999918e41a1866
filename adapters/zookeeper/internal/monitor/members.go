package monitor

import (
	"context"
	"encoding/json"
	"sync"

	"github.com/grove-coordination/grove/sdk"
)

// clusterReport is the answer to memb. Clients decode it as a zookeeper.ClusterReport, which describes the fields.
type clusterReport struct {
	Node     string         `json:"node"`
	Instance string         `json:"instance,omitempty"`
	Admin    string         `json:"admin,omitempty"`
	Level    int            `json:"level,omitempty"`
	Problem  string         `json:"problem,omitempty"`
	Members  []MemberReport `json:"members"`

	Listen    string     `json:"listen,omitempty"`
	Directory *Directory `json:"directory,omitempty"`

	Former []MemberReport `json:"former,omitempty"`
}

// Directory describes the other ports of a server in the answer to memb.
type Directory struct {
	// URLs says where the ports http, nats and etcd listen, if the server has them. The URL of one that is not ready is "".
	// With ExternalNATS, the key external_nats has the URLs of those servers, without logins and separated by commas.
	URLs map[string]string `json:"urls"`
	// Authority is the certificate, in DER, that has signed the server's own. A client must not trust it unchecked.
	Authority []byte `json:"authority,omitempty"`
	// ExternalNATS says that the server publishes to a NATS server that it does not run itself.
	ExternalNATS bool `json:"external_nats,omitempty"`
	// AdvertisedNATS is the HOST:PORT that the embedded NATS server gives clients instead of its listening address, or "".
	AdvertisedNATS string `json:"advertised_nats,omitempty"`
	// EtcdRoot is the node below which etcd's keys lie, or "" if the server has no etcd port.
	EtcdRoot string `json:"etcd_root,omitempty"`
}

// MemberReport describes a member in the answer to memb.
type MemberReport struct {
	ID        string `json:"id"`
	Observer  bool   `json:"observer,omitempty"`
	Leads     bool   `json:"leads,omitempty"`
	Peer      string `json:"peer,omitempty"`
	Clients   string `json:"clients,omitempty"`
	LastIndex uint64 `json:"last_index,omitempty"`
	Behind    uint64 `json:"behind,omitempty"`
	Level     int    `json:"level,omitempty"` // newest feature level that it supports; 0: not known
	Problem   string `json:"problem,omitempty"`
	Waits     bool   `json:"waits,omitempty"` // it waits to become a voter
}

// memb writes the members of the cluster as one line of JSON. It shows addresses only if conf is allowed too.
func (r *report) memb() {
	answer := clusterReport{Node: r.status.NodeID, Instance: r.cfg.About.Instance, Level: r.levels.Cluster, Problem: r.status.Why, Members: []MemberReport{}}
	if r.cfg.Words["conf"] {
		answer.Admin = r.cfg.About.Admin
		answer.Listen, _ = r.port.Listening()
		if r.cfg.Directory != nil {
			answer.Directory = new(r.cfg.Directory())
		}
	}
	for _, s := range r.states {
		m := MemberReport{ID: s.ID, Observer: s.Observer, Leads: s.Leads, LastIndex: s.LastIndex, Behind: s.Behind,
			Level: r.levels.Members[s.ID], Problem: s.Problem, Waits: s.Waits}
		if r.cfg.Words["conf"] {
			m.Peer, m.Clients = s.Addr, s.Clients
		}
		answer.Members = append(answer.Members, m)
	}
	if len(r.states) == 0 && r.status.Why != "" && r.cfg.Words["conf"] {
		for _, m := range r.status.Members {
			answer.Former = append(answer.Former, MemberReport{ID: m.ID, Observer: m.Observer, Peer: m.Addr, Clients: m.Clients})
		}
	}
	text, err := json.Marshal(answer)
	if err != nil {
		panic("a report of texts and numbers as JSON: " + err.Error())
	}
	r.line("%s", text)
}

// fetchLevels asks the members for their feature levels, if the host can.
func (r *report) fetchLevels(ctx context.Context, host sdk.Host) {
	r.levels = host.FeatureLevels(ctx)
}

// fetchMembers asks the members for their states and feature levels, if the host can.
func (r *report) fetchMembers(ctx context.Context, host sdk.Host) {
	var asking sync.WaitGroup
	defer asking.Wait()
	asking.Go(func() { r.fetchLevels(ctx, host) })
	r.states = host.MemberStates(ctx)
}
