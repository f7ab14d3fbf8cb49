package main

import (
	"fmt"
	"os"
	"slices"
	"strings"
	"testing"
	"unsafe"
)

var allocated []byte

// Later allocations must fall into the advised range. This depends on how the runtime maps its heap.
func TestHeapKeepsTheAdvice(t *testing.T) {
	if _, err := os.Stat("/sys/kernel/mm/transparent_hugepage"); err != nil {
		t.Skip("the kernel has no transparent huge pages")
	}
	t.Setenv("GODEBUG", "")
	adviseHugePages(128 << 20)
	allocated = make([]byte, 64<<20)
	at := uintptr(unsafe.Pointer(&allocated[len(allocated)/2]))
	allocated = nil
	mappings, err := os.ReadFile("/proc/self/smaps")
	if err != nil {
		t.Skip(err)
	}
	within := false
	for line := range strings.Lines(string(mappings)) {
		var from, to uintptr
		if _, err := fmt.Sscanf(line, "%x-%x ", &from, &to); err == nil {
			within = from <= at && at < to
		} else if within && strings.HasPrefix(line, "VmFlags:") && slices.Contains(strings.Fields(line), "hg") {
			return
		}
	}
	t.Error("the allocation is outside the range advised for huge pages")
}
