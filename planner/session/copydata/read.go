package copydata

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
	"unicode/utf8"

	"github.com/ssmr/ssmr/internal/sql/datum"
	"github.com/ssmr/ssmr/internal/sql/pgerror"
)

// Reader reads the rows of COPY FROM.
type Reader struct {
	*Options
	Columns []Column
	Format  *datum.Format
	// More returns the next chunk of input, or io.EOF after the last chunk.
	More func(ctx context.Context) ([]byte, error)
	// Reserve reserves memory for a long line. If it is nil, memory is not limited.
	Reserve func(ctx context.Context, bytes int64) error

	buf      []byte // input that has not been fully consumed
	pos      int    // offset in buf at which the next line starts
	reserved int64
	ended    bool // More has returned io.EOF
	done     bool // the end of the data has been reached
	eol      string

	lines        int64
	line         []byte // the current line; nil if there is none
	column       string // name of the column being parsed, for error context
	value        string // text of the column being parsed
	isNull       bool
	started      bool // the header has been read
	row          []datum.Datum
	field        []byte // the current field, with escapes decoded
	bytesScanned int    // counter for checkCanceled
}

// cancelCheckBytes is the number of bytes of a long line that are read or written between checks for cancellation.
const cancelCheckBytes = 32 << 10

// checkCanceled counts one scanned byte. Every cancelCheckBytes bytes, it fails if ctx is done.
func (r *Reader) checkCanceled(ctx context.Context) error {
	if r.bytesScanned++; r.bytesScanned%cancelCheckBytes != 0 {
		return nil
	}
	return context.Cause(ctx)
}

// maxUnreservedLine is the maximum length of a line that is buffered without reserving memory.
const maxUnreservedLine = 64 << 10

// fill appends more input to the buffer. It reports false at the end of the data.
func (r *Reader) fill(ctx context.Context) (bool, error) {
	if r.ended {
		return false, nil
	}
	more, err := r.More(ctx)
	if errors.Is(err, io.EOF) {
		r.ended = true
		return false, nil
	}
	if err != nil {
		return false, err
	}
	if r.pos > 0 {
		r.buf = append(r.buf[:0], r.buf[r.pos:]...)
		r.pos = 0
	}
	size, decodes := len(more), r.Encoding != nil && !r.Binary
	if decodes {
		size *= 3
	}
	// The factor 4 allows for the buffer doubling in size and for the values that are parsed from it.
	if need := 4 * int64(len(r.buf)+size); need > 4*maxUnreservedLine && need > r.reserved && r.Reserve != nil {
		if err := r.Reserve(ctx, 2*need-r.reserved); err != nil {
			return false, err
		}
		r.reserved = 2 * need
	}
	if !decodes {
		r.buf = append(r.buf, more...)
		return true, nil
	}
	for piece := range slices.Chunk(more, cancelCheckBytes) {
		if r.buf, err = r.Encoding.appendDecoded(r.buf, piece); err != nil || ctx.Err() != nil {
			return false, cmp.Or(err, context.Cause(ctx))
		}
	}
	return true, nil
}

// Next returns the next row, or false at the end of the data. The row is valid until the next call.
func (r *Reader) Next(ctx context.Context) ([]datum.Datum, bool, error) {
	if r.row == nil {
		r.row = make([]datum.Datum, len(r.Columns))
	}
	r.column, r.line = "", nil
	if r.Binary {
		return r.nextBinary(ctx)
	}
	if !r.started {
		r.started = true
		if r.Header != NoHeader {
			if ok, err := r.nextLine(ctx); !ok {
				return nil, false, err
			}
			if r.Header == MatchHeader {
				if err := r.matchHeader(ctx); err != nil {
					return nil, false, err
				}
			}
		}
	}
	if ok, err := r.nextLine(ctx); !ok {
		return nil, false, err
	}
	if !utf8.Valid(r.line) || bytes.IndexByte(r.line, 0) >= 0 {
		err := datum.CheckText(string(r.line))
		r.line = nil
		return nil, false, err
	}
	err := r.fields(ctx, func(i int, value string, null bool) (err error) {
		if i >= len(r.Columns) {
			return errExtraData()
		}
		c := &r.Columns[i]
		r.column, r.value, r.isNull = c.Name, value, null
		if r.row[i] = datum.Null; !null {
			r.row[i], err = datum.ParseText(value, c.Type, r.Format)
		}
		r.column = ""
		if err != nil {
			r.column = c.Name
		}
		return err
	})
	return r.row, err == nil, err
}

func errExtraData() error {
	return pgerror.New(pgerror.BadCopyFileFormat, "extra data after last expected column")
}

// matchHeader checks that the names in the header line match the column names.
func (r *Reader) matchHeader(ctx context.Context) error {
	n := 0
	err := r.fields(ctx, func(i int, name string, null bool) error {
		n++
		if i >= len(r.Columns) {
			return nil
		}
		want := r.Columns[i].Name
		if null {
			return pgerror.New(pgerror.BadCopyFileFormat, "column name mismatch in header line field %d: got null value (%q), expected %q", i+1, r.Null, want)
		}
		if name != want {
			return pgerror.New(pgerror.BadCopyFileFormat, "column name mismatch in header line field %d: got %q, expected %q", i+1, name, want)
		}
		return nil
	})
	if err == nil && n != len(r.Columns) {
		err = pgerror.New(pgerror.BadCopyFileFormat, "wrong number of fields in header line: field count is %d, expected %d", n, len(r.Columns))
	}
	return err
}

// maxSharedLine is the maximum length of a line whose fields share a single string allocation. Only lines in text
// format without escapes are split that way.
const maxSharedLine = 1 << 10

// fields splits the current line into fields and calls use for each. Missing fields are an error, except in the
// header line.
func (r *Reader) fields(ctx context.Context, use func(i int, value string, null bool) error) error {
	header := r.lines == 1 && r.Header != NoHeader
	if len(r.Columns) == 0 && len(r.line) == 0 {
		return nil
	}
	n, rest, more := 0, r.line, true
	if !r.CSV && len(rest) <= maxSharedLine && bytes.IndexByte(rest, '\\') < 0 {
		for line := string(rest); more; n++ {
			value, end := line, strings.IndexByte(line, r.Delimiter)
			if more = end >= 0; more {
				value, line = line[:end], line[end+1:]
			}
			if err := use(n, value, value == r.Null); err != nil {
				return err
			}
		}
	}
	for ; more; n++ {
		var raw []byte
		var quoted bool
		var err error
		if r.CSV {
			raw, rest, quoted, more, err = r.csvField(ctx, rest)
		} else {
			raw, rest, more, err = r.textField(ctx, rest)
		}
		if err != nil {
			return err
		}
		null := !quoted && string(raw) == r.Null
		if r.CSV && !header && n < len(r.Columns) {
			null = null && !forced(r.ForceNotNull, n) || quoted && forced(r.ForceNull, n) && string(r.field) == r.Null
		}
		if err := use(n, string(r.field), null); err != nil {
			return err
		}
	}
	if n < len(r.Columns) && !header {
		return pgerror.New(pgerror.BadCopyFileFormat, "missing data for column %q", r.Columns[n].Name)
	}
	return nil
}

// textField parses one field in text format. It returns the field as written in raw, and stores the decoded value
// in r.field.
func (r *Reader) textField(ctx context.Context, line []byte) (raw, rest []byte, more bool, err error) {
	if raw, rest, more = bytes.Cut(line, []byte{r.Delimiter}); bytes.IndexByte(raw, '\\') < 0 {
		r.field = append(r.field[:0], raw...)
		return raw, rest, more, nil
	}
	r.field = r.field[:0]
	for i := 0; i < len(line); i++ {
		if err := r.checkCanceled(ctx); err != nil {
			return nil, nil, false, err
		}
		c := line[i]
		if c == r.Delimiter {
			return line[:i], line[i+1:], true, nil
		}
		if c == '\\' {
			if i++; i == len(line) {
				break
			}
			c, i = unescape(line, i)
		}
		r.field = append(r.field, c)
	}
	return line, nil, false, nil
}

// unescape decodes the escape sequence at offset i, just after a backslash. It returns the decoded byte and the
// offset of the sequence's last byte.
func unescape(line []byte, i int) (byte, int) {
	switch c := line[i]; c {
	case 'b':
		return '\b', i
	case 'f':
		return '\f', i
	case 'n':
		return '\n', i
	case 'r':
		return '\r', i
	case 't':
		return '\t', i
	case 'v':
		return '\v', i
	case '0', '1', '2', '3', '4', '5', '6', '7':
		n := c - '0'
		for k := 0; k < 2 && i+1 < len(line) && line[i+1] >= '0' && line[i+1] <= '7'; k++ {
			i++
			n = n<<3 + line[i] - '0'
		}
		return n, i
	case 'x':
		n, digits := byte(0), 0
		for ; digits < 2 && i+1 < len(line); digits++ {
			d, ok := hexDigit(line[i+1])
			if !ok {
				break
			}
			n = n<<4 + d
			i++
		}
		if digits > 0 {
			return n, i
		}
		return c, i
	default:
		return c, i
	}
}

func hexDigit(c byte) (byte, bool) {
	switch {
	case c >= '0' && c <= '9':
		return c - '0', true
	case c >= 'a' && c <= 'f':
		return c - 'a' + 10, true
	case c >= 'A' && c <= 'F':
		return c - 'A' + 10, true
	}
	return 0, false
}

// csvField parses one field in CSV format. quoted reports whether any part of the field was in quotes.
func (r *Reader) csvField(ctx context.Context, line []byte) (raw, rest []byte, quoted, more bool, err error) {
	r.field = r.field[:0]
	inside := false
	for i := 0; i < len(line); i++ {
		if err := r.checkCanceled(ctx); err != nil {
			return nil, nil, false, false, err
		}
		c := line[i]
		switch {
		case !inside && c == r.Delimiter:
			return line[:i], line[i+1:], quoted, true, nil
		case !inside && c == r.Quote:
			inside, quoted = true, true
			continue
		case inside && c == r.Escape && i+1 < len(line) && (line[i+1] == r.Escape || line[i+1] == r.Quote):
			i++
			c = line[i]
		case inside && c == r.Quote:
			inside = false
			continue
		}
		r.field = append(r.field, c)
	}
	if inside {
		err = pgerror.New(pgerror.BadCopyFileFormat, "unterminated CSV quoted field")
	}
	return line, nil, quoted, false, err
}

// maxShown is the maximum number of bytes of input that an error message quotes.
const maxShown = 100

func truncateForError(s string) string {
	if len(s) <= maxShown {
		return s
	}
	end := maxShown
	for end > maxShown-4 && s[end]&0xc0 == 0x80 {
		end--
	}
	return s[:end] + "..."
}

// Row returns the most recently read row.
func (r *Reader) Row() []datum.Datum { return r.row }

// SetErrorColumn makes ErrorContext refer to the given column of the most recently read row.
func (r *Reader) SetErrorColumn(column int) {
	r.column = r.Columns[column].Name
	if !r.Binary {
		_ = r.fields(context.Background(), func(i int, value string, null bool) error { // cannot fail, because the line was already parsed once
			if i == column {
				r.value, r.isNull = value, null
			}
			return nil
		})
	}
}

// LineContext returns an error context that names the table and the current line number.
func (r *Reader) LineContext(table string) string {
	if r.Ended() { // no single line is at fault
		return "COPY " + table
	}
	return fmt.Sprintf("COPY %s, line %d", table, r.lines)
}

// Ended reports whether all rows have been read.
func (r *Reader) Ended() bool { return r.done && r.line == nil }

// ErrorContext is like LineContext, but also includes the current column and its value, or else the text of the
// line.
func (r *Reader) ErrorContext(table string) string {
	where := r.LineContext(table)
	switch {
	case r.column != "" && r.Binary:
		return where + ", column " + r.column
	case r.column != "" && r.isNull:
		return where + ", column " + r.column + ": null input"
	case r.column != "" && datum.CheckText(r.value) == nil:
		return where + ", column " + r.column + `: "` + truncateForError(r.value) + `"`
	case r.line != nil && datum.CheckText(string(r.line[:min(len(r.line), 2*maxShown)])) == nil:
		return where + `: "` + truncateForError(string(r.line)) + `"`
	}
	return where
}
