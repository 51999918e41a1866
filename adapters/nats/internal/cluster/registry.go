package cluster

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/grove-coordination/grove/adapters/nats/internal/jsapi"
	"github.com/grove-coordination/grove/adapters/nats/internal/treeclient"
	"github.com/grove-coordination/grove/sdk"
)

// registry reads and writes the nodes through which the members coordinate:
//
//	DIR             a member is or was awake; a resting member of release 0.10.0 then wakes
//	DIR/ready/ID    ephemeral: the embedded server of this member can join; it has a stream unless the data says "empty"
//	DIR/founders    a NATS cluster exists
//	DIR/streams/ID  a claim: this member has streams to move into the NATS cluster
//	DIR/stop        the members that have yet to vote for the stop of JetStream (stop.go)
type registry struct {
	host sdk.Host
	dir  string
}

func (r registry) readyPath() string    { return r.dir + "/ready" }
func (r registry) foundersPath() string { return r.dir + "/founders" }
func (r registry) claimsPath() string   { return r.dir + "/streams" }

// setClaim records whether this member has streams to move. It does nothing if the adapter may not write the node.
func (r registry) setClaim(ctx context.Context, hasStreams bool) error {
	status, err := r.host.Status(ctx)
	if err != nil {
		return err
	}
	session, err := treeclient.Open(ctx, r.host)
	if err != nil {
		return err
	}
	defer session.Close(ctx)
	path := r.claimsPath() + "/" + status.NodeID
	op := sdk.Op{Kind: sdk.OpDelete, Path: path, Version: sdk.AnyVersion}
	if hasStreams {
		if err := session.CreateParents(ctx, path); err != nil {
			return ignoreNoAuth(err)
		}
		op = sdk.Op{Kind: sdk.OpCreate, Path: path, ACL: sdk.OpenACL()}
	}
	reply, err := session.Call(ctx, op)
	if err != nil {
		return err
	}
	if code := reply.Code; code != sdk.OK && code != sdk.CodeNodeExists && code != sdk.CodeNoNode {
		return ignoreNoAuth(code)
	}
	return nil
}

// ensureFounders writes the node founders with these members if it is missing, or older than the generation. It does nothing
// if the adapter may not.
func (r registry) ensureFounders(ctx context.Context, members []string, generation int64) error {
	session, err := treeclient.Open(ctx, r.host)
	if err != nil {
		return err
	}
	defer session.Close(ctx)
	path := r.foundersPath()
	reply, err := session.Call(ctx, sdk.Op{Kind: sdk.OpGetData, Path: path})
	if err == nil && reply.Code == sdk.CodeNoNode {
		if err = session.CreateParents(ctx, path); err == nil {
			reply, err = session.Call(ctx, sdk.Op{Kind: sdk.OpCreate, Path: path, Data: foundersData(members), ACL: sdk.OpenACL()})
		}
	} else if err == nil && reply.Code == sdk.OK && reply.Result.Stat.Mzxid <= generation {
		reply, err = session.Call(ctx, sdk.Op{Kind: sdk.OpSetData, Path: path, Data: foundersData(members), Version: sdk.AnyVersion})
	}
	if err == nil && reply.Code != sdk.CodeNodeExists {
		err = reply.Code.Err()
	}
	return ignoreNoAuth(err)
}

// foundersData returns the data of the node founders: the number 1, and the members.
func foundersData(members []string) []byte {
	return []byte("1 " + strings.Join(slices.Sorted(slices.Values(members)), " "))
}

func ignoreNoAuth(err error) error {
	if errors.Is(err, sdk.CodeNoAuth) {
		return nil
	}
	return err
}

func isMember(status sdk.Status, id string) bool {
	return slices.ContainsFunc(status.Members, func(m sdk.Member) bool { return m.ID == id })
}

// record holds what the tree says of the other members.
type record struct {
	founded   bool     // a NATS cluster exists, or did before a restore
	foundedAt int64    // the zxid at which the newest generation said so
	ready     []string // their servers can join
	owners    []string // they have streams that are not in the NATS cluster
}

// emptyData is the data of the node of a ready member without a stream.
const emptyData = "empty"

// read returns the record of the members other than this one.
func (r registry) read(ctx context.Context, session *treeclient.Session, status sdk.Status) (rec record, err error) {
	others, _ := otherMembers(status)
	ops := []sdk.Op{{Kind: sdk.OpExists, Path: r.foundersPath()}}
	for _, id := range others {
		ops = append(ops, sdk.Op{Kind: sdk.OpGetData, Path: r.readyPath() + "/" + id}, sdk.Op{Kind: sdk.OpExists, Path: r.claimsPath() + "/" + id})
	}
	replies, err := session.CallAll(ctx, ops...)
	if err != nil {
		return rec, err
	}
	for i, reply := range replies {
		if reply.Code != sdk.OK && reply.Code != sdk.CodeNoNode {
			return rec, fmt.Errorf("%s: %w", ops[i].Path, reply.Code)
		}
	}
	rec.founded, rec.foundedAt = replies[0].Code == sdk.OK, replies[0].Result.Stat.Mzxid
	for i, id := range others {
		ready, claim := replies[1+2*i], replies[2+2*i]
		if ready.Code == sdk.OK {
			rec.ready = append(rec.ready, id)
		}
		if claim.Code == sdk.OK || ready.Code == sdk.OK && string(ready.Result.Data) != emptyData {
			rec.owners = append(rec.owners, id)
		}
	}
	return rec, nil
}

// readiness holds the node that says that this member's server can join. One goroutine uses it.
type readiness struct {
	registry registry
	session  *treeclient.Session // owns the node; nil if there is none
}

// announce creates the node unless it has done so before, and returns the record. Own says whether the member has a stream.
func (r *readiness) announce(ctx context.Context, status sdk.Status, own bool) (rec record, err error) {
	ctx, cancel := context.WithTimeout(ctx, jsapi.RequestTimeout)
	defer cancel()
	if r.session == nil {
		err = r.create(ctx, status.NodeID, own)
	}
	if err == nil {
		rec, err = r.registry.read(ctx, r.session, status)
	}
	if err != nil {
		r.withdraw(ctx)
	}
	return rec, err
}

func (r *readiness) create(ctx context.Context, id string, own bool) (err error) {
	if r.session, err = treeclient.Open(ctx, r.registry.host); err != nil {
		return err
	}
	op := sdk.Op{Kind: sdk.OpCreate, Path: r.registry.readyPath() + "/" + id, Mode: sdk.ModeEphemeral, ACL: sdk.OpenACL()}
	if !own {
		op.Data = []byte(emptyData)
	}
	if err := r.session.CreateParents(ctx, op.Path); err != nil {
		return err
	}
	if _, err := r.session.Do(ctx, op); err != nil { // an earlier session that has not expired yet may still own the node
		return fmt.Errorf("%s: %w", op.Path, err)
	}
	return nil
}

// withdraw ends the session, and so deletes the node.
func (r *readiness) withdraw(ctx context.Context) {
	if r.session != nil {
		r.session.Close(ctx)
		r.session = nil
	}
}
