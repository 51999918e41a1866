package treeclient

import (
	"context"
	"errors"
	"slices"
	"strings"

	"github.com/grove-coordination/grove/sdk"
)

// The methods in this file need the adapter's identity, and return sdk.CodeNoAuth without it. Each call opens a session,
// which is a write to the log.

// RecordsName is the name of the parent of the records, among the nodes that the adapters of a stream share.
const RecordsName = "durables"

// isRecord reports whether a path has the form ownRoot/HASH/RecordsName/NAME.
func isRecord(path string) bool {
	names := strings.Split(strings.TrimPrefix(path, ownRoot+"/"), "/")
	return len(names) == 3 && names[1] == RecordsName
}

// Record is the content of a node of the adapter.
type Record struct {
	Data    []byte
	Private bool // clients cannot read the node

	exists  bool
	version int32
}

// ReadRecord reads a node, and creates none. The record has no data if the node is missing, or if a client has created it.
func (h *OwnHost) ReadRecord(ctx context.Context, path string) (Record, error) {
	s, err := open(ctx, h.Host, identity)
	if err != nil {
		return Record{}, err
	}
	defer s.Close(ctx)
	return s.readRecord(ctx, path)
}

// ReadRecords works like ReadRecord for several nodes, in one session.
func (h *OwnHost) ReadRecords(ctx context.Context, paths []string) ([]Record, error) {
	s, err := open(ctx, h.Host, identity)
	if err != nil {
		return nil, err
	}
	defer s.Close(ctx)
	records := make([]Record, len(paths))
	for i, path := range paths {
		if records[i], err = s.readRecord(ctx, path); err != nil {
			return nil, err
		}
	}
	return records, nil
}

func (s *Session) readRecord(ctx context.Context, path string) (Record, error) {
	rights, err := s.Do(ctx, sdk.Op{Kind: sdk.OpGetACL, Path: path})
	if errors.Is(err, sdk.CodeNoNode) {
		return Record{}, nil
	} else if err != nil {
		return Record{}, err
	}
	names := func(id sdk.Identity) bool {
		return slices.ContainsFunc(rights.ACL, func(e sdk.ACL) bool { return e.Identity == id })
	}
	node, err := s.Do(ctx, sdk.Op{Kind: sdk.OpGetData, Path: path})
	r := Record{Private: !names(sdk.Anyone), exists: true, version: node.Stat.Version}
	if names(identity) {
		r.Data = node.Data
	}
	return r, err
}

// WriteRecord stores a record from ReadRecord or WriteRecord. It fails if another adapter has written the node since.
func (h *OwnHost) WriteRecord(ctx context.Context, path string, r Record) (Record, error) {
	s, err := h.openForWrites(ctx)
	if err != nil {
		return r, err
	}
	defer s.Close(ctx)
	acl := ownACL()
	if r.Private {
		acl = slices.DeleteFunc(acl, func(e sdk.ACL) bool { return e.Identity == sdk.Anyone })
	}
	write := sdk.Op{Kind: sdk.OpCreate2, Path: path, Data: r.Data, ACL: acl} // ownSession replaces the ACL of OpCreate
	if r.exists {
		write = sdk.Op{Kind: sdk.OpSetData, Path: path, Data: r.Data, Version: r.version}
		_, err = s.Do(ctx, sdk.Op{Kind: sdk.OpSetACL, Path: path, ACL: acl, Version: sdk.AnyVersion})
	} else {
		err = s.CreateParents(ctx, path)
	}
	if err != nil {
		return r, err
	}
	node, err := s.Do(ctx, write)
	r.exists, r.version = true, node.Stat.Version
	return r, err
}

func (h *OwnHost) openForWrites(ctx context.Context) (*Session, error) {
	session, err := h.openWithIdentity(ctx, sdk.Login{Timeout: sessionTimeout})
	if err != nil {
		return nil, err
	}
	return &Session{Caller: sdk.NewCaller(session)}, nil
}

// DeleteRecords deletes the children of a node whose names match.
func (h *OwnHost) DeleteRecords(ctx context.Context, dir string, match func(name string) bool) error {
	s, err := open(ctx, h.Host, identity)
	if err != nil {
		return err
	}
	defer s.Close(ctx)
	list, err := s.Do(ctx, sdk.Op{Kind: sdk.OpGetChildren, Path: dir})
	if errors.Is(err, sdk.CodeNoNode) {
		return nil
	}
	for _, name := range list.Children {
		if err == nil && match(name) {
			err = s.deleteSubtree(ctx, sdk.JoinPath(dir, name))
		}
	}
	return err
}
