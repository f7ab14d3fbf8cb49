//go:build !linux || race

package socket

import (
	"runtime"
	"syscall"
)

// Race builds use the syscall package, because the race detector relies on it for happens-before edges.

// Read reads from a non-blocking socket. It may return syscall.EAGAIN.
func Read(fd uintptr, p []byte) (int, error) { return again(syscall.Read, fd, p) }

// Write writes to a non-blocking socket. It may return syscall.EAGAIN.
func Write(fd uintptr, p []byte) (int, error) { return again(syscall.Write, fd, p) }

func again(call func(int, []byte) (int, error), fd uintptr, p []byte) (int, error) {
	for {
		n, err := call(int(fd), p)
		if err != syscall.EINTR {
			return max(n, 0), err
		}
	}
}

// yield yields the CPU to other goroutines.
func yield() { runtime.Gosched() }
