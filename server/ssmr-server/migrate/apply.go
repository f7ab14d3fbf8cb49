package migrate

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/jackc/pglogrepl"
	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgtype"
)

// The kinds of values.
const (
	present   = pglogrepl.TupleDataTypeText
	null      = pglogrepl.TupleDataTypeNull
	unchanged = pglogrepl.TupleDataTypeToast // a large value that an update has kept, and that the source omits
)

type value struct {
	kind byte
	text string
}

// valueOverhead estimates the memory of a value in a batch, without its text.
const valueOverhead = 48

// row has a value for each of its table's columns.
type row []value

func newRow(tuple *pglogrepl.TupleData) row {
	if tuple == nil {
		return nil
	}
	r := make(row, len(tuple.Columns))
	for i, c := range tuple.Columns {
		r[i] = value{c.DataType, string(c.Data)}
	}
	return r
}

func (r row) isComplete() bool {
	return !slices.ContainsFunc(r, func(v value) bool { return v.kind == unchanged })
}

// change is an insert, an update or a delete. old is nil for an insert, and new for a delete. Only the key of old is valid.
type change struct {
	table    *table
	old, new row
}

// key returns a string that is equal for rows with the same key. In a table without one, all columns form the key.
func (t *table) key(r row) string {
	var b strings.Builder
	for i, c := range t.columns {
		if c.IsKey || !t.keyed {
			b.WriteByte(r[i].kind)
			b.WriteString(r[i].text)
			b.WriteByte(0) // which no text contains
		}
	}
	return b.String()
}

var (
	errNotCombinable = errors.New("the changes cannot be combined")
	errRowsMissing   = errors.New("a row is missing in the target")
)

// apply applies changes in the target's open transaction.
//
// It first tries their net effect, which takes a few statements for each table. That loses the order of the changes,
// which matters if a unique value passes from one row to another, for example. It then applies each half in the same way,
// and thus ends with the source's order if necessary.
func (m *Migration) apply(ctx context.Context, changes []change) error {
	if len(changes) == 0 {
		return nil
	}
	effects, err := combine(changes)
	if err == nil {
		if err := m.target.run(ctx, "SAVEPOINT batch"); err != nil {
			return err
		}
		if err = m.applyEffects(ctx, effects); err == nil {
			return m.target.run(ctx, "RELEASE batch")
		}
		if code := sqlState(err); code != "23505" && code != "23P01" && code != "23503" && !errors.Is(err, errRowsMissing) {
			return err
		}
		if err := m.target.run(ctx, "ROLLBACK TO batch; RELEASE batch"); err != nil {
			return err
		}
	}
	if half := len(changes) / 2; half > 0 {
		if err := m.apply(ctx, changes[:half]); err != nil {
			return err
		}
		return m.apply(ctx, changes[half:])
	}
	if c := changes[0]; c.old != nil && c.new != nil && sqlState(err) == "" {
		err = m.replace(ctx, c)
	}
	if errors.Is(err, errRowsMissing) || sqlState(err) == "23505" || sqlState(err) == "23P01" {
		return failf("%s\nHINT: If a client has written to the target, use \"ssmr-server migrate abort\" and start again.", Describe(err))
	}
	return err
}

// replace applies an update as a delete and an insert, which can change a key or an identity column. It reads the
// values that the source has omitted from the target.
func (m *Migration) replace(ctx context.Context, c change) error {
	t, complete := c.table, slices.Clone(c.new)
	for i, v := range complete {
		if v.kind != unchanged {
			continue
		}
		keys := t.input([]row{c.old}, t.isKey)
		text, err := queryValue[string](ctx, m.target,
			fmt.Sprintf("SELECT concat(t.%s) FROM %s t, %s WHERE %s", t.columns[i].Quoted, t.only(), keys.from, keys.equal(t.isKey)), keys.args...)
		if errors.Is(err, pgx.ErrNoRows) {
			err = errRowsMissing
		}
		if err != nil {
			return t.applyError(err)
		}
		complete[i] = value{present, text}
	}
	return m.applyEffects(ctx, map[*table]*effects{t: {deletes: []row{c.old}, inserts: []row{complete}}})
}

// effects is the net effect of changes on one table.
type effects struct{ deletes, updates, inserts []row }

// fate is the net effect of changes on the rows with one key.
type fate struct {
	deleted  row // if not nil, the key of rows that existed before
	deletes  int
	updated  row // if not nil, the new values of a row that existed before
	inserted row
	inserts  int // more than 1 only in a table without a key
}

// combine computes the net effect of changes. It fails if a new row would lack a value.
func combine(changes []change) (map[*table]*effects, error) {
	type rowID struct {
		table *table
		key   string
	}
	var order []rowID
	fates := make(map[rowID]*fate)
	fateOf := func(t *table, r row) *fate {
		id := rowID{t, t.key(r)}
		if fates[id] == nil {
			fates[id], order = &fate{}, append(order, id)
		}
		return fates[id]
	}
	for _, c := range changes {
		var from, to *fate
		if c.old != nil {
			from = fateOf(c.table, c.old)
		}
		if c.new != nil {
			to = fateOf(c.table, c.new)
		}
		if from == to && c.table.keyed {
			if to.inserts > 0 {
				to.inserted = overlay(to.inserted, c.new)
			} else {
				to.updated = overlay(to.updated, c.new)
			}
			continue
		}
		if from != nil && from.inserts > 0 {
			from.inserts--
		} else if from != nil {
			from.deleted, from.deletes, from.updated = c.old, from.deletes+1, nil
		}
		if to != nil {
			if !c.new.isComplete() {
				return nil, errNotCombinable
			}
			to.inserted, to.inserts = c.new, to.inserts+1
		}
	}
	all := make(map[*table]*effects)
	for _, id := range order {
		if all[id.table] == nil {
			all[id.table] = &effects{}
		}
		e, f := all[id.table], fates[id]
		e.deletes = append(e.deletes, slices.Repeat([]row{f.deleted}, f.deletes)...)
		e.inserts = append(e.inserts, slices.Repeat([]row{f.inserted}, f.inserts)...)
		if f.updated != nil {
			e.updates = append(e.updates, f.updated)
		}
	}
	return all, nil
}

// overlay returns next, with the values of previous in place of unchanged ones. previous may be nil.
func overlay(previous, next row) row {
	if previous == nil || next.isComplete() {
		return next
	}
	merged := slices.Clone(next)
	for i, v := range next {
		if v.kind == unchanged {
			merged[i] = previous[i]
		}
	}
	return merged
}

// applyEffects deletes children before their parents, and inserts them after their parents, because ssmr enforces the
// foreign key of placement.follow in any session.
func (m *Migration) applyEffects(ctx context.Context, all map[*table]*effects) error {
	for _, t := range slices.Backward(m.tables) {
		if e := all[t]; e != nil {
			if err := m.write(ctx, t, e.deletes, t.deleteStatement); err != nil {
				return err
			}
		}
	}
	for _, t := range m.tables {
		e := all[t]
		if e == nil {
			continue
		}
		for _, rows := range groupByOmissions(e.updates) {
			if err := m.write(ctx, t, rows, t.updateStatement); err != nil {
				return err
			}
		}
		if err := m.write(ctx, t, e.inserts, t.insertStatement); err != nil {
			return err
		}
	}
	return nil
}

// groupByOmissions groups the rows that have the same unchanged columns.
func groupByOmissions(rows []row) map[string][]row {
	groups := make(map[string][]row)
	for _, r := range rows {
		var omitted []byte
		for i, v := range r {
			if v.kind == unchanged {
				omitted = fmt.Append(omitted, i, ",")
			}
		}
		groups[string(omitted)] = append(groups[string(omitted)], r)
	}
	return groups
}

// write executes the statement for rows, which must affect that many rows of the table.
func (m *Migration) write(ctx context.Context, t *table, rows []row, statement func([]row) (string, []any)) error {
	if len(rows) == 0 {
		return nil
	}
	sql, args := statement(rows)
	tag, err := m.target.Exec(ctx, sql, args...)
	if err == nil && tag.RowsAffected() != int64(len(rows)) {
		err = errRowsMissing
	}
	if err != nil {
		return t.applyError(err)
	}
	return nil
}

func (t *table) applyError(err error) error {
	return fmt.Errorf("could not apply a change to table %s: %w", t.Name, err)
}

func (t *table) isKey(i int) bool { return t.columns[i].IsKey }

func everyColumn(int) bool { return true }

// input is a relation v that a statement receives as one text array for each column. So the statement's text does not
// depend on the number of rows, and its plan is cached.
type input struct {
	table *table
	from  string
	args  []any
}

// input returns the relation with the included columns of rows.
func (t *table) input(rows []row, include func(column int) bool) input {
	in := input{table: t}
	var arrays, names []string
	for i := range t.columns {
		if !include(i) {
			continue
		}
		values := make(pgtype.FlatArray[pgtype.Text], len(rows))
		for j, r := range rows {
			values[j] = pgtype.Text{String: r[i].text, Valid: r[i].kind == present}
		}
		in.args = append(in.args, values)
		arrays, names = append(arrays, fmt.Sprintf("$%d::text[]", len(in.args))), append(names, fmt.Sprint("c", i))
	}
	in.from = fmt.Sprintf("unnest(%s) v (%s)", strings.Join(arrays, ", "), strings.Join(names, ", "))
	if len(arrays) == 0 {
		in.from, in.args = "generate_series(1, $1::int) v", []any{len(rows)}
	}
	return in
}

// list formats the included columns. In format, %[1]s is the column's name, %[2]s its value in v, and %[3]s its equality
// operator.
func (in input) list(include func(column int) bool, format, separator string) string {
	var parts []string
	for i, c := range in.table.columns {
		if include(i) {
			parts = append(parts, fmt.Sprintf(format, c.Quoted, fmt.Sprintf("v.c%d::%s", i, c.Type), c.Equals))
		}
	}
	return strings.Join(parts, separator)
}

// equal returns the condition that the included columns are equal in t and v.
func (in input) equal(include func(column int) bool) string {
	return in.list(include, "t.%[1]s %[3]s %[2]s", " AND ")
}

func (t *table) insertStatement(rows []row) (string, []any) {
	in := t.input(rows, everyColumn)
	return fmt.Sprintf("INSERT INTO %s OVERRIDING SYSTEM VALUE SELECT %s FROM %s", t.withColumns(), in.list(everyColumn, "%[2]s", ", "), in.from), in.args
}

// updateStatement needs rows with the same unchanged columns. It misses a row whose identity column has changed.
func (t *table) updateStatement(rows []row) (string, []any) {
	sent := func(i int) bool { return rows[0][i].kind != unchanged }
	fixed := func(i int) bool { return t.isKey(i) || t.columns[i].Identity }
	in := t.input(rows, sent)
	assignments := in.list(func(i int) bool { return sent(i) && !fixed(i) }, "%[1]s = %[2]s", ", ")
	if assignments == "" {
		return fmt.Sprintf("SELECT 1 FROM %s t, %s WHERE %s", t.only(), in.from, in.equal(fixed)), in.args
	}
	return fmt.Sprintf("UPDATE %s t SET %s FROM %s WHERE %s", t.only(), assignments, in.from, in.equal(fixed)), in.args
}

func (t *table) deleteStatement(rows []row) (string, []any) {
	if t.keyed {
		in := t.input(rows, t.isKey)
		return fmt.Sprintf("DELETE FROM %s t USING %s WHERE %s", t.only(), in.from, in.equal(t.isKey)), in.args
	}
	// Delete as many of each set of equal rows as the input has. Rows are compared as text, because not every type has
	// an equality operator.
	in := t.input(rows, everyColumn)
	return fmt.Sprintf(`DELETE FROM %[1]s WHERE ctid = ANY (ARRAY(SELECT id FROM (
		SELECT t.ctid AS id, wanted.n, row_number() OVER (PARTITION BY wanted.content) AS nth
		FROM %[1]s t JOIN (SELECT ROW(%[2]s)::text AS content, count(*) AS n FROM %[3]s GROUP BY 1) wanted ON ROW(%[4]s)::text = wanted.content
		) found WHERE nth <= n))`, t.only(), in.list(everyColumn, "%[2]s", ", "), in.from, in.list(everyColumn, "t.%[1]s", ", ")), in.args
}
