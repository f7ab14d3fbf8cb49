package socket

import "golang.org/x/sys/unix"

// anyHungUp reports whether the other end of one of some sockets is closed.
func anyHungUp(fds ...uintptr) bool {
	list := make([]unix.PollFd, len(fds))
	for i, fd := range fds {
		list[i] = unix.PollFd{Fd: int32(fd), Events: unix.POLLRDHUP}
	}
	n, err := unix.Poll(list, 0) // it tells of POLLHUP and POLLERR, too
	return err == nil && n > 0
}
