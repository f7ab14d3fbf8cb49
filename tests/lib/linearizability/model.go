package linearizability

import (
	"fmt"
	"maps"
	"slices"

	"github.com/anishathalye/porcupine"
)

// rowState is the state of a row in the model.
type rowState struct {
	exists bool
	value  int64
}

// model is the sequential specification of a row.
var model = porcupine.Model{
	Partition: func(ops []porcupine.Operation) [][]porcupine.Operation {
		byKey := make(map[int64][]porcupine.Operation)
		for _, op := range ops {
			key := op.Input.(Input).Key
			byKey[key] = append(byKey[key], op)
		}
		return slices.Collect(maps.Values(byKey))
	},
	Init:              func() any { return rowState{} },
	Step:              func(s, in, out any) (bool, any) { return step(s.(rowState), in.(Input), out.(Output)) },
	DescribeOperation: func(in, out any) string { return in.(Input).Describe(out.(Output)) },
	DescribeState:     func(s any) string { return fmt.Sprintf("%+v", s) },
}

func step(s rowState, in Input, out Output) (bool, rowState) {
	next := s
	same := out.Unknown || out.Exists == s.exists && (!s.exists || out.Value == s.value)
	switch in.Kind {
	case Read:
		return same, s
	case Upsert:
		return true, rowState{exists: true, value: in.Value}
	case Add:
		if s.exists {
			next.value += in.Value
		}
		return out.Unknown || out.Exists == s.exists && (!s.exists || out.Value == next.value), next
	case Insert:
		if !s.exists {
			next = rowState{exists: true, value: in.Value}
		}
		return out.Unknown || out.Exists == !s.exists, next
	case Delete:
		return same, rowState{}
	}
	return false, s
}
