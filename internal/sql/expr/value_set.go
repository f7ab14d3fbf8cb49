package expr

import (
	"slices"
	"sync"
	"sync/atomic"
	"unsafe"
	"weak"

	"github.com/ssmr/ssmr/internal/resource/timeslice"
	"github.com/ssmr/ssmr/internal/sql/datum"
	"github.com/ssmr/ssmr/internal/sql/expr/sqlfn"
)

// valueSet is a sorted list of values that supports membership tests by binary search.
type valueSet struct {
	values []datum.Datum // ascending, without NULLs
	null   bool          // true if the original list contained a NULL
}

// newValueSet builds a set of the values value(0) to value(n-1).
func newValueSet(env *Env, n int, value func(i int) datum.Datum) (*valueSet, error) {
	values, err := timeslice.Grow[datum.Datum](env.Interrupt, nil, n)
	if err != nil {
		return nil, err
	}
	s := &valueSet{values: values}
	for i := range n {
		if err := env.InterruptedAt(i); err != nil {
			return nil, err
		}
		if v := value(i); v.IsNull() {
			s.null = true
		} else {
			s.values = append(s.values, v)
		}
	}
	s.values, err = sqlfn.Sort(&env.Env, s.values, datum.Compare)
	return s, err
}

func (s *valueSet) has(d datum.Datum) bool {
	_, ok := slices.BinarySearchFunc(s.values, d, datum.Compare)
	return ok
}

// setThreshold is the minimum list length for which building a set pays off.
const setThreshold = 6

// sameEquality reports whether the = operator for types a and b agrees with datum.Compare, which valueSet uses.
func sameEquality(a, b datum.Type) bool { return a.Kind() == b.Kind() && a.Kind() != datum.KindJSON }

// constSet is a valueSet for a list of constants. It is sorted on first use, because many lists only supply keys
// for a lookup and are never evaluated.
type constSet struct {
	list []Expr // every element is a *Const
	set  atomic.Pointer[valueSet]
	mu   sync.Mutex // held while sorting
}

// newConstSet returns the set for a list of constants. It returns nil if a set cannot be used for the list, or if
// stop interrupts the check.
func newConstSet(stop Interrupter, left datum.Type, list []Expr) *constSet {
	if len(list) < setThreshold || !sameEquality(left, left) {
		return nil
	}
	kind := left.Kind()
	for i, e := range list {
		if c, ok := e.(*Const); !ok || !c.Value.IsNull() && c.Value.Kind() != kind || sqlfn.PollInterrupt(stop, i) != nil {
			return nil
		}
	}
	return &constSet{list: list}
}

// sorted returns the set, building it on first use. If the build is interrupted, the next caller starts from
// scratch.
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

// arraySet caches the valueSet of an array that is used with ANY or ALL.
type arraySet struct {
	at    uintptr                   // address of the array; only a hint, since addresses are reused
	array weak.Pointer[datum.Array] // the array from which set was built
	set   *valueSet                 // nil if the array has been seen only once
	bytes int64                     // memory charged to Env.Cache
}

// maxCachedSets is the number of arrays whose sets an Env caches.
const maxCachedSets = 4

// setOf returns the set for an array that many rows are compared with. The set is built the second time the array
// is seen. setOf returns nil if a set does not pay off. It also returns nil if LimitWork is in effect, because the
// work charged would then depend on earlier evaluations.
func (e *Env) setOf(a *datum.Datum) (*valueSet, error) {
	if len(a.Array().Elems) < setThreshold || e.WorkIsLimited() {
		return nil, nil
	}
	at := uintptr(unsafe.Pointer(a.Array()))
	i := slices.IndexFunc(e.sets, func(s arraySet) bool { return s.at == at })
	if i < 0 {
		if len(e.sets) == maxCachedSets {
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
	if s.array.Value() != a.Array() { // another array has reused the address
		e.dropSet(s)
	}
	return s.set, nil
}

func (e *Env) makeSet(s *arraySet, array *datum.Datum) (*valueSet, error) {
	if err := e.CacheSize(array); err != nil {
		return nil, err
	}
	if e.Cache != nil {
		bytes := array.MemoryBytes() // the set keeps the elements alive longer than the array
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
		_ = e.Cache.Add(e.Context(), -s.bytes) // releasing memory cannot fail
	}
	*s = arraySet{at: s.at}
}
