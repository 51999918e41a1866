package data

import "github.com/grove-coordination/grove/cmd/internal/data/offline"

const leaseWarning = "clients cannot renew the restored leases, whose nodes stay for their time to live"

// lostProtection returns the warnings about the protection and the leases that a restored data folder lacks.
func lostProtection(from offline.Source, reached *offline.Reached) (warnings []string) {
	root := from.OnlyKeys()
	if root != "" {
		warnings = append(warnings, "the file has "+offline.DescribeKeys(root))
	}
	if atRest, backup := from.WasEncrypted(reached); from.Keys.FolderCipher() == nil && (atRest || backup) {
		before := "the backup is encrypted"
		if atRest {
			before = "the data was encrypted at rest"
		}
		warnings = append(warnings, before+", and the new data directory is not encrypted; "+
			"--key-file encrypts it, if that file has a key that encrypts")
	}
	if !from.KeepLeases {
		warnings = append(warnings, leaseWarning+"; if no write is missing, 'grove backup restore --keep-leases' keeps them")
	}
	return append(warnings,
		"logins that were revoked since the backup work again: repeat the later changes to tokens, passwords, accounts, roles, ACLs and rules",
		"a backup has no configuration: start the server with the old one, or it asks for no TLS and no login")
}
