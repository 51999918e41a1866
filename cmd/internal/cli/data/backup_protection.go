package data

import "github.com/grove-coordination/grove/cmd/internal/data/offline"

const leaseWarning = "clients cannot renew the restored leases, whose nodes stay for their time to live"

// lostProtection returns the warnings about the protection and the leases that a restored data folder lacks.
// configured says that the restore has read the member's settings.
func lostProtection(from offline.Source, reached *offline.Reached, configured bool) (warnings []string) {
	root := from.OnlyKeys()
	if root != "" {
		warnings = append(warnings, "the file has "+offline.DescribeKeys(root))
	}
	if atRest, backup := from.WasEncrypted(reached); from.Keys.FolderCipher() == nil && (atRest || backup) {
		before := "the backup is encrypted"
		if atRest {
			before = "the data was encrypted at rest"
		}
		advice := "--key-file encrypts it, if that file has a key that encrypts"
		if configured || from.Keys.Member != nil {
			advice = "to encrypt it, set data.key_file in the member's settings"
		}
		warnings = append(warnings, before+", and the new data directory is not encrypted; "+advice)
	}
	if !from.KeepLeases {
		warnings = append(warnings, leaseWarning+"; if no write is missing, 'grove backup restore --keep-leases' keeps them")
	}
	warnings = append(warnings,
		"logins that were revoked since the backup work again: repeat the later changes to tokens, passwords, accounts, roles, ACLs and rules")
	if configured {
		return warnings
	}
	return append(warnings, "a backup has no configuration: start the server with the old one, or it asks for no TLS and no login")
}
