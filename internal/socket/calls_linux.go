//go:build !race

package socket

import (
	"syscall"
	"unsafe"
)

// Read reads from a non-blocking socket. It may return syscall.EAGAIN.
func Read(fd uintptr, p []byte) (int, error) { return call(syscall.SYS_READ, fd, p) }

// Write writes to a non-blocking socket. It may return syscall.EAGAIN.
func Write(fd uintptr, p []byte) (int, error) { return call(syscall.SYS_WRITE, fd, p) }

// yield yields the CPU to other threads.
func yield() { _, _, _ = syscall.RawSyscall(syscall.SYS_SCHED_YIELD, 0, 0, 0) }

func call(number, fd uintptr, p []byte) (int, error) {
	for len(p) > 0 {
		n, _, errno := syscall.RawSyscall(number, fd, uintptr(unsafe.Pointer(&p[0])), uintptr(len(p)))
		switch errno {
		case 0:
			return int(n), nil
		case syscall.EINTR:
		default:
			return 0, errno
		}
	}
	return 0, nil
}
