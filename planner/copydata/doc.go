// Package copydata reads and writes the data of COPY in PostgreSQL's formats: text, csv and binary.
//
//	r := copydata.Reader{Options: options, Columns: columns, Format: format, Read: more}
//	row, ok, err := r.Next(ctx)
//
// A Reader looks at each byte a fixed number of times, however the data is cut into pieces, and keeps
// the line that it reads, and nothing else.
package copydata

import "github.com/ssmr/ssmr/internal/datum"

// Options are those of COPY, complete and checked.
type Options struct {
	CSV, Binary bool
	Delimiter   byte
	Null        string
	Header      Header
	Encoding    *Encoding // of text and csv; nil: UTF-8
	// Quote and Escape are those of csv.
	Quote, Escape byte
	// ForceQuote, ForceNotNull and ForceNull say for each column whether it is named there; nil: none is.
	ForceQuote, ForceNotNull, ForceNull []bool
}

// Header says whether the first line has the names of the columns.
type Header uint8

// The kinds of headers.
const (
	NoHeader Header = iota
	HasHeader
	MatchHeader // the names are compared
)

// Column is a column of the data.
type Column struct {
	Name string
	Type datum.Type
}

func forced(list []bool, column int) bool { return list != nil && list[column] }

// binarySignature begins the binary format. Flags, and the length of an extension, follow.
const binarySignature = "PGCOPY\n\xff\r\n\x00"
