package upgradecheck

import (
	"bytes"
	"context"
	"errors"

	"github.com/grove-coordination/grove/cmd/internal/doctor"
	"github.com/grove-coordination/grove/sdk"
)

const memberList = sdk.ZooKeeperRoot + "/config"

// checkClientAddresses finds clients that learn the members' addresses from the member list, as Curator does. They watch
// that node.
func checkClientAddresses(ctx context.Context, c *Cluster) (doctor.Findings, error) {
	session, err := c.Session(ctx)
	if err != nil {
		return nil, err
	}
	data, _, err := session.Get(ctx, memberList)
	if err != nil || !bytes.Contains(data, []byte(";")) { // a semicolon precedes each address for clients
		return nil, err
	}
	for _, m := range c.Report.Members {
		values, askErr := c.command(ctx, m.ID, "watches_by_path")
		if watchers, _ := values["path_to_session_ids"].(map[string]any); watchers[memberList] != nil {
			const help = "if they must learn of new members there, set cluster.publish_clients when you replace the binary"
			return doctor.Findings{warning(help,
				"clients such as Curator watch %s, which has no addresses for clients after the confirmation", memberList)}, nil
		}
		err = errors.Join(err, askErr)
	}
	return nil, err
}
