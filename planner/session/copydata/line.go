package copydata

import (
	"bytes"
	"context"

	"github.com/ssmr/ssmr/internal/sql/pgerror"
)

// nextLine reads the next line and reports false at the end of the data. The first line determines the line
// terminator.
func (r *Reader) nextLine(ctx context.Context) (bool, error) {
	if r.done {
		return false, nil
	}
	r.lines++
	inside, escaped := false, false // CSV quoting state
	for i := 0; ; i++ {
		if !r.CSV {
			i += r.plainPrefixLen(i)
		}
		c, ok, err := r.peek(ctx, i)
		if err == nil {
			err = r.checkCanceled(ctx)
		}
		if err != nil {
			return false, err
		}
		if !ok {
			r.done = true
			if i == 0 {
				return false, nil
			}
			r.takeLine(i, 0)
			return true, nil
		}
		if r.CSV {
			if inside && c == r.Escape && r.Escape != r.Quote {
				escaped = !escaped
			} else {
				if c == r.Quote && !escaped {
					inside = !inside
				}
				escaped = false
			}
			if inside {
				if c == '\n' && r.eol == "\n" || c == '\r' && r.eol != "\n" {
					r.lines++
				}
				continue
			}
		}
		switch {
		case c == '\r' || c == '\n':
			end, err := r.lineEnd(ctx, i, c)
			if err != nil {
				r.line = r.buf[r.pos : r.pos+i]
				return false, err
			}
			r.takeLine(i, end)
			return true, nil
		case c == '\\' && (!r.CSV || i == 0):
			next, ok, err := r.peek(ctx, i+1)
			if err != nil {
				return false, err
			}
			if ok && next == '.' {
				marker, err := r.endMarker(ctx, i+2)
				if err != nil {
					return false, err
				}
				if marker {
					return r.finish(ctx, i)
				}
			}
			if ok && !r.CSV {
				i++ // skip the escaped byte, which may be a newline
			}
		}
	}
}

// maxPlainLookahead limits how far plainPrefixLen scans, because it is called again after every escape.
const maxPlainLookahead = 256

// plainPrefixLen returns the number of buffered bytes from offset i that are neither line terminators nor
// backslashes.
func (r *Reader) plainPrefixLen(i int) int {
	rest := r.buf[min(r.pos+i, len(r.buf)):]
	rest = rest[:min(len(rest), maxPlainLookahead)]
	for _, c := range [...]byte{'\n', '\r', '\\'} {
		if n := bytes.IndexByte(rest, c); n >= 0 {
			rest = rest[:n]
		}
	}
	return len(rest)
}

// peek returns the byte at offset i of the current line, and reads more input if necessary. It reports false if the
// data ends first.
func (r *Reader) peek(ctx context.Context, i int) (byte, bool, error) {
	for r.pos+i >= len(r.buf) {
		if ok, err := r.fill(ctx); !ok {
			return 0, false, err
		}
	}
	return r.buf[r.pos+i], true, nil
}

// takeLine consumes a line from the buffer and makes it the current line. The first argument is the length of the
// line, and the second is the length of its terminator, which is skipped.
func (r *Reader) takeLine(length, end int) {
	r.line = r.buf[r.pos : r.pos+length : r.pos+length]
	r.pos += length + end
}

// lineEnd returns the length of the line terminator that starts with c at offset i. It fails if the terminator
// differs from that of earlier lines.
func (r *Reader) lineEnd(ctx context.Context, i int, c byte) (int, error) {
	end := string(c)
	if c == '\r' && r.eol != "\r" {
		next, ok, err := r.peek(ctx, i+1)
		if err != nil {
			return 0, err
		}
		if ok && next == '\n' {
			end = "\r\n"
		}
	}
	if r.eol == "" {
		r.eol = end
	}
	if r.eol == end {
		return len(end), nil
	}
	name, letter := "newline", "n"
	if c == '\r' {
		name, letter = "carriage return", "r"
	}
	if r.CSV {
		return 0, pgerror.New(pgerror.BadCopyFileFormat, "unquoted %s found in data", name).
			WithHint("Use quoted CSV field to represent %s.", name)
	}
	return 0, pgerror.New(pgerror.BadCopyFileFormat, "literal %s found in data", name).
		WithHint("Use \"\\%s\" to represent %s.", letter, name)
}

// endMarker reports whether the \. just before offset i is the end-of-data marker, which it is if the line ends
// there. If the line continues, the \. is ordinary data in CSV format and an error in text format.
func (r *Reader) endMarker(ctx context.Context, i int) (bool, error) {
	c, ok, err := r.peek(ctx, i)
	if err != nil || !ok || c == '\n' || c == '\r' {
		return err == nil, err
	}
	if r.CSV {
		return false, nil
	}
	return false, pgerror.New(pgerror.BadCopyFileFormat, "end-of-copy marker corrupt")
}

// finish discards all input after the end-of-data marker. The length argument is the number of bytes that precede
// the marker on its line. If there are any, they become the last line and finish returns true.
func (r *Reader) finish(ctx context.Context, length int) (bool, error) {
	r.done = true
	line := append([]byte(nil), r.buf[r.pos:r.pos+length]...)
	for more := true; more; {
		r.buf, r.pos = r.buf[:0], 0
		var err error
		if more, err = r.fill(ctx); err != nil {
			return false, err
		}
	}
	r.line = line
	return length > 0, nil
}
