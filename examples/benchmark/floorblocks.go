package main

import "syscall"

const floorBlock = 4096

// floorBlocks takes the floor's small writes. Like Grove, it writes them past the page cache.
type floorBlocks struct {
	file   int
	blocks []byte // two, aligned; they begin with the block in which end lies
	end    int
}

// openFloorBlocks makes a file in the current folder. It returns nil if direct writes do not work there.
func openFloorBlocks() *floorBlocks {
	file, err := syscall.Open("blocks", syscall.O_CREAT|syscall.O_WRONLY|syscall.O_DIRECT|syscall.O_DSYNC, 0o600)
	if err != nil {
		return nil
	}
	b := &floorBlocks{file: file}
	b.blocks, err = syscall.Mmap(-1, 0, 2*floorBlock, syscall.PROT_READ|syscall.PROT_WRITE, syscall.MAP_ANON|syscall.MAP_PRIVATE)
	if err != nil || syscall.Fallocate(file, 0, 0, diskFile) != nil || b.write([]byte{0}) != nil {
		_ = syscall.Close(file) // it has no record yet
		return nil
	}
	return b
}

// write appends at most one block, and returns when it is on the disk.
func (b *floorBlocks) write(p []byte) error {
	used := b.end % floorBlock
	start := b.end - used
	used += copy(b.blocks[used:], p)
	b.end += len(p)
	_, err := syscall.Pwrite(b.file, b.blocks[:(used+floorBlock-1)/floorBlock*floorBlock], int64(start))
	if used > floorBlock {
		copy(b.blocks, b.blocks[floorBlock:used])
	}
	return err
}
