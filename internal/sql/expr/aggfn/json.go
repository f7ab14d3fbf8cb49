package aggfn

import (
	"github.com/ssmr/ssmr/internal/sql/datum"
	"github.com/ssmr/ssmr/internal/sql/expr/jsonfn"
	"github.com/ssmr/ssmr/internal/sql/expr/sqlfn"
)

// jsonAgg is the accumulator for json_agg, json_object_agg and their jsonb versions.
type jsonAgg struct {
	w      sqlfn.TextBuilder
	types  [2]datum.Type
	binary bool
	object bool
}

func startJSONAgg(env *sqlfn.Env, a Call) Accumulator {
	return &jsonAgg{w: sqlfn.TextBuilder{Env: env}, types: [2]datum.Type{a.ArgType(0)}, binary: a.Type().OID == datum.JSONB.OID}
}

func startJSONObjectAgg(env *sqlfn.Env, a Call) Accumulator {
	return &jsonAgg{
		w:      sqlfn.TextBuilder{Env: env},
		types:  [2]datum.Type{a.ArgType(0), a.ArgType(1)},
		binary: a.Type().OID == datum.JSONB.OID, object: true,
	}
}

func (s *jsonAgg) Add(args []datum.Datum) error {
	switch {
	case s.w.Len() > 0:
		s.w.Write(", ")
		if (s.types[0].IsArray() || s.types[0].Kind() == datum.KindRecord) && !s.object && !args[0].IsNull() {
			s.w.Write("\n ")
		}
	case s.object:
		s.w.Write("{ ")
	default:
		s.w.Byte('[')
	}
	if !s.object {
		jsonfn.WriteValue(&s.w, args[0], s.types[0])
		return s.w.Err
	}
	if args[0].IsNull() {
		return jsonfn.ErrInvalidArgument("field name must not be null")
	}
	jsonfn.WriteField(&s.w, args[0], s.types[0], args[1], s.types[1])
	return s.w.Err
}

func (s *jsonAgg) Final() (datum.Datum, error) {
	if s.w.Len() == 0 {
		return datum.Datum{}, nil
	}
	s.w.Write(map[bool]string{false: "]", true: " }"}[s.object])
	return jsonfn.WriteDocument(&s.w, s.binary)
}

func (s *jsonAgg) AppendPartial(dst []datum.Datum) ([]datum.Datum, error) { return dst, nil }

func (s *jsonAgg) Merge([]datum.Datum) error { return ErrNoPartial() }

func (s *jsonAgg) Size() int { return 64 + s.w.MemoryBytes() }
