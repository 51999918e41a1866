//go:build !unix

package offline

// GiveToOwner does nothing, because new files inherit the permissions of their directory.
func GiveToOwner(string) error { return nil }
