package settings

import (
	"context"
	"maps"
	"slices"

	"github.com/ssmr/ssmr/internal/resource/memory"
	"github.com/ssmr/ssmr/internal/sql/pgerror"
)

// Values holds the parameter values of one session, by lower-case name. It has three layers: a SET LOCAL value hides
// a SET value, which hides an initial value. The caller validates the values. It is not safe for concurrent use.
type Values struct {
	local, session, initial map[string]string
	memory                  memory.Reservation // covers local and session, and the old values in undo logs
	trimmedTo               int64              // size of memory after the last Trim; -1 if a parameter has changed since
}

// locallyReset is the local value that ResetLocal stores. No text contains a zero byte.
const locallyReset = "\x00"

// NewValues returns an empty set of values that charges its memory to account.
func NewValues(account *memory.Account) Values {
	return Values{
		local: make(map[string]string), session: make(map[string]string), initial: make(map[string]string),
		memory: memory.Reservation{Account: account},
	}
}

// Explicit returns a parameter's value if something has overridden the built-in default.
func (v *Values) Explicit(key string) (string, bool) {
	if value, ok := v.local[key]; value == locallyReset {
		return v.Initial(key)
	} else if ok {
		return value, true
	}
	if value, ok := v.session[key]; ok {
		return value, true
	}
	return v.Initial(key)
}

// Get returns the value of a built-in parameter, or its default. key must name a built-in parameter.
func (v *Values) Get(key string) string {
	if value, ok := v.Explicit(key); ok {
		return value
	}
	return ByKey(key).Boot
}

// Initial returns the value that RESET restores. It reports false if RESET restores the built-in default.
func (v *Values) Initial(key string) (string, bool) {
	value, ok := v.initial[key]
	return value, ok
}

// SetInitial sets the value that RESET restores.
func (v *Values) SetInitial(key, value string) { v.initial[key] = value }

// Set stores a value as SET or SET LOCAL does. Call Reserve first if the client supplied the value.
func (v *Values) Set(key, value string, local bool) {
	v.trimmedTo = -1
	if local {
		v.local[key] = value
		return
	}
	v.session[key] = value
	delete(v.local, key)
}

// Reset removes the values that Set has stored for a parameter.
func (v *Values) Reset(key string) {
	v.trimmedTo = -1
	delete(v.session, key)
	delete(v.local, key)
}

// ResetLocal hides the values that Set has stored for a parameter, until DropLocal.
func (v *Values) ResetLocal(key string) { v.Set(key, locallyReset, true) }

// DropLocal removes a parameter's SET LOCAL value.
func (v *Values) DropLocal(key string) {
	delete(v.local, key)
	if _, ok := v.Explicit(key); !ok && ByKey(key) == nil {
		v.session[key] = "" // PostgreSQL keeps a custom parameter, with an empty value
	}
}

// Len returns the number of SET and SET LOCAL values.
func (v *Values) Len() int { return len(v.session) + len(v.local) }

// Keys returns the sorted names of the parameters that have a SET or SET LOCAL value.
func (v *Values) Keys() []string {
	keys := slices.AppendSeq(v.LocalKeys(), maps.Keys(v.session))
	slices.Sort(keys)
	return slices.Compact(keys)
}

// ExplicitKeys returns the sorted names of the parameters for which Explicit has a value.
func (v *Values) ExplicitKeys() []string {
	keys := slices.AppendSeq(v.Keys(), maps.Keys(v.initial))
	slices.Sort(keys)
	return slices.DeleteFunc(slices.Compact(keys), func(key string) bool {
		_, ok := v.Explicit(key)
		return !ok
	})
}

// LocalKeys returns the sorted names of the parameters that have a SET LOCAL value.
func (v *Values) LocalKeys() []string {
	if len(v.local) == 0 { // avoids an allocation at the end of most transactions
		return nil
	}
	return slices.Sorted(maps.Keys(v.local))
}

// overheadBytes is the memory that a parameter needs in addition to its name and value.
const overheadBytes = 100

// Reserve reserves the memory for a new value. It fails with 53200 instead of waiting.
func (v *Values) Reserve(key, value string) error {
	if !v.memory.Try(int64(overheadBytes + len(key) + len(value))) {
		return pgerror.New(pgerror.OutOfMemory, "out of memory").WithDetail("The session's parameters take %d kB.", v.memory.Bytes()>>10)
	}
	return nil
}

// Reserved returns the bytes that are reserved for values.
func (v *Values) Reserved() int64 { return v.memory.Bytes() }

// Unreserve releases the memory of values that are known to be gone before the transaction ends.
func (v *Values) Unreserve(bytes int64) {
	_ = v.memory.Add(context.Background(), -bytes) // releasing memory cannot fail
}

// Trim releases the memory of values that were overwritten or rolled back. Call it after a transaction has ended,
// when no undo log refers to them.
func (v *Values) Trim() {
	if v.memory.Bytes() == v.trimmedTo {
		return
	}
	bytes := 0
	for _, layer := range []map[string]string{v.session, v.local} {
		for key, value := range layer {
			bytes += overheadBytes + len(key) + len(value)
		}
	}
	if excess := v.memory.Bytes() - int64(bytes); excess > 0 {
		_ = v.memory.Add(context.Background(), -excess) // releasing memory cannot fail
	}
	v.trimmedTo = v.memory.Bytes()
}

// Close releases all memory.
func (v *Values) Close() { v.memory.Release() }

// Saved holds the SET value and the SET LOCAL value that a parameter once had.
type Saved struct {
	session, local *string // nil if the value was not set
}

// Save returns a parameter's current values, for Restore.
func (v *Values) Save(key string) Saved {
	return Saved{session: optionalValue(v.session, key), local: optionalValue(v.local, key)}
}

// SetSince reports whether a parameter's SET value differs from the one that Save returned.
func (v *Values) SetSince(key string, old Saved) bool {
	now, set := v.session[key]
	if old.session == nil {
		return set && (now != "" || ByKey(key) != nil) // Restore leaves a custom parameter with an empty value
	}
	return !set || now != *old.session
}

// Restore gives a parameter the values that Save returned.
func (v *Values) Restore(key string, old Saved) {
	if old.session == nil && ByKey(key) == nil && v.initial[key] == "" {
		old.session = new(string) // PostgreSQL keeps a custom parameter, with an empty value
	}
	restore(v.session, key, old.session)
	restore(v.local, key, old.local)
}

func optionalValue(m map[string]string, key string) *string {
	if v, ok := m[key]; ok {
		return &v
	}
	return nil
}

func restore(m map[string]string, key string, value *string) {
	if value == nil {
		delete(m, key)
		return
	}
	m[key] = *value
}

// Undo is an undo log that maps each changed parameter to its values before the first change. The zero value is an
// empty log.
type Undo map[string]Saved

// Add records a parameter's old values, unless the log already has older ones.
func (u *Undo) Add(key string, old Saved) {
	if *u == nil {
		*u = make(Undo)
	}
	if _, ok := (*u)[key]; !ok {
		(*u)[key] = old
	}
}

// Merge adds the entries of a later undo log.
func (u *Undo) Merge(later Undo) {
	for key, old := range later {
		u.Add(key, old)
	}
}
