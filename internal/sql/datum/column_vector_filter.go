package datum

import "math"

// The filter methods take a list of row indexes, remove the rows that do not pass, and return the shortened list,
// which reuses the same memory. To check a row, they store its value in *value and call the test function, which
// reads the value from there. The test function must be deterministic.

// Filter returns the rows whose value passes test. If the vector has few distinct values, it tests each only once.
func (v *ColumnVector) Filter(rows []uint16, value *Datum, test func() (bool, error)) ([]uint16, error) {
	const null = math.MaxUint8 + 1
	var tested, passes [null + 1]bool
	few := v.values.u8 != nil && (len(v.text) == 0 || v.dictionary != nil)
	kept := rows[:0]
	for _, row := range rows {
		code := null
		if few && !v.isNull(int(row)) {
			code = int(v.values.u8[row])
		}
		if !tested[code] {
			v.Load(int(row), value)
			var err error
			if passes[code], err = test(); err != nil {
				return nil, err
			}
			tested[code] = few
		}
		if passes[code] {
			kept = append(kept, row)
		}
	}
	return kept, nil
}

// ordered reports whether the stored integers sort in the same order as the values.
func (v *ColumnVector) ordered() bool {
	switch v.kind {
	case KindInt, KindNumeric, KindDate, KindTime, KindTimestamp, KindTimestampTZ:
		return true
	}
	return false
}

// FilterBound is like Filter, for a test whose result changes at most once as the value increases, such as "value <
// constant". The test must return false for NULL. FilterBound finds the point of change by binary search, so it may
// call the test with values that are not in the vector.
func (v *ColumnVector) FilterBound(rows []uint16, value *Datum, test func() (bool, error)) (_ []uint16, err error) {
	if !v.ordered() {
		return v.Filter(rows, value, test)
	}
	passes := func(n int64) (ok bool) {
		if *value = (Datum{kind: v.kind, n: n, m: v.scale}); err == nil {
			ok, err = test()
		}
		return ok
	}
	from, to := v.values.minValue, v.values.maxValue
	first, last := passes(from), passes(to)
	if first != last {
		low, high := from, to
		for uint64(high-low) > 1 {
			if middle := low + int64(uint64(high-low)/2); passes(middle) == first {
				low = middle
			} else {
				high = middle
			}
		}
		if first {
			to = low
		} else {
			from = high
		}
	}
	if err != nil || !first && !last {
		return rows[:0], err
	}
	count := 0
	for _, row := range rows {
		if rows[count] = row; uint64(v.values.at(int(row))-from) <= uint64(to-from) {
			count++
		}
	}
	return v.withoutNulls(rows[:count]), nil
}

// FilterPairs compares two vectors row by row. The three flags select the rows to return: those in which v's value
// is less than, equal to, or greater than the other vector's value. If the stored integers are not directly
// comparable, FilterPairs returns the rows unchanged and false.
func (v *ColumnVector) FilterPairs(rows []uint16, other *ColumnVector, less, equal, greater bool) ([]uint16, bool) {
	if !v.ordered() || v.kind != other.kind || v.scale != other.scale {
		return rows, false
	}
	kept := rows[:0]
	for _, row := range rows {
		if a, b := v.values.at(int(row)), other.values.at(int(row)); less && a < b || equal && a == b || greater && a > b {
			kept = append(kept, row)
		}
	}
	return other.withoutNulls(v.withoutNulls(kept)), true
}

func (v *ColumnVector) withoutNulls(rows []uint16) []uint16 {
	if len(v.nulls) == 0 {
		return rows
	}
	kept := rows[:0]
	for _, row := range rows {
		if !v.isNull(int(row)) {
			kept = append(kept, row)
		}
	}
	return kept
}
