package advisor

import (
	"context"
	"slices"

	"github.com/ssmr/ssmr/internal/sql/datum"
)

const (
	// maxRowReads limits the rows that one call of Advise reads. The samples that would need more are ignored.
	maxRowReads = 50_000
	// readBatch is the number of keys in one call of LookUp.
	readBatch = 2000
	// rowBytes and valueBytes estimate the memory of a row and of each of its values, without the value's own bytes.
	rowBytes   = 200
	valueBytes = 32
)

// row holds the known values of a row, or the values that a search requires.
type row struct {
	table   *table
	values  []value
	parents []*row // by reference.position; nil if the foreign key's value is unknown
	// withheld lists the columns for which a search requires one value, which the sample does not have.
	withheld []int
	read     bool // the row was looked up, or need not be
	lifetime
	// firstUses holds, for each node, the oldest transaction that used the row.
	firstUses []*transaction
}

// value is the value of one column, encoded by datum.AppendKey. The values of a placement group's columns therefore
// concatenate to the key that the server hashes.
type value struct {
	column int
	key    string
}

// get returns the value of a column, or "" if it is unknown or NULL.
func (r *row) get(column int) string {
	for _, v := range r.values {
		if v.column == column {
			return v.key
		}
	}
	return ""
}

// key concatenates the values of the columns. It returns "" if one is unknown.
func (r *row) key(columns []int) (key string) {
	for _, c := range columns {
		v := r.get(c)
		if v == "" {
			return ""
		}
		key += v
	}
	return key
}

// fixes reports whether a search requires one value in each of the columns.
func (r *row) fixes(columns []int) bool {
	return !slices.ContainsFunc(columns, func(c int) bool { return r.get(c) == "" && !slices.Contains(r.withheld, c) })
}

// set records the value of a column, unless it is NULL or already known.
func (r *row) set(column int, d datum.Datum) {
	if d.IsNull() || r.get(column) != "" {
		return
	}
	if key, err := datum.AppendKey(nil, d, r.table.Columns[column].Type); err == nil {
		r.values = append(r.values, value{column, string(key)})
	}
}

// fill copies the values that r lacks from other.
func (r *row) fill(other *row) {
	for _, v := range other.values {
		if r.get(v.column) == "" {
			r.values = append(r.values, v)
		}
	}
}

func (r *row) contradicts(other *row) bool {
	return slices.ContainsFunc(other.values, func(v value) bool {
		known := r.get(v.column)
		return known != "" && known != v.key
	})
}

func (r *row) bytes() int64 {
	size := rowBytes
	for _, v := range r.values {
		size += valueBytes + len(v.key)
	}
	return int64(size)
}

// uniqueKey identifies one of table.uniqueKeys.
type uniqueKey struct {
	table    *table
	position int
}

func (k uniqueKey) columns() []int { return k.table.uniqueKeys[k.position] }

type rowKey struct {
	uniqueKey
	value string
}

// rowCache completes the rows that samples mention, and finds their ancestors.
type rowCache struct {
	lookUp  LookUp
	reserve func(bytes int64) error
	rows    map[rowKey]*row
	pending []*row // rows whose parents are not linked yet
	reads   int
}

// nextBatch returns the number of samples to resolve next, after the given number has been resolved. Each batch takes
// several round trips for each table. The first one therefore only shows how many samples fit within maxRowReads.
func (c *rowCache) nextBatch(resolved int) int {
	if resolved == 0 {
		return minSamples
	}
	fitting := (maxRowReads - c.reads) * resolved / max(c.reads, 1) * 9 / 10
	if fitting < resolved/4 {
		return 0
	}
	return fitting
}

// intern returns the cached row that shares a unique key with r, after adding the values of r to it. If there is none,
// or if that row has been updated between the samples, it caches and returns r.
func (c *rowCache) intern(r *row) *row {
	keys := r.uniqueKeys()
	for _, k := range keys {
		known := c.rows[k]
		if known == nil {
			continue
		}
		if known.contradicts(r) {
			r.fill(known)
			break
		}
		if known.parents == nil {
			known.fill(r)
		}
		for _, k := range keys {
			c.rows[k] = known
		}
		return known
	}
	for _, k := range keys {
		c.rows[k] = r
	}
	c.pending = append(c.pending, r)
	return r
}

// addSearch schedules the lookup of the parents that a search requires.
func (c *rowCache) addSearch(r *row) *row {
	r.read = true
	c.pending = append(c.pending, r)
	return r
}

func (r *row) uniqueKeys() (keys []rowKey) {
	for i, columns := range r.table.uniqueKeys {
		if v := r.key(columns); v != "" {
			keys = append(keys, rowKey{uniqueKey{r.table, i}, v})
		}
	}
	return keys
}

// resolve reads the missing values of the pending rows, and then those of their ancestors. It returns false if it has
// reached maxRowReads.
func (c *rowCache) resolve(ctx context.Context) (complete bool, err error) {
	for len(c.pending) > 0 {
		rows := c.pending
		c.pending = nil
		if complete, err := c.readAll(ctx, rows); !complete || err != nil {
			return false, err
		}
		size := int64(0)
		for _, r := range rows {
			c.linkParents(r)
			size += r.bytes()
		}
		if err := c.reserve(size); err != nil {
			return false, err
		}
	}
	return true, nil
}

func (c *rowCache) linkParents(r *row) {
	r.parents = make([]*row, len(r.table.references))
	if !r.table.changeable() {
		return
	}
	for i, ref := range r.table.references {
		if r.key(ref.Columns) == "" {
			continue
		}
		parent := &row{table: ref.parent}
		for n, column := range ref.Columns {
			parent.values = append(parent.values, value{ref.ParentColumns[n], r.get(column)})
		}
		r.parents[i] = c.intern(parent)
	}
}

// readAll reads the rows that lack one of their table's groupColumns.
func (c *rowCache) readAll(ctx context.Context, rows []*row) (complete bool, err error) {
	var order []uniqueKey
	byKey := make(map[uniqueKey][]*row)
	for _, r := range rows {
		if r.read || r.table.Fenced || r.table.current.method == replicate || len(r.table.groupColumns) == 0 {
			continue
		}
		if r.read = true; r.key(r.table.groupColumns) != "" {
			r.countNulls()
		} else if keys := r.uniqueKeys(); len(keys) > 0 {
			k := keys[0].uniqueKey
			if byKey[k] == nil {
				order = append(order, k)
			}
			byKey[k] = append(byKey[k], r)
		}
	}
	for _, k := range order {
		for batch := range slices.Chunk(byKey[k], readBatch) {
			if c.reads += len(batch); c.reads > maxRowReads {
				return false, nil
			}
			if err := c.read(ctx, k, batch); err != nil {
				return false, err
			}
		}
	}
	return true, nil
}

// read completes rows by looking them up by one unique key. A row that no longer exists stays as it is.
func (c *rowCache) read(ctx context.Context, k uniqueKey, rows []*row) error {
	t, key := k.table, k.columns()
	types := make([]datum.Type, len(key))
	for i, column := range key {
		types[i] = t.Columns[column].Type
	}
	values := make([][]datum.Datum, 0, len(rows))
	for _, r := range rows {
		if v, err := datum.DecodeKey([]byte(r.key(key)), types); err == nil {
			values = append(values, v)
		}
	}
	columns := slices.Concat(key, t.groupColumns)
	result, err := c.lookUp(ctx, t.Table, key, values, columns)
	if err != nil {
		return err
	}
	found := make(map[string]*row, len(result))
	for _, stored := range result {
		r := &row{table: t}
		for i, column := range columns {
			r.set(column, stored[i])
		}
		found[r.key(key)] = r
		r.countNulls()
	}
	for _, r := range rows {
		if stored := found[r.key(key)]; stored != nil {
			r.fill(stored)
		}
	}
	return nil
}

// countNulls adds a row whose foreign keys are all known to the statistics of these keys.
func (r *row) countNulls() {
	for _, ref := range r.table.references {
		if ref.rowsKnown++; ref.nullable && r.key(ref.Columns) == "" {
			ref.nulls++
		}
	}
}
