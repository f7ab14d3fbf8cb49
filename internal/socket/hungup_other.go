//go:build !linux

package socket

// Who reads or writes learns it.
func anyHungUp(...uintptr) bool { return false }
