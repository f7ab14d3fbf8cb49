package aggfn

import (
	"github.com/ssmr/ssmr/internal/sql/datum"
	"github.com/ssmr/ssmr/internal/sql/expr/rangefn"
	"github.com/ssmr/ssmr/internal/sql/expr/sqlfn"
)

// RangeAggregates lists the OIDs of the aggregates of ranges and multiranges.
var RangeAggregates = []uint32{4301, 6227, 4450, 4389}

func startRangeIntersection(*sqlfn.Env, Call) Accumulator {
	return &reduceAgg{step: rangefn.Intersection}
}

// rangeAgg implements range_agg. It merges its inputs whenever they have outgrown the last result, so its memory is
// proportional to that result.
type rangeAgg struct {
	env           *sqlfn.Env
	typ           datum.Type
	inputs        []datum.Datum
	bytes, merged int64 // memory of inputs, now and after the last merge
}

func startRangeAgg(env *sqlfn.Env, a Call) Accumulator { return &rangeAgg{env: env, typ: a.Type()} }

func (s *rangeAgg) Add(args []datum.Datum) error {
	if args[0].IsNull() {
		return nil
	}
	s.inputs = append(s.inputs, args[0])
	if s.bytes += args[0].MemoryBytes(); s.bytes < 8*s.merged+sqlfn.PieceBytes {
		return nil
	}
	all, err := s.Final()
	s.inputs = []datum.Datum{all}
	s.merged = all.MemoryBytes()
	s.bytes = s.merged
	return err
}

func (s *rangeAgg) Final() (datum.Datum, error) {
	if s.inputs == nil {
		return datum.Null, nil
	}
	if err := s.env.ChargeCopies(2, s.bytes); err != nil {
		return datum.Null, err
	}
	return datum.NewMultirange(s.typ, s.inputs, s.env)
}

func (s *rangeAgg) AppendPartial(dst []datum.Datum) ([]datum.Datum, error) { return dst, nil }

func (s *rangeAgg) Merge([]datum.Datum) error { return ErrNoPartial() }

func (s *rangeAgg) Size() int { return 64 + int(s.bytes) }
