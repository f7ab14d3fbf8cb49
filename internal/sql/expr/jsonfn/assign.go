package jsonfn

import (
	"strconv"

	"github.com/ssmr/ssmr/internal/sql/datum"
	"github.com/ssmr/ssmr/internal/sql/expr/sqlfn"
	"github.com/ssmr/ssmr/internal/sql/pgerror"
)

// jsonbAssigned sets the value at a path, creating any missing objects and arrays along the path.
func jsonbAssigned(env *sqlfn.Env, _ sqlfn.Call, a []datum.Datum) (datum.Datum, error) {
	if a[2].IsNull() {
		return datum.Datum{}, nil
	}
	value, path := "null", a[2].Array().Elems
	if !a[1].IsNull() {
		value = a[1].Text()
	}
	if len(path) > datum.MaxJSONDepth {
		return datum.Datum{}, pgerror.New("54001", "JSON value cannot be nested more than %d levels deep", datum.MaxJSONDepth)
	}
	for _, x := range path {
		if x.IsNull() {
			return datum.Datum{}, sqlfn.ErrNullSubscript("jsonb")
		}
	}
	w := newJSONWriter(env)
	var err error
	if a[0].IsNull() || len(path) == 0 {
		err = w.writeMissingPath(path, value)
	} else {
		err = (&pathChange{w: w, path: path, value: value, mode: changeAssign}).write(viewJSON(env, a[0]), 0)
	}
	if err != nil {
		return datum.Datum{}, err
	}
	return w.result()
}

// writeMissingPath writes nested objects and arrays for a path that does not exist yet, with value at the end of
// the path.
func (w *jsonWriter) writeMissingPath(path []datum.Datum, value string) error {
	if len(path) == 0 {
		w.Write(value)
		w.first = false
		return nil
	}
	name := path[0].Text()
	at, err := strconv.ParseInt(name, 10, 32)
	if err != nil {
		w.open('{')
		w.key(name)
		err := w.writeMissingPath(path[1:], value)
		w.close('}')
		return err
	}
	w.open('[')
	if err := w.padWithNulls(at); err != nil {
		return err
	}
	err = w.writeMissingPath(path[1:], value)
	w.close(']')
	return err
}

// padWithNulls writes n null elements to fill the gap between the end of an array and the element being assigned.
// It also writes the separator before that element.
func (w *jsonWriter) padWithNulls(n int64) error {
	if n > sqlfn.MaxElements {
		return sqlfn.ErrTooManyElements()
	}
	for range n {
		if w.Spend(sqlfn.ElementWork); w.Err != nil {
			return w.Err
		}
		w.element("null")
	}
	w.separate()
	return nil
}
