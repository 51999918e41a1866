package embedded

import "math"

// freeBytes reports ample space on Windows, where Grove has only client commands.
func freeBytes(string) (int64, error) { return math.MaxInt64 / 4, nil }
