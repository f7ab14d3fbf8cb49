package migrate

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"

	"github.com/cespare/xxhash/v2"

	"github.com/ssmr/ssmr/internal/sql/sqlquote"
)

// comparableTables returns the tables of from, each with its counterpart in to. It fails if one is missing there or
// has other columns, or if the databases have different partitions or children.
func (m *Migration) comparableTables(ctx context.Context, from, to *database) ([][2]*table, error) {
	originals, err := m.loadTables(ctx, from)
	if err != nil {
		return nil, err
	}
	copies, err := m.loadTables(ctx, to)
	if err != nil {
		return nil, err
	}
	hint := "Give both databases the same tables."
	if to == m.source {
		hint = "Make the same schema change in PostgreSQL as in ssmr, and repeat the command. " + howToWrite
	}
	var pairs [][2]*table
	for _, t := range originals {
		i := slices.IndexFunc(copies, func(c *table) bool { return c.Name == t.Name })
		if i < 0 || !slices.Equal(copies[i].columnNames(), t.columnNames()) {
			return nil, failf("table %s is missing in %s, or has other columns there\nHINT: %s", t.Name, to.label, hint)
		}
		pairs = append(pairs, [2]*table{t, copies[i]})
	}
	if t := firstMisplaced(originals, copies); t != nil {
		return nil, failf("table %s was attached, detached or dropped in only one of the databases\nHINT: %s", t.Name, hint)
	}
	return pairs, nil
}

// firstMisplaced returns a table of copies whose ancestors differ from those of its original, or nil if there is none. A
// missing original has no ancestors. The ancestors of such a table have different rows although all checksums are equal.
func firstMisplaced(originals, copies []*table) *table {
	ancestors := make(map[string][]string)
	for _, t := range originals {
		ancestors[t.Name] = t.ancestors
	}
	for _, t := range copies {
		if !slices.Equal(t.ancestors, ancestors[t.Name]) {
			return t
		}
	}
	return nil
}

func (t *table) columnNames() (names []string) {
	for _, c := range t.columns {
		names = append(names, c.Name)
	}
	slices.Sort(names)
	return names
}

// checksum summarizes the rows of a table, whatever their order. Each call of Write must pass one row, as pgconn does.
type checksum struct {
	rows int64
	sum  uint64
}

func (c *checksum) Write(row []byte) (int, error) {
	c.rows++
	c.sum += xxhash.Sum64(row)
	return len(row), nil
}

// checksum hashes the output of COPY, which is several times quicker than hashing the rows in SQL.
func (d *database) checksum(ctx context.Context, t *table, columns []column) (c checksum, err error) {
	if err := d.readRows(ctx, t, columns, &c); err != nil {
		return c, fmt.Errorf("could not compute the checksum of table %s in %s: %w", t.Name, d.label, err)
	}
	return c, nil
}

// compareRows fails with the names of the tables whose checksums differ. It returns the total number of rows.
func (m *Migration) compareRows(ctx context.Context, from, to *database, pairs [][2]*table) (rows int64, err error) {
	var differences []string
	for i, pair := range pairs {
		m.observer.Progress("comparing checksums", int64(i), int64(len(pairs)), "tables")
		var sums [2]checksum
		var errs [2]error
		var both sync.WaitGroup
		for side, d := range []*database{from, to} {
			both.Go(func() { sums[side], errs[side] = d.checksum(ctx, pair[side], pair[0].columns) })
		}
		both.Wait()
		if err := errors.Join(errs[:]...); err != nil {
			return 0, err
		}
		if rows += sums[0].rows; sums[0] != sums[1] {
			differences = append(differences, fmt.Sprintf("the checksums of table %s differ: it has %s in %s and %d in %s",
				pair[0].Name, count(sums[0].rows, "row"), from.label, sums[1].rows, to.label))
		}
	}
	if len(differences) > 0 {
		hint := "A client may have written to the target. Correct the rows there, and repeat the command."
		if to == m.source {
			hint = "A client may have written to the source, or a schema change in ssmr may have changed rows. " +
				"Correct the rows in the source, and repeat the command. " + howToWrite + ` Also run "` + allowRepairs + `".`
		}
		return 0, failf("%s\nHINT: %s", strings.Join(differences, "\n"), hint)
	}
	return rows, nil
}

// copySequences gives each sequence that both databases have its position in from.
func copySequences(ctx context.Context, from, to *database) (copied int, err error) {
	const query = `SELECT format('%I.%I', nspname, relname) FROM pg_class c JOIN pg_namespace n ON n.oid = relnamespace WHERE relkind = 'S' AND ` + isUserRelation
	names, err := queryList[string](ctx, from, query)
	if err != nil {
		return 0, err
	}
	existing, err := queryList[string](ctx, to, query)
	if err != nil {
		return 0, err
	}
	names = slices.DeleteFunc(names, func(name string) bool { return !slices.Contains(existing, name) })
	for chunk := range slices.Chunk(names, 100) {
		var reads []string
		for _, name := range chunk {
			reads = append(reads, fmt.Sprintf("SELECT format('setval(%%L, %%s, %%L)', %s, last_value, is_called) FROM %s", sqlquote.Literal(name), name))
		}
		calls, err := queryList[string](ctx, from, strings.Join(reads, " UNION ALL "))
		if err == nil {
			err = to.write(ctx, "SELECT "+strings.Join(calls, ", "))
		}
		if err != nil {
			return 0, fmt.Errorf("could not copy the sequences: %w", err)
		}
	}
	return len(names), nil
}

// refreshViews refreshes the materialized views of d. Their rows are in no stream of changes.
func (m *Migration) refreshViews(ctx context.Context, d *database, objects []object) error {
	for _, o := range inPhase(objects, following) {
		m.observer.Progress("refreshing materialized views", 0, 0, "")
		refresh := refreshStatement.FindString(o.SQL)
		if refresh == "" {
			return failf("the statement for %s in ssmr_migration.objects has been changed\nDETAIL: It is %q.", o.Name, o.SQL)
		}
		if err := d.write(ctx, refresh); err != nil {
			return fmt.Errorf("could not refresh %s: %w", o.Name, err)
		}
	}
	return nil
}
