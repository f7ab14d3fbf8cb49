// Package copyio exchanges the data of COPY with the client. Package copydata defines the formats.
//
// Send executes the output of COPY TO. An Input receives the data of COPY FROM, and retains it so that the statement can be
// restarted:
//
//	input, err := copyio.NewInput(conn)
//	defer input.Release()
//	err = input.Attach(p.Copy, settings) // before each attempt
package copyio
