package main

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"time"

	"github.com/grove-coordination/grove/sdk"
)

// session is the record of a Consul session, among the frontend's own nodes. The session lasts as long as a lease of its
// client. A second lease lasts longer by the lock delay. So the cluster keeps all times, and the frontend can restart.
type session struct {
	ID, Name, Node, Behavior, TTL string
	LockDelay                     time.Duration
}

// errNoSession has the status and the text that clients look for.
var errNoSession = httpError{http.StatusInternalServerError, "invalid session"}

// sessionID writes the two leases as a UUID.
func sessionID(lease, delayLease int64) string {
	s := fmt.Sprintf("%016x%016x", lease, delayLease)
	return strings.Join([]string{s[:8], s[8:12], s[12:16], s[16:20], s[20:]}, "-")
}

func leasesOf(id string) (lease, delayLease int64) {
	_, _ = fmt.Sscanf(strings.ReplaceAll(id, "-", ""), "%16x%16x", &lease, &delayLease)
	return lease, delayLease
}

func (c *call) createSession(string) (any, error) {
	var asked struct {
		Name, Node, Behavior, TTL, LockDelay string
		Checks, NodeChecks, ServiceChecks    []any
	}
	badBody := c.decode(&asked)
	ttl, badTTL := parseDuration("TTL", asked.TTL, 0)
	delay, badDelay := parseDuration("LockDelay", asked.LockDelay, 15*time.Second)
	s := session{"", asked.Name, asked.Node, cmp.Or(asked.Behavior, "release"), asked.TTL, min(delay, time.Minute)}
	checks := slices.Concat(asked.Checks, asked.NodeChecks, asked.ServiceChecks)
	switch err := cmp.Or(badBody, badTTL, badDelay); {
	case err != nil:
		return nil, err
	case slices.ContainsFunc(checks, func(check any) bool { return check != "serfHealth" }):
		return nil, badRequest("health checks are not supported: use a TTL")
	case s.Behavior != "release" && s.Behavior != "delete":
		return nil, badRequest("Behavior must be release or delete")
	case ttl > 24*time.Hour || len(s.Name+s.Node+s.TTL) > 1024:
		return nil, badRequest("TTL must be at most 24h, and Name and Node at most 1 KiB")
	}
	life := cmp.Or(2*ttl, 100*365*24*time.Hour) // Consul doubles the TTL too, and Patroni relies on that
	lease, err := c.grantLease(life)
	var delayLease int64
	if err == nil && s.LockDelay > time.Millisecond { // clients ask for 1 ms when they want no delay
		delayLease, err = c.grantLease(life + s.LockDelay)
	}
	s.ID = sessionID(lease, delayLease)
	if err == nil {
		record, _ := json.Marshal(s)
		_, err = c.own.Put(c.ctx, c.records+"/"+s.ID, record)
	}
	return map[string]string{"ID": s.ID}, err
}

func (c *call) grantLease(ttl time.Duration) (int64, error) {
	reply, err := c.do(sdk.Op{Kind: sdk.OpGrantLease, TTL: max(ttl.Milliseconds(), sdk.MinLeaseTTL)})
	if err != nil {
		return 0, err
	}
	return reply.Attributes.Lease, nil
}

// useSession applies an operation to the leases of a session, and returns its record. The member checks whose they are.
func (c *call) useSession(id string, kind sdk.OpKind) (s session, err error) {
	lease, delayLease := leasesOf(id)
	if id != sessionID(lease, delayLease) {
		return s, errNoSession
	} else if err := c.host.Sync(c.ctx); err != nil {
		return s, err
	}
	record, err := c.own.Get(c.ctx, c.records+"/"+id)
	for _, lease := range []int64{lease, delayLease} {
		if err == nil && lease != 0 {
			_, err = c.do(sdk.Op{Kind: kind, Lease: lease})
		}
	}
	if errors.Is(err, sdk.CodeNoNode) || errors.Is(err, sdk.CodeNoLease) {
		return s, errNoSession
	} else if err == nil {
		err = json.Unmarshal(record.Data, &s)
	}
	return s, err
}

// acquire gives an entry to a session, unless another session holds the entry or its lock delay has not passed.
func (c *call) acquire(e *entry, id string) (bool, error) {
	s, err := c.useSession(id, sdk.OpGetLease)
	if err != nil || e.Session != "" || e.delayLease != 0 {
		return e.Session == id, err
	}
	e.Session, e.LockIndex = id, e.LockIndex+1
	e.lease, e.delayLease = leasesOf(id)
	if s.Behavior == "release" {
		e.lease = 0
	}
	return true, nil
}

func (c *call) renewSession(id string) (any, error) {
	s, err := c.useSession(id, sdk.OpRenewLease)
	if err == errNoSession {
		err = httpError{http.StatusNotFound, "Session id '" + id + "' not found"}
	}
	return []session{s}, err
}

func (c *call) destroySession(id string) (any, error) {
	s, err := c.useSession(id, sdk.OpGetLease)
	if _, delayLease := leasesOf(id); err == nil && delayLease != 0 {
		err = c.startDelay(delayLease, s.LockDelay)
	}
	if err == nil {
		_, err = c.useSession(id, sdk.OpRevokeLease)
	}
	if err == errNoSession {
		err = nil
	}
	return true, err
}

// startDelay moves the delay labels of a session to a lease that ends after the delay.
func (c *call) startDelay(from int64, delay time.Duration) error {
	labels, err := c.do(sdk.Op{Kind: sdk.OpGetLease, Lease: from})
	if err != nil || len(labels.Children) == 0 {
		return err
	}
	to, err := c.grantLease(delay)
	if err != nil {
		return err
	}
	var moves sdk.KeyTxn
	for _, path := range labels.Children {
		key, _ := c.Root.Key(path)
		moves.Then = append(moves.Then, sdk.KeyStep{Kind: sdk.KeyNested, Txn: &sdk.KeyTxn{
			If:   []sdk.KeyComparison{{Span: sdk.KeySpan{Start: key}, Field: sdk.KeyLease, Number: from}},
			Then: []sdk.KeyStep{{Kind: sdk.KeyPut, Span: sdk.KeySpan{Start: key}, Lease: to}},
		}})
	}
	_, err = c.write(&moves)
	return err
}

func (c *call) sessionInfo(id string) (any, error) { return c.visibleSessions(id) }

func (c *call) listSessions(string) (any, error) {
	if err := c.host.Sync(c.ctx); err != nil {
		return nil, err
	}
	ids, err := c.own.Children(c.ctx, c.records)
	if err != nil && !errors.Is(err, sdk.CodeNoNode) {
		return nil, err
	}
	return c.visibleSessions(ids...)
}

func (c *call) visibleSessions(ids ...string) ([]session, error) {
	found := []session{}
	for _, id := range ids {
		if s, err := c.useSession(id, sdk.OpGetLease); err == nil {
			found = append(found, s)
		} else if err != errNoSession && !errors.Is(err, sdk.CodeNoAuth) {
			return nil, err
		}
	}
	c.setIndex(1)
	return found, nil
}

// deleteEndedSessions deletes the records whose leases have ended. After an error, the next call tries again.
func (f *frontend) deleteEndedSessions(ctx context.Context) {
	ids, _ := f.own.Children(ctx, f.records) // first, because a lease is older than its record
	leases, err := f.host.LeaseTTLs(ctx)
	for _, id := range ids {
		if lease, _ := leasesOf(id); err == nil && leases[lease] == 0 {
			_, _ = f.own.Delete(ctx, f.records+"/"+id)
		}
	}
}
