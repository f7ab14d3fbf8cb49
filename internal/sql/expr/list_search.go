package expr

import (
	"unsafe"

	"github.com/ssmr/ssmr/internal/sql/datum"
)

// A long list of alternatives, such as IN ($1, ..., $2000), has the same values for all rows of an execution. After a few rows,
// the Env therefore evaluates the values once, sorts them and uses binary search. The result is the same either way.

const (
	// searchAfter is the number of rows for which a list is scanned, because sorting costs as much as several scans.
	searchAfter = 3
	// maxSearches limits the number of lists that an Env keeps track of.
	maxSearches = 1024
)

// listSearch is the state that an Env keeps for one node with a list.
type listSearch struct {
	params   *datum.Datum // identifies the slice of parameters from which the values were computed
	rows     int          // number of evaluations with these parameters, up to searchAfter+1
	set      *valueSet    // for an In or AnyAll
	branches *branchIndex // for an Or
	bytes    int64        // memory charged to Env.Cache
}

// searchable is a node that can prepare a listSearch.
type searchable interface {
	// prepareSearch fills in s. It leaves s empty if the list must be scanned, for example because a value fails, which is
	// an error only if the scan reaches that value.
	prepareSearch(env *Env, s *listSearch) error
}

// isFixed reports whether x has the same value for all rows that are evaluated with one slice of parameters.
func isFixed(x Expr) bool {
	return !hasTraits(x, hasPerRow|hasVolatile|hasSubquery|hasRoutine|hasSession)
}

// searchOf counts an evaluation of a node and returns its search, which may be empty or nil. It returns nil if LimitWork is in
// effect, because the work charged would then depend on earlier evaluations.
func (e *Env) searchOf(node searchable) (*listSearch, error) {
	s := e.searches[node]
	if s == nil {
		if e.WorkIsLimited() || len(e.searches) == maxSearches {
			return nil, nil
		}
		if e.searches == nil {
			e.searches = make(map[searchable]*listSearch)
		}
		s = new(listSearch)
		e.searches[node] = s
	}
	if params := unsafe.SliceData(e.Params); s.params != params {
		e.releaseSearch(s)
		*s = listSearch{params: params}
	}
	if s.rows > searchAfter {
		return s, nil
	}
	if s.rows++; s.rows <= searchAfter {
		return nil, nil
	}
	err := node.prepareSearch(e, s)
	if s.set == nil && s.branches == nil {
		e.releaseSearch(s)
	}
	return s, err
}

// chargeSearch reserves memory that s is about to retain.
func (e *Env) chargeSearch(s *listSearch, bytes int64) error {
	if e.Cache == nil || bytes == 0 {
		return nil
	}
	err := e.Cache.Add(e.Context(), bytes)
	if err == nil {
		s.bytes += bytes
	}
	return err
}

func (e *Env) releaseSearch(s *listSearch) {
	if s.bytes > 0 {
		_ = e.Cache.Add(e.Context(), -s.bytes) // releasing memory cannot fail
	}
	s.bytes = 0
}

// searchValue evaluates a fixed value that s will retain. ok is false if the evaluation fails.
func (e *Env) searchValue(s *listSearch, x Expr) (v datum.Datum, ok bool, err error) {
	if v, err = x.Eval(e); err != nil {
		return v, false, e.Interrupted()
	}
	switch x.(type) {
	case *Const, *Param: // the value exists anyway
		return v, true, nil
	}
	if err = e.CacheSize(&v); err == nil {
		err = e.chargeSearch(s, v.MemoryBytes()-datum.SlotBytes)
	}
	return v, err == nil, err
}

// membership returns the value of "v IN (set)", or of NOT IN. v must not be NULL.
func (s *valueSet) membership(v datum.Datum, not bool) datum.Datum {
	found := s.has(v)
	if !found && s.null {
		return datum.Null
	}
	return datum.NewBool(found != not)
}

// searchSet returns the set with the values of the list, or nil if the list must be scanned.
func (e *In) searchSet(env *Env) (*valueSet, error) {
	if e.set != nil {
		return e.set.sorted(env)
	}
	if len(e.List) < setThreshold {
		return nil, nil
	}
	s, err := env.searchOf(e)
	if s == nil || err != nil {
		return nil, err
	}
	return s.set, nil
}

func (e *In) prepareSearch(env *Env, s *listSearch) error {
	if t := e.Left.Type(); !sameEquality(t, e.List[0].Type()) || t.Kind() == datum.KindRecord || !isFixed(e.List[0]) {
		return nil
	}
	if err := env.chargeSearch(s, 2*int64(len(e.List))*datum.SlotBytes); err != nil { // sorting needs a second slice
		return err
	}
	values := make([]datum.Datum, len(e.List))
	for i, x := range e.List {
		if err := env.InterruptedAt(i); err != nil || !isFixed(x) {
			return err
		}
		v, ok, err := env.searchValue(s, x)
		if !ok {
			return err
		}
		values[i] = v
	}
	set, err := newValueSet(env, len(values), func(i int) datum.Datum { return values[i] })
	if err == nil {
		s.set = set
	}
	return err
}

// searchSet returns the set with the elements of an array that is computed from parameters. It returns nil if the array must be
// evaluated. An array that needs no computation is recognized by its address instead; see Env.setOf.
func (e *AnyAll) searchSet(env *Env) (*valueSet, error) {
	if !e.canUseSet || e.Array.extent().nodes == 1 || !isFixed(e.Array) {
		return nil, nil
	}
	s, err := env.searchOf(e)
	if s == nil || err != nil {
		return nil, err
	}
	return s.set, nil
}

func (e *AnyAll) prepareSearch(env *Env, s *listSearch) error {
	array, ok, err := env.searchValue(s, e.Array)
	if !ok || array.IsNull() || len(array.Array().Elems) == 0 {
		return err
	}
	elems := array.Array().Elems
	if err := env.chargeSearch(s, int64(len(elems))*datum.SlotBytes); err != nil {
		return err
	}
	set, err := newValueSet(env, len(elems), func(i int) datum.Datum { return elems[i] })
	if err == nil {
		s.set = set
	}
	return err
}
