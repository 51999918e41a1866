/* heap.c replaces the C library's allocator. Its memory comes from the kit, which takes it back after each write. */
#include "heap.h"

#include <malloc.h>

#include "grove.h"

#define MAX_SIZE (1u << 30)
#define CLASSES 128 /* four size classes for each power of two */

typedef struct block {
	struct block *older;     /* the block that was created before this block */
	struct block *next_free; /* in the same size class */
	uint32_t size;           /* of data */
	uint8_t class;
	bool used;
	_Alignas(8) uint8_t data[];
} block;

/* A range is a copy of adjacent blocks that are in use. */
typedef struct range {
	struct range *next;
	void *at;
	uint32_t size;
	_Alignas(8) uint8_t copy[];
} range;

static block *newest, *free_blocks[CLASSES];
static range *snapshot;

static block *block_of(void *data) { return (block *)data - 1; }

/* malloc panics when memory runs out, so that a script cannot catch the error and accept the write. */
void *malloc(size_t size) {
	if (size > MAX_SIZE)
		GROVE_PANIC("out of memory");
	uint32_t last = size > 32 ? size - 1 : 32, shift = 29 - __builtin_clz(last);
	uint32_t class = 4 * shift + (last >> shift & 3), rounded = ((last >> shift) + 1) << shift;
	block *b = free_blocks[class];
	if (b != NULL) {
		free_blocks[class] = b->next_free;
	} else {
		b = grove_alloc_bytes(sizeof *b + rounded);
		*b = (block){.older = newest, .size = rounded, .class = class};
		newest = b;
	}
	b->used = true;
	return b->data;
}

void free(void *data) {
	if (data == NULL)
		return;
	block *b = block_of(data);
	b->used = false;
	b->next_free = free_blocks[b->class];
	free_blocks[b->class] = b;
}

size_t malloc_usable_size(void *data) { return data == NULL ? 0 : block_of(data)->size; }

void *calloc(size_t count, size_t size) {
	if ((uint64_t)count * size > MAX_SIZE)
		GROVE_PANIC("out of memory");
	return memset(malloc(count * size), 0, count * size);
}

void *realloc(void *data, size_t size) {
	if (data == NULL)
		return malloc(size);
	if (size <= block_of(data)->size)
		return data;
	void *larger = memcpy(malloc(size), data, block_of(data)->size);
	free(data);
	return larger;
}

void heap_save(void) {
	for (block *b = newest; b != NULL; b = b->older) {
		if (!b->used)
			continue;
		uint8_t *end = b->data + b->size;
		while (b->older != NULL && b->older->used && b->older->data + b->older->size == (uint8_t *)b)
			b = b->older;
		uint32_t size = end - (uint8_t *)b;
		range *r = grove_alloc_bytes(sizeof *r + size);
		*r = (range){.next = snapshot, .at = b, .size = size};
		memcpy(r->copy, b, size);
		snapshot = r;
	}
	grove_keep(grove_string("")); /* also keeps all memory that the call has taken before */
}

void heap_restore(void) {
	memset(free_blocks, 0, sizeof free_blocks);
	for (range *r = snapshot; r != NULL; r = r->next)
		memcpy(r->at, r->copy, r->size);
}
