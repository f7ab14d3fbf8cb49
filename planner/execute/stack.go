package execute

// growStack grows a new goroutine's stack to the size that a partition read needs. Otherwise the stack is copied,
// with all its frames, at each doubling, which costs a tenth of the time of a short range scan.
//
//go:noinline
func growStack() {
	var room [8 << 10]byte
	touch(&room)
}

//go:noinline
func touch(room *[8 << 10]byte) { room[0] = 1 }
