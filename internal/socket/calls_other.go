//go:build !linux || race

package socket

import (
	"runtime"
	"syscall"
)

// The race detector learns from the syscall package what happened before what.

// Read reads from a socket that does not block; the error may be syscall.EAGAIN.
func Read(fd uintptr, p []byte) (int, error) { return again(syscall.Read, fd, p) }

// Write writes to a socket that does not block; the error may be syscall.EAGAIN.
func Write(fd uintptr, p []byte) (int, error) { return again(syscall.Write, fd, p) }

func again(call func(int, []byte) (int, error), fd uintptr, p []byte) (int, error) {
	for {
		n, err := call(int(fd), p)
		if err != syscall.EINTR {
			return max(n, 0), err
		}
	}
}

// yield lets others have the processor.
func yield() { runtime.Gosched() }
