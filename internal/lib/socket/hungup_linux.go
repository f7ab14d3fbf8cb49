package socket

import "golang.org/x/sys/unix"

// anyHungUp reports whether the peer of any of the sockets has closed its end.
func anyHungUp(fds ...uintptr) bool {
	list := make([]unix.PollFd, len(fds))
	for i, fd := range fds {
		list[i] = unix.PollFd{Fd: int32(fd), Events: unix.POLLRDHUP}
	}
	n, err := unix.Poll(list, 0) // poll always reports POLLHUP and POLLERR as well
	return err == nil && n > 0
}
