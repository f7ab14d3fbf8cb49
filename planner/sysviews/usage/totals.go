package usage

import (
	"math"
	"time"
)

// Call is the cost of one execution of a statement.
type Call struct {
	Time       time.Duration
	Rows       int64 // rows returned or changed
	RowsRead   int64 // rows examined
	Partitions int64 // number of partitions contacted
	Rounds     int64 // number of sequential rounds of commands
}

// Totals aggregates the calls of a statement.
type Totals struct {
	Calls int64
	Call
	Fastest, Slowest time.Duration
	sumOfSquares     float64 // sum of the squared execution times
}

func totalsOf(c Call) Totals {
	return Totals{Calls: 1, Call: c, Fastest: c.Time, Slowest: c.Time, sumOfSquares: float64(c.Time) * float64(c.Time)}
}

func (s *Totals) add(o Totals) {
	if o.Calls == 0 {
		return
	}
	if s.Calls == 0 {
		s.Fastest = o.Fastest
	}
	s.Calls += o.Calls
	s.Time += o.Time
	s.Rows += o.Rows
	s.RowsRead += o.RowsRead
	s.Partitions += o.Partitions
	s.Rounds += o.Rounds
	s.Fastest, s.Slowest = min(s.Fastest, o.Fastest), max(s.Slowest, o.Slowest)
	s.sumOfSquares += o.sumOfSquares
}

// Mean returns the mean execution time.
func (s *Totals) Mean() time.Duration { return s.Time / time.Duration(s.Calls) }

// ReadPerRow returns the rows that were examined for each row that was returned or changed. If there were fewer such rows than
// calls, it returns the rows examined for each call, so that searches without a result have a finite ratio.
func (s *Totals) ReadPerRow() float64 { return float64(s.RowsRead) / float64(max(s.Rows, s.Calls)) }

// Deviation returns the standard deviation of the execution times.
func (s *Totals) Deviation() time.Duration {
	mean := float64(s.Time) / float64(s.Calls)
	return time.Duration(math.Sqrt(max(0, s.sumOfSquares/float64(s.Calls)-mean*mean)))
}
