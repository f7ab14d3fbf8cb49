package trace

import (
	"bufio"
	"fmt"
	"io"

	"github.com/ssmr/ssmr/internal/format"
)

// maxReadLineBytes is the longest line that a Reader accepts. A Recorder writes shorter lines.
const maxReadLineBytes = 64 << 20

// Reader reads a trace.
type Reader struct {
	lines *bufio.Scanner
	line  int
}

// NewReader returns a Reader that reads a trace from r.
func NewReader(r io.Reader) *Reader {
	s := bufio.NewScanner(r)
	s.Buffer(make([]byte, 0, 64<<10), maxReadLineBytes)
	return &Reader{lines: s}
}

// Next returns the next line, or io.EOF at the end. The error for a malformed line includes its line number. A
// malformed last line of a recording is skipped, because a crash can leave it truncated.
func (r *Reader) Next() (*Line, error) {
	var torn error
	for r.lines.Scan() {
		r.line++
		text := r.lines.Bytes()
		if len(text) == 0 {
			continue
		}
		l := new(Line)
		switch err := format.Unmarshal(text, l); {
		case torn != nil && (err != nil || l.Trace == nil):
			return nil, torn
		case err != nil:
			if err := r.checkVersion(format.PeekVersion(text, "trace", "version")); err != nil {
				return nil, err
			}
			torn = fmt.Errorf("trace: line %d: %w", r.line, err)
			continue
		case l.Trace != nil:
			if err := r.checkVersion(l.Trace.Version); err != nil {
				return nil, err
			}
		}
		return l, nil
	}
	if err := r.lines.Err(); err != nil {
		return nil, fmt.Errorf("trace: line %d: %w", r.line+1, err)
	}
	return nil, io.EOF
}

func (r *Reader) checkVersion(version int) error {
	if version > Version {
		return fmt.Errorf("trace: line %d: version %d is newer than this program, which knows %d", r.line, version, Version)
	}
	return nil
}
