package wire

import "io"

// firstReadBytes is the most that ReadFull allocates before any data has arrived.
const firstReadBytes = 1 << 20

// ReadFull reads exactly n bytes, into buf if that is large enough. Otherwise its buffer grows as data arrives, so a false
// length cannot force a large allocation. If r ends early, the error is io.ErrUnexpectedEOF.
func ReadFull(r io.Reader, buf []byte, n int) ([]byte, error) {
	for buf = buf[:0]; len(buf) < n; {
		got := len(buf)
		if size := min(n, max(2*got, firstReadBytes)); cap(buf) < size {
			buf = append(make([]byte, 0, size), buf...)
		}
		buf = buf[:min(n, cap(buf))]
		if _, err := io.ReadFull(r, buf[got:]); err == io.EOF {
			return nil, io.ErrUnexpectedEOF
		} else if err != nil {
			return nil, err
		}
	}
	return buf, nil
}
