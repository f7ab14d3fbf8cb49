package stmt

import "github.com/ssmr/ssmr/planner/execute/operator"

// CopyInput holds the rows that the client sends for COPY FROM.
//
// An error names the line of the latest row, which is right only until that row is added to a batch. Loaders discard the line
// that an error names and send the others again, so a writer whose batch fails must call Blame.
type CopyInput interface {
	// Open starts an attempt at the first row.
	Open() operator.Rows
	// Position returns the number of rows that the attempt has read.
	Position() int64
	// Blame attributes the attempt's error to the row at a position, which counts from 1, or to UnknownRow.
	Blame(position int64)
	// HasCulprit reports whether the attempt's error is attributed to a row.
	HasCulprit() bool
	// Reread returns the rows that a failed attempt has read. It receives no more data from the client.
	Reread() operator.Rows
}

// UnknownRow is the position for an error that may concern any row that was read.
const UnknownRow = 0

// BlameInput calls Input.Blame if the statement is a COPY FROM and err is not nil. It returns err.
func (s *Settings) BlameInput(position int64, err error) error {
	if err != nil && s.Input != nil {
		s.Input.Blame(position)
	}
	return err
}
