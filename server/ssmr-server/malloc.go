//go:build cgo && linux

package main

// The storage engine allocates its caches with malloc. By default, glibc gives each thread its
// own arena and keeps freed memory there. Goroutines move between threads, so the block cache
// would grow to two or three times its size and the process would exceed limits.memory.
//
// This constructor limits glibc to one arena unless MALLOC_ARENA_MAX is set. It must run before
// the first thread starts, because existing arenas remain in use.

/*
#include <malloc.h>
#include <stdlib.h>

__attribute__((constructor)) static void oneArena(void) {
#ifdef M_ARENA_MAX
	if (!getenv("MALLOC_ARENA_MAX")) {
		mallopt(M_ARENA_MAX, 1);
	}
#endif
}
*/
import "C"
