package onethread

import (
	"runtime"
	"sync/atomic"
)

var inUse atomic.Bool

// Use makes the whole process run its goroutines on one thread, or on Go's default number. One goroutine may call it.
func Use(one bool) {
	if inUse.Store(one); one {
		runtime.GOMAXPROCS(1)
	} else {
		runtime.SetDefaultGOMAXPROCS()
	}
}

// InUse reports whether the last call of Use has asked for one thread.
func InUse() bool { return inUse.Load() }
