package main

import (
	"os"
	"runtime/debug"
	"strings"

	"golang.org/x/sys/unix"
)

// adviseHugePages requests transparent huge pages for the first bytes of the heap, unless
// GODEBUG=disablethp=1 is set. With small pages, address translation takes about 5% of the time
// of a transaction.
//
// The runtime fills the heap from its lowest address and maps each address only once. A slice
// that is allocated and dropped at startup therefore covers the addresses that are used later.
// The slice is never written, so it uses no physical memory.
func adviseHugePages(bytes int64) {
	if strings.Contains(os.Getenv("GODEBUG"), "disablethp=1") {
		return
	}
	_ = unix.Madvise(make([]byte, bytes), unix.MADV_HUGEPAGE) // the kernel may not support huge pages
	debug.FreeOSMemory()
}
