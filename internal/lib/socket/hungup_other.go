//go:build !linux

package socket

// anyHungUp always returns false on this platform. The next read or write detects a closed peer.
func anyHungUp(...uintptr) bool { return false }
