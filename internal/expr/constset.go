package expr

import (
	"slices"
	"sync"
	"sync/atomic"
	"unsafe"
	"weak"

	"github.com/ssmr/ssmr/internal/datum"
	"github.com/ssmr/ssmr/internal/turns"
)

// valueSet finds values in a list by binary search.
type valueSet struct {
	values []datum.Datum // ascending, without NULLs
	null   bool          // the list has one
}

// newValueSet sorts n values.
func newValueSet(env *Env, n int, value func(i int) datum.Datum) (*valueSet, error) {
	values, err := turns.Grow[datum.Datum](env.Interrupt, nil, n)
	if err != nil {
		return nil, err
	}
	s := &valueSet{values: values}
	for i := range n {
		if err := env.interruptedAt(i); err != nil {
			return nil, err
		}
		if v := value(i); v.IsNull() {
			s.null = true
		} else {
			s.values = append(s.values, v)
		}
	}
	s.values, err = Sort(env, s.values, datum.Compare)
	return s, err
}

func (s *valueSet) has(d datum.Datum) bool {
	_, ok := slices.BinarySearchFunc(s.values, d, datum.Compare)
	return ok
}

// setThreshold is the length of a list from which on a set is worth while.
const setThreshold = 6

// sameEquality reports whether the operator = of two types is that of datum, which sets go by.
func sameEquality(a, b datum.Type) bool { return a.Kind() == b.Kind() && a.Kind() != datum.KindJSON }

// constSet is the set of a list of constants. It is sorted when it is first asked: many a list
// only names keys.
type constSet struct {
	list []Expr // of *Const
	set  atomic.Pointer[valueSet]
	mu   sync.Mutex // held by who sorts
}

// newConstSet makes the set of a list of constants; nil where there is none, or stop ends that.
func newConstSet(stop Interrupter, left datum.Type, list []Expr) *constSet {
	if len(list) < setThreshold || !sameEquality(left, left) {
		return nil
	}
	kind := left.Kind()
	for i, e := range list {
		if c, ok := e.(*Const); !ok || !c.Value.IsNull() && c.Value.Kind() != kind || lookAt(stop, i) != nil {
			return nil
		}
	}
	return &constSet{list: list}
}

// sorted is the set. Who is interrupted leaves all of the work to the next one.
func (s *constSet) sorted(env *Env) (*valueSet, error) {
	if set := s.set.Load(); set != nil {
		return set, nil
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	if set := s.set.Load(); set != nil {
		return set, nil
	}
	set, err := newValueSet(env, len(s.list), func(i int) datum.Datum { return s.list[i].(*Const).Value })
	if err == nil {
		s.set.Store(set)
	}
	return set, err
}

// arraySet is the set of an array that values were compared with.
type arraySet struct {
	at    uintptr                   // the array's address, which is a hint
	array weak.Pointer[datum.Array] // that set is of
	set   *valueSet                 // nil: the array was met once
	bytes int64                     // of Env.Cache
}

// keptSets is how many arrays an Env remembers.
const keptSets = 4

// setOf returns the set of an array that many rows are compared with, which is made when
// the array is met again; nil where it is not worth while. What a set costs depends on what was
// evaluated before, so there is none where LimitWork counts.
func (e *Env) setOf(a *datum.Datum) (*valueSet, error) {
	if len(a.Array().Elems) < setThreshold || e.limited {
		return nil, nil
	}
	at := uintptr(unsafe.Pointer(a.Array()))
	i := slices.IndexFunc(e.sets, func(s arraySet) bool { return s.at == at })
	if i < 0 {
		if len(e.sets) == keptSets {
			e.dropSet(&e.sets[0])
			e.sets = slices.Delete(e.sets, 0, 1)
		}
		e.sets = append(e.sets, arraySet{at: at})
		return nil, nil
	}
	s := &e.sets[i]
	if s.set == nil {
		return e.makeSet(s, a)
	}
	if s.array.Value() != a.Array() { // another one has taken its place
		e.dropSet(s)
	}
	return s.set, nil
}

func (e *Env) makeSet(s *arraySet, array *datum.Datum) (*valueSet, error) {
	if err := array.Measure((*looker)(e)); err != nil {
		return nil, err
	}
	if e.Cache != nil {
		bytes := array.MemoryBytes() // the elements outlast the array
		if err := e.Cache.Add(e.Context(), bytes); err != nil {
			return nil, err
		}
		s.bytes = bytes
	}
	a := array.Array()
	set, err := newValueSet(e, len(a.Elems), func(i int) datum.Datum { return a.Elems[i] })
	if err != nil {
		e.dropSet(s)
		return nil, err
	}
	s.array, s.set = weak.Make(a), set
	return set, nil
}

func (e *Env) dropSet(s *arraySet) {
	if s.bytes > 0 {
		_ = e.Cache.Add(e.Context(), -s.bytes) // what is given back is not refused
	}
	*s = arraySet{at: s.at}
}
