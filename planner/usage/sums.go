package usage

import (
	"math"
	"time"
)

// Call is the cost of one execution of a statement.
type Call struct {
	Time       time.Duration
	Rows       int64 // rows returned or changed
	Partitions int64 // number of partitions contacted
	Rounds     int64 // number of sequential rounds of commands
}

// Totals aggregates the calls of a statement.
type Sums struct {
	Calls int64
	Call
	Fastest, Slowest time.Duration
	squares          float64 // sum of the squared execution times
}

func sumsOf(c Call) Sums {
	return Sums{Calls: 1, Call: c, Fastest: c.Time, Slowest: c.Time, squares: float64(c.Time) * float64(c.Time)}
}

func (s *Sums) add(o Sums) {
	if o.Calls == 0 {
		return
	}
	if s.Calls == 0 {
		s.Fastest = o.Fastest
	}
	s.Calls += o.Calls
	s.Time += o.Time
	s.Rows += o.Rows
	s.Partitions += o.Partitions
	s.Rounds += o.Rounds
	s.Fastest, s.Slowest = min(s.Fastest, o.Fastest), max(s.Slowest, o.Slowest)
	s.squares += o.squares
}

// Mean returns the mean execution time.
func (s *Sums) Mean() time.Duration { return s.Time / time.Duration(s.Calls) }

// Deviation returns the standard deviation of the execution times.
func (s *Sums) Deviation() time.Duration {
	mean := float64(s.Time) / float64(s.Calls)
	return time.Duration(math.Sqrt(max(0, s.squares/float64(s.Calls)-mean*mean)))
}
