package main

import (
	"os"
	"runtime/debug"
	"strings"

	"golang.org/x/sys/unix"
)

// adviseHugePages asks for transparent huge pages in the first bytes of the heap, for systems that give them only to who asks:
// with small pages, transactions spend a twentieth of their time on translating addresses. The runtime fills the heap from its
// lowest addresses and maps each once, so a slice that is made and dropped at the start stands for them. It is never touched, and
// takes no memory. GODEBUG=disablethp=1 stands.
func adviseHugePages(bytes int64) {
	if strings.Contains(os.Getenv("GODEBUG"), "disablethp=1") {
		return
	}
	_ = unix.Madvise(make([]byte, bytes), unix.MADV_HUGEPAGE) // a kernel may have none
	debug.FreeOSMemory()
}
