package simulate

import (
	"errors"
	"io"
	"os"

	"github.com/ssmr/ssmr/internal/observe/trace"
)

// traceMerger reads several trace files as one, in timestamp order.
type traceMerger struct{ inputs []*traceInput }

// traceInput is an open trace file with one line of lookahead.
type traceInput struct {
	file   *os.File
	in     *trace.Reader
	next   *trace.Line // nil at the end of the file
	region string      // from the last header
}

func openTraces(names []string) (*traceMerger, error) {
	m := new(traceMerger)
	for _, name := range names {
		f, err := os.Open(name)
		if err != nil {
			return nil, errors.Join(err, m.close())
		}
		i := &traceInput{file: f, in: trace.NewReader(f)}
		m.inputs = append(m.inputs, i)
		if err := i.advance(); err != nil {
			return nil, errors.Join(err, m.close())
		}
	}
	return m, nil
}

func (i *traceInput) advance() error {
	var err error
	if i.next, err = i.in.Next(); errors.Is(err, io.EOF) {
		return nil
	}
	return err
}

// nextLine returns the next line and the region of its node, or nil when all files are exhausted. Metadata lines are
// returned as soon as they are reached, so they precede the commands that depend on them.
func (m *traceMerger) nextLine() (_ *trace.Line, region string, _ error) {
	var first *traceInput
	for _, i := range m.inputs {
		switch {
		case i.next == nil:
		case i.next.Touches == nil:
			line := i.next
			if line.Trace != nil {
				i.region = line.Trace.Region
			}
			return line, i.region, i.advance()
		case first == nil || i.next.At.Before(first.next.At):
			first = i
		}
	}
	if first == nil {
		return nil, "", nil
	}
	line := first.next
	return line, first.region, first.advance()
}

func (m *traceMerger) close() error {
	var err error
	for _, i := range m.inputs {
		err = errors.Join(err, i.file.Close())
	}
	return err
}
