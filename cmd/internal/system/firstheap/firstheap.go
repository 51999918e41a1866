// Package firstheap postpones the first garbage collection of the program that imports it, until the heap has 16 MiB.
//
// The packages of grove allocate about 7 MB before main begins, and Go first collects at 4 MiB. Those collections would take
// a quarter of the time of a short command, which exits before it needs the memory. The package does nothing if GOGC is
// set. Only a main package may import it.
package firstheap

import (
	"os"
	"runtime"
	"runtime/debug"
	"sync"
)

// percent is the GC percent until the first collection. Go multiplies the smallest heap by it.
const percent = 400

var restore = func() {}

// Go initializes a package as soon as its imports allow, so this package must import only the standard library.
func init() {
	if os.Getenv("GOGC") == "" {
		usual := debug.SetGCPercent(percent)
		restore = sync.OnceFunc(func() { debug.SetGCPercent(usual) })
		runtime.AddCleanup(new(*byte), func(restore func()) { restore() }, restore)
	}
}

// End restores the GC percent now, instead of after the first collection. A process calls it before it sets its own percent.
func End() { restore() }
