package tree

import "unsafe"

// Allocator returns the result of make([]byte, size). It may have made the slice in advance: a tree asks for a few sizes
// only, of at least a kilobyte, and for each of them many times.
type Allocator func(size int) []byte

// allocate is new(T), with the allocator's memory if there is one. Then T must have no pointers, because the garbage
// collector does not look into bytes.
func allocate[T any](memory Allocator) *T {
	if memory == nil {
		return new(T)
	}
	var item *T
	return (*T)(unsafe.Pointer(unsafe.SliceData(memory(int(unsafe.Sizeof(*item))))))
}
