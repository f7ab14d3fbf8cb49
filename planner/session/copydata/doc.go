// Package copydata reads and writes COPY data in PostgreSQL's text, CSV and binary formats.
//
//	r := copydata.Reader{Options: options, Columns: columns, Format: format, More: more}
//	row, ok, err := r.Next(ctx)
//
// ParseOptions validates the options of a COPY statement, and OptionList.Resolve turns them into Options once the
// columns are known.
//
// A Reader runs in linear time, regardless of how the input is split into chunks. It buffers only the line that it
// is reading.
package copydata

import "github.com/ssmr/ssmr/internal/sql/datum"

// Options holds the validated options of a COPY statement, with defaults filled in.
type Options struct {
	CSV, Binary bool
	Delimiter   byte
	Null        string
	Header      Header
	Encoding    *Encoding // encoding of the text and CSV formats; nil means UTF-8
	// Quote and Escape apply only to the CSV format.
	Quote, Escape byte
	// ForceQuote, ForceNotNull and ForceNull have one element per column, which is true if the option names the
	// column. A nil slice means that the option names no columns.
	ForceQuote, ForceNotNull, ForceNull []bool
}

// Header specifies whether the first line contains the column names.
type Header uint8

// Values of the HEADER option.
const (
	NoHeader Header = iota
	HasHeader
	MatchHeader // the header must match the column names
)

// Column describes a column of the COPY data.
type Column struct {
	Name string
	Type datum.Type
}

func forced(list []bool, column int) bool { return list != nil && list[column] }

// binarySignature starts the binary format. It is followed by the flags and the length of the header extension.
const binarySignature = "PGCOPY\n\xff\r\n\x00"
