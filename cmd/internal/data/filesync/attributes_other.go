//go:build unix && !linux

package filesync

import "os"

// copyAccessAttributes does nothing, because these systems do not offer ACLs as extended attributes.
func copyAccessAttributes(*os.File, string) (hasACL bool, err error) { return false, nil }

// isMountPoint leaves it to the rename to find a mount point.
func isMountPoint(string) bool { return false }
