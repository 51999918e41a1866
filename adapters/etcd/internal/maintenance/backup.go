package maintenance

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"io"
	"time"

	"github.com/grove-coordination/grove/adapters/etcd/internal/auth"
	"github.com/grove-coordination/grove/adapters/etcd/snapshot"
	"github.com/grove-coordination/grove/sdk"
)

// backupRequest and backupReply have the fields of the server's requests for a backup that the frontend needs.
type backupRequest struct {
	Do        string `json:"do"`
	ID        uint64 `json:"id,omitempty"`
	IfAllowed bool   `json:"if_allowed,omitempty"`
}

type backupReply struct {
	snapshot.Head
	Error      string `json:"error"`
	NotAllowed bool   `json:"not_allowed"`
	ID         uint64 `json:"id"`
	End        bool   `json:"end"`
	data       []byte
}

// sendBackup sends a whole backup, if the server allows the caller's login to read one in clear text.
func (s *Service) sendBackup(ctx context.Context, to io.Writer) (allowed bool, err error) {
	who := auth.CallerOf(ctx).Identities()
	if len(who) < 2 || !s.Monitor.HasLeader() { // without a login there is only the frontend's own identity
		return false, nil
	}
	session := sdk.NewReopeningCaller(s.Host, sdk.Login{Identities: who})
	defer session.Close() // which ends the backup
	ask := func(request backupRequest) (reply backupReply, err error) {
		text, _ := json.Marshal(request) // never fails
		result, err := session.Do(ctx, sdk.Op{Kind: sdk.OpReconfig, Members: &sdk.Reshape{Members: "backup=" + string(text), Version: -1}})
		if err != nil {
			return reply, err
		}
		text, reply.data, _ = bytes.Cut(result.Data, []byte("\n"))
		if err = json.Unmarshal(text, &reply); err == nil && reply.Error != "" {
			err = errors.New(reply.Error)
		}
		return reply, err
	}
	s.catchUp(ctx)
	begun, err := ask(backupRequest{Do: "begin", IfAllowed: true})
	if begun.NotAllowed || errors.Is(err, sdk.CodeNoAuth) { // the second for a plugin without the grant
		return false, nil
	} else if err != nil {
		return false, err
	}
	begun.Saved = time.Now().UTC()
	for file := snapshot.NewWriter(to, partSize, begun.Head); ; {
		part, err := ask(backupRequest{Do: "read", ID: begun.ID})
		if err == nil {
			err = file.State(part.data)
		}
		if err != nil {
			return true, err
		}
		if part.End {
			return true, file.End(false)
		}
	}
}
