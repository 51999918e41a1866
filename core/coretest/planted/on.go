//go:build planted

package planted

import "os"

var chosen = os.Getenv("GROVE_PLANTED")

// Is reports whether the named bug is on.
func Is(bug string) bool { return bug == chosen }
