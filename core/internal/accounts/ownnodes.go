package accounts

import (
	"github.com/grove-coordination/grove/sdk"
	"github.com/grove-coordination/grove/sdk/access"
)

// Grove's own nodes that roles concern.
const (
	rulesRoot   = sdk.GroveRoot + "/validators"
	modulesRoot = sdk.GroveRoot + "/modules"
	membersPath = sdk.ZooKeeperRoot + "/config"
)

// rightsOnOwnNode is Rights for a path in /grove or /zookeeper.
func (t *Table) rightsOnOwnNode(who []sdk.Identity, path string) (most, least sdk.Perm) {
	most, least = t.rightsOnData(who, path)
	switch {
	case !t.Valid(who):
		return 0, 0
	case path == membersPath:
		if most |= sdk.PermRead; t.roleWithRight(who, access.RightMembers) != "" { // clients read it to find the servers
			return most, least | sdk.PermRead
		}
	case sdk.Below(path, rulesRoot), sdk.Below(path, modulesRoot):
		if t.roleWithRight(who, access.RightRules) != "" {
			return sdk.PermAll, sdk.PermAll
		}
	}
	return most, least
}
