package expr

import (
	"slices"
	"sync"
	"sync/atomic"
	"unsafe"

	"github.com/ssmr/ssmr/internal/datum"
)

// valueSet finds values in a list by binary search.
type valueSet struct {
	values []datum.Datum // ascending, without NULLs
	null   bool          // the list has one
}

// newValueSet sorts n values.
func newValueSet(env *Env, n int, value func(i int) datum.Datum) (*valueSet, error) {
	s := &valueSet{values: make([]datum.Datum, 0, n)}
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
	var err error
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
	at    uintptr      // the array's address. By itself it is a hint, which keeps no array of an earlier row in memory.
	array *datum.Array // nil: it was met once
	set   *valueSet
}

// keptSets is how many arrays an Env remembers.
const keptSets = 4

// setOf returns the set of an array that many rows are compared with, which is made when
// the array is met again; nil where it is not worth while. What a set costs depends on what was
// evaluated before, so there is none where LimitWork counts.
func (e *Env) setOf(a *datum.Array) (*valueSet, error) {
	if len(a.Elems) < setThreshold || e.limited {
		return nil, nil
	}
	at := uintptr(unsafe.Pointer(a))
	i := slices.IndexFunc(e.sets, func(s arraySet) bool { return s.at == at })
	if i < 0 {
		if len(e.sets) == keptSets {
			e.sets = append(e.sets[:0], e.sets[1:]...)
		}
		e.sets = append(e.sets, arraySet{at: at})
		return nil, nil
	}
	// It counts for each row that it is used for, since what a row takes is given back behind it.
	if err := e.reserve(int64(len(a.Elems)) * datum.SlotBytes); err != nil {
		return nil, err
	}
	s := &e.sets[i]
	var err error
	if s.set == nil {
		s.array = a
		s.set, err = newValueSet(e, len(a.Elems), func(i int) datum.Datum { return a.Elems[i] })
	}
	return s.set, err
}
