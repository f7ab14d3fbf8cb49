//go:build cluster

package consistency

import (
	"context"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"

	"github.com/jackc/pgx/v5/pgconn"
	"github.com/jackc/pgx/v5/pgproto3"

	"github.com/ssmr/ssmr/tests/lib/harness"
)

// probe is a statement that reveals part of the database state. want computes its expected result in a given state,
// which is either rows in any order or an SQLSTATE.
type probe struct {
	sql  string // template for modelKey.fill
	want wanted
}

type wanted func(model, modelKey) []string

// filter reports whether a probe for the given key selects the given row of its table.
type filter func(modelRow, modelKey) bool

func anyRow(modelRow, modelKey) bool           { return true }
func sameKey(r modelRow, k modelKey) bool      { return r.modelKey == k }
func sameGroup(r modelRow, k modelKey) bool    { return r.g == k.g }
func sameI(r modelRow, k modelKey) bool        { return r.i == k.i }
func hasChild(r modelRow, _ modelKey) bool     { return r.a == 2 }
func keyWithChild(r modelRow, k modelKey) bool { return r.modelKey == k && r.a == 2 }

func columnA(r modelRow) string    { return fmt.Sprint(r.a) }
func columnB(r modelRow) string    { return fmt.Sprint(r.b) }
func columnsGI(r modelRow) string  { return fmt.Sprint(r.g, r.i) }
func columnsGIA(r modelRow) string { return fmt.Sprint(r.g, r.i, r.a) }
func columnsGIB(r modelRow) string { return fmt.Sprint(r.g, r.i, r.b) }

func rowsOf(where filter, columns func(modelRow) string) wanted {
	return func(m model, k modelKey) (rows []string) {
		for _, r := range m.rows {
			if r.table == k.table && where(r, k) {
				rows = append(rows, columns(r))
			}
		}
		return rows
	}
}

func countOf(where filter) wanted {
	return func(m model, k modelKey) []string { return []string{fmt.Sprint(len(rowsOf(where, columnA)(m, k)))} }
}

// ifAny expects the result then if any row matches the filter, and the result otherwise if none does. An empty
// string means no rows.
func ifAny(where filter, then, otherwise string) wanted {
	return func(m model, k modelKey) []string {
		if rowsOf(where, columnA)(m, k) != nil {
			return strings.Fields(then)
		}
		return strings.Fields(otherwise)
	}
}

// keyProbes are reads by key. They are used most often, because a transaction does not always revalidate other
// partitions after such a read.
var keyProbes = []probe{
	{"SELECT a FROM {t} WHERE {key}", rowsOf(sameKey, columnA)},
	{"SELECT b FROM {t} WHERE {key}", rowsOf(sameKey, columnB)},
	{"SELECT g, i FROM {t} WHERE {key}", rowsOf(sameKey, columnsGI)},
	{"SELECT g, i FROM {t} WHERE u = 100 + {id}", rowsOf(keyWithChild, columnsGI)},
	{"SELECT g, i FROM {t}_child WHERE id = {id}", rowsOf(keyWithChild, columnsGI)},
}

var queryProbes = []probe{
	{"SELECT n FROM step WHERE id = 1", func(m model, _ modelKey) []string { return []string{fmt.Sprint(m.step)} }},
	{"SELECT n FROM emptied WHERE id = 1", func(m model, _ modelKey) []string { return []string{fmt.Sprint(m.emptied)} }},
	{"SELECT n FROM refreshed", func(m model, _ modelKey) []string { return []string{fmt.Sprint(m.refreshed)} }},
	{"SELECT g, i, a FROM {t} WHERE g IN (0, 1, 2) AND i = {i}", rowsOf(sameI, columnsGIA)},
	{"SELECT g, i, a FROM {t} WHERE g = {g}", rowsOf(sameGroup, columnsGIA)},
	{"SELECT g, i, b FROM {t} WHERE i = {i}", rowsOf(sameI, columnsGIB)},
	{"SELECT g, i FROM {t} WHERE a = 2", rowsOf(hasChild, columnsGI)},
	{"SELECT g, i, b FROM {t} WHERE a = 2", rowsOf(hasChild, columnsGIB)},
	{"SELECT g, i FROM {t} WHERE u >= 100", rowsOf(hasChild, columnsGI)},
	{"SELECT count(*) FROM {t}", countOf(anyRow)},
	{"SELECT count(*) FROM {t} WHERE a = 2", countOf(hasChild)},
	{"SELECT coalesce(max(a), 1) FROM {t}", ifAny(hasChild, "2", "1")},
	{"SELECT count(*) FROM (SELECT FROM {t} WHERE g = {g} ORDER BY i DESC LIMIT 1) last", ifAny(sameGroup, "1", "0")},
	{"SELECT g, i, b FROM {t} JOIN {t}_child USING (g, i)", rowsOf(hasChild, columnsGIB)},
	{"SELECT a FROM {t}_child JOIN {t} USING (g, i) WHERE id = {id}", rowsOf(keyWithChild, columnA)},
	{"SELECT g, i, (SELECT a FROM {t} o WHERE o.g = r.g AND o.i = r.i) FROM {t} r WHERE g = {g}", rowsOf(sameGroup, columnsGIA)},
	{"SELECT g, i FROM {t} WHERE a = 2 EXCEPT SELECT g, i FROM {t}_child", ifAny(anyRow, "", "")},
	{"SELECT FROM {t} WHERE {key} AND 1 / (2 - a) = 7", ifAny(keyWithChild, "22012", "")},
	{"SELECT 1 / (2 - a) FROM {t} ORDER BY 1 OFFSET 8", ifAny(hasChild, "22012", "")},
	{"SELECT sum(1 / (2 - a)) FROM {t} HAVING count(*) > 9", ifAny(hasChild, "22012", "")},
	{"SELECT FROM {t} WHERE (repeat('x', a - 1) || '1')::int = 7", ifAny(hasChild, "22P02", "")},
}

// lockingProbes take locks that block the writer, so only a few transactions use them.
var lockingProbes = []probe{
	{"SELECT b FROM {t} WHERE {key} FOR UPDATE", rowsOf(sameKey, columnB)},
	{"SELECT g, i, a FROM {t} WHERE g = {g} FOR SHARE", rowsOf(sameGroup, columnsGIA)},
	{"SELECT a FROM {t}_child JOIN {t} USING (g, i) WHERE id = {id} FOR UPDATE", rowsOf(keyWithChild, columnA)},
	{"UPDATE {t} SET b = 0 WHERE {key} RETURNING a", rowsOf(sameKey, columnA)},
	{"UPDATE {t} SET b = 0 WHERE a = 2 RETURNING g, i", rowsOf(hasChild, columnsGI)},
	{"UPDATE {t} SET b = 1 / (2 - a) WHERE {key}", ifAny(keyWithChild, "22012", "")},
	{"UPDATE {t} SET b = 1 / (2 - a)", ifAny(hasChild, "22012", "")},
	{"INSERT INTO {t} VALUES ({g}, {i})", ifAny(sameKey, "23505", "")},
	{"INSERT INTO {t} VALUES ({g}, 9, 0, 0, 100 + {id})", ifAny(keyWithChild, "23505", "")},
	{"INSERT INTO {t} VALUES ({g}, {i}) ON CONFLICT DO NOTHING RETURNING 1", ifAny(sameKey, "", "1")},
	{"INSERT INTO {t} VALUES ({g}, 9, 0, 0, 100 + {id}) ON CONFLICT (u) DO UPDATE SET b = 0 RETURNING a", ifAny(keyWithChild, "2", "0")},
	{"INSERT INTO {t}_child VALUES (99, {g}, {i})", ifAny(sameKey, "", "23503")},
	{"MERGE INTO {t} USING (SELECT) one ON {key} WHEN MATCHED THEN UPDATE SET b = 1 / (2 - a)", ifAny(keyWithChild, "22012", "")},
	{"DELETE FROM {t} WHERE {key}; SELECT g, i FROM {t}_child WHERE id = {id}", func(m model, k modelKey) []string {
		if modelTables[k.table].onDelete == "CASCADE" {
			return nil
		}
		return ifAny(keyWithChild, "23503", "")(m, k)
	}},
}

// streamProbes are fetched row by row, interleaved with other probes. Each row fills a whole result chunk, so that
// fetching causes further requests to the partitions.
var streamProbes = []probe{
	{"SELECT g, i, rpad(a::text, 140000) FROM {t}", rowsOf(anyRow, columnsGIA)},
	{"SELECT g, i, rpad(b::text, 140000) FROM {t} ORDER BY g, i", rowsOf(anyRow, columnsGIB)},
	{"SELECT g, i, rpad(b::text, 140000) FROM {t} WHERE g = {g}", rowsOf(sameGroup, columnsGIB)},
	{"SELECT g, i, (SELECT b FROM {t} o WHERE o.g = c.g AND o.i = c.i) FROM {t}_child c", rowsOf(hasChild, columnsGIB)},
}

// observation is the result of one probe.
type observation struct {
	probe
	key     modelKey
	rows    []string
	partial bool // true if more rows may follow
}

func (o *observation) fits(m model) bool {
	want := o.want(m, o.key)
	for _, row := range o.rows {
		i := slices.Index(want, row)
		if i < 0 {
			return false
		}
		want = slices.Delete(want, i, i+1)
	}
	return o.partial || len(want) == 0
}

// prober is a transaction that runs probes and rolls back their writes.
type prober struct {
	*witness
	conn  *pgconn.PgConn
	rnd   *rand.Rand
	locks bool // true if lockingProbes are used

	seen   []*observation
	stream *observation             // rows from the open cursor or portal; nil if none is open
	fetch  func() ([]string, error) // fetches the next row of stream
}

func (r *prober) fits(m model) bool {
	return !slices.ContainsFunc(r.seen, func(o *observation) bool { return !o.fits(m) })
}

// report returns one line per observation, showing which states are consistent with it.
func (r *prober) report(states []model) string {
	var text strings.Builder
	for _, o := range r.seen {
		for _, m := range states {
			text.WriteString(map[bool]string{true: "#", false: "."}[o.fits(m)])
		}
		fmt.Fprintf(&text, " %s: %q\n", o.key.fill(o.sql), o.rows)
	}
	return text.String()
}

// pick chooses a random probe and a random key, and returns an empty observation and the SQL to run.
func (r *prober) pick(probes []probe) (o *observation, sql string) {
	o = &observation{probe: probes[r.rnd.IntN(len(probes))], key: r.key(r.rnd)}
	return o, o.key.fill(o.sql)
}

// probe makes one more random observation. An error ends the transaction.
func (r *prober) probe() error {
	switch choice := r.rnd.IntN(12); {
	case r.locks && choice < 6:
		return r.ask(lockingProbes)
	case r.stream != nil && r.stream.partial && choice < 6:
		rows, err := r.fetch()
		r.stream.rows, r.stream.partial = append(r.stream.rows, rows...), len(rows) > 0
		return err
	case r.stream == nil && choice == 0:
		return r.open()
	case choice == 1:
		return r.copyOut()
	case choice%2 == 0:
		return r.ask(queryProbes)
	}
	return r.ask(keyProbes)
}

// ask runs one of the probes in a savepoint. Data exceptions and constraint violations count as results, because
// they reveal the state too.
func (r *prober) ask(probes []probe) (err error) {
	o, sql := r.pick(probes)
	o.rows, err = r.query(r.conn, "SAVEPOINT s; "+sql)
	if state := harness.SQLState(err); strings.HasPrefix(state, "22") || strings.HasPrefix(state, "23") {
		o.rows = []string{state}
	} else if err != nil {
		return err
	}
	r.seen = append(r.seen, o)
	_, err = r.query(r.conn, "ROLLBACK TO s")
	return err
}

func (r *prober) copyOut() error {
	o, sql := r.pick(keyProbes)
	var text strings.Builder
	_, err := r.conn.CopyTo(r.ctx, &text, "COPY ("+sql+") TO STDOUT (DELIMITER ' ')")
	o.rows = strings.FieldsFunc(text.String(), func(c rune) bool { return c == '\n' })
	r.seen = append(r.seen, o)
	return err
}

// open opens a cursor or a portal for one of streamProbes.
func (r *prober) open() (err error) {
	o, sql := r.pick(streamProbes)
	o.partial, r.stream, r.seen = true, o, append(r.seen, o)
	kinds := []string{"CURSOR", "SCROLL CURSOR", "CURSOR WITH HOLD"}
	if kind := r.rnd.IntN(len(kinds) + 1); kind < len(kinds) {
		r.fetch = func() ([]string, error) { return r.query(r.conn, "FETCH c") }
		_, err = r.query(r.conn, "DECLARE c "+kinds[kind]+" FOR "+sql)
		return err
	}
	r.fetch = func() ([]string, error) { return exchange(r.ctx, r.conn, &pgproto3.Execute{Portal: "c", MaxRows: 1}) }
	_, err = exchange(r.ctx, r.conn, &pgproto3.Parse{Query: sql}, &pgproto3.Bind{DestinationPortal: "c"})
	return err
}

// exchange sends extended protocol messages followed by Sync, and returns the resulting rows.
func exchange(ctx context.Context, conn *pgconn.PgConn, messages ...pgproto3.FrontendMessage) (rows []string, failure error) {
	for _, m := range append(messages, &pgproto3.Sync{}) {
		conn.Frontend().Send(m)
	}
	if err := conn.Frontend().Flush(); err != nil {
		return nil, err
	}
	for {
		message, err := conn.ReceiveMessage(ctx)
		switch m := message.(type) {
		case nil:
			return nil, err
		case *pgproto3.DataRow:
			rows = append(rows, rowText(m.Values))
		case *pgproto3.ErrorResponse:
			failure = pgconn.ErrorResponseToPgError(m)
		case *pgproto3.ReadyForQuery:
			return rows, failure
		}
	}
}
