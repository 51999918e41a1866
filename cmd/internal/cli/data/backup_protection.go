package data

import "github.com/grove-coordination/grove/cmd/internal/data/offline"

const leaseWarning = "clients cannot renew the restored leases, whose nodes stay for their time to live"

// lostProtection returns the warnings about the protection and the leases that a restored data folder lacks.
func lostProtection(from offline.Source, to *restoreTarget) (warnings []string) {
	root := from.OnlyKeys()
	if root != "" {
		warnings = append(warnings, "the file has "+offline.DescribeKeys(root))
	}
	if !from.KeepLeases {
		warnings = append(warnings, leaseWarning+"; if no write is missing, 'grove backup restore --keep-leases' keeps them")
	}
	warnings = append(warnings,
		"logins that were revoked since the backup work again: repeat the later changes to tokens, passwords, accounts, roles, ACLs and rules")
	if to.file != "" {
		return warnings
	}
	if to.isImplied() {
		return append(warnings, "a backup has no configuration: start the server with the old one, or it asks for no TLS and no login. "+
			"The server will be alone, and refuses settings that name other members: restore each member of a cluster with --for")
	}
	return append(warnings, "a backup has no configuration: start the server with the old one, or it asks for no TLS and no login")
}
