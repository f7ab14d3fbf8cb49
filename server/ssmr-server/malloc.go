//go:build cgo && linux

package main

// The stores take their caches from the C library. glibc gives each thread an arena of its own, and keeps there what
// was freed. Goroutines change threads, so with several arenas a cache of blocks comes to take two or three times its
// size, and the process more than limits.memory. The bound is set before the first thread starts: arenas that exist
// stay in use. MALLOC_ARENA_MAX stands.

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
