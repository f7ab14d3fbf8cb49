package main

import (
	"context"
	"fmt"
	"math"
	"math/rand/v2"
	"slices"
	"sort"
	"sync"

	"github.com/jackc/pgx/v5"
)

// setRows is the number of rows after which clients switch to the next key range. It keeps scans short.
const setRows = 400

// setRange is the width of a range of keys.
const setRange = 1 << 20

// setTraffic inserts rows and scans them. A scan must find every row that, before the scan began, was acknowledged
// or was found by another scan. It must find no row of a rejected insert, and either all or none of the rows of any
// other insert. Half of the inserts are multi-statement READ COMMITTED transactions, so the scans also detect
// non-atomic commits and dirty reads.
type setTraffic struct {
	mu      sync.Mutex // guards the fields below
	next    int64
	inserts []setInsert
	scans   []setScan
}

// setInsert is a statement or a transaction that inserts rows. For a transaction, the recorded call time is when it
// sent COMMIT, so that a scan that finds the rows any earlier is reported as a dirty read.
type setInsert struct {
	result
	ids []int64
}

type setScan struct {
	result
	from, to int64 // the key range
	ids      []int64
	// intermediate lists the rows in which the scan saw an intermediate value, that is, a value that the inserting
	// transaction overwrites before it commits.
	intermediate []int64
}

func newSet() *setTraffic { return &setTraffic{} }

func (s *setTraffic) setup(ctx context.Context, conn *pgx.Conn, w *workloadEnv) error {
	return w.create(ctx, conn, "item", "id bigint PRIMARY KEY, note text")
}

func (s *setTraffic) tables() []table {
	return []table{{name: "item", key: func(rnd *rand.Rand) int64 {
		s.mu.Lock()
		defer s.mu.Unlock()
		return s.key(max(0, s.next-1-rnd.Int64N(50)))
	}}}
}

// key returns the n-th row ID.
func (s *setTraffic) key(n int64) int64 { return n/setRows*setRange + n%setRows*37%setRange }

func (s *setTraffic) step(c *client) {
	if c.rnd.IntN(3) == 0 {
		s.mu.Lock()
		part := s.next / setRows
		s.mu.Unlock()
		_ = s.scan(c, part*setRange, (part+1)*setRange)
		return
	}
	insert := s.insertInStatement
	if c.rnd.IntN(2) == 0 {
		insert = s.insertInTransaction
	}
	inserts := insert(c, s.newIDs(1+c.rnd.IntN(4)))
	s.mu.Lock()
	defer s.mu.Unlock()
	s.inserts = append(s.inserts, inserts...)
}

// newIDs returns n ids that were never used.
func (s *setTraffic) newIDs(n int) (ids []int64) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for range n {
		ids = append(ids, s.key(s.next))
		s.next++
	}
	return ids
}

func (s *setTraffic) insertInStatement(c *client, ids []int64) []setInsert {
	res := c.run(fmt.Sprintf("insert %v", ids), func(ctx context.Context, o *operation) error {
		return changeRows(ctx, o, len(ids), insertValues("item", ids))
	})
	return []setInsert{{res, ids}}
}

// errRolledBack is the outcome of writes that the client has rolled back on purpose.
const errRolledBack = abandonedError("rolled back")

// insertInTransaction inserts the rows one by one with an intermediate value, and then overwrites that value. It
// also inserts an extra row and undoes that insert by rolling back to a savepoint. One transaction in five is rolled
// back as a whole.
func (s *setTraffic) insertInTransaction(c *client, ids []int64) []setInsert {
	const insert = "INSERT INTO item (id, note) VALUES ($1, 'intermediate')"
	discarded, committing := s.newIDs(1), int64(0)
	res := c.run(fmt.Sprintf("insert %v in a transaction, and roll back %v", ids, discarded), func(ctx context.Context, o *operation) error {
		return o.transaction(ctx, beginReadCommitted, func() error {
			for _, id := range ids {
				if err := changeRows(ctx, o, 1, insert, id); err != nil {
					return err
				}
			}
			if err := o.withSavepointRollback(ctx, func() error { return changeRows(ctx, o, 1, insertValues("item", discarded)) }); err != nil {
				return err
			}
			if err := changeRows(ctx, o, len(ids), "UPDATE item SET note = NULL WHERE id = ANY ($1)", ids); err != nil {
				return err
			}
			if c.rnd.IntN(5) == 0 {
				return errRolledBack
			}
			committing = c.log.now()
			return nil
		})
	})
	aborted := res
	aborted.outcome, aborted.err = rejected, errRolledBack
	res.call = max(res.call, committing)
	return []setInsert{{res, ids}, {aborted, discarded}}
}

// changeRows executes a statement that must change the given number of rows.
func changeRows(ctx context.Context, o *operation, rows int, sql string, args ...any) error {
	tag, err := o.conn.Exec(ctx, sql, args...)
	if err == nil && tag.RowsAffected() != int64(rows) {
		return wrongResultError(fmt.Sprintf("%s: %d rows were changed, want %d", sql, tag.RowsAffected(), rows))
	}
	return err
}

// setQueries read a range of keys. The second one has two scans, which must see the same state.
var setQueries = []string{
	"SELECT id, note IS NOT NULL FROM item WHERE id >= $1 AND id < $2",
	"SELECT id, note IS NOT NULL FROM item WHERE id >= $1 AND id < $2 AND id % 2 = 0 UNION ALL " +
		"SELECT id, note IS NOT NULL FROM item WHERE id >= $1 AND id < $2 AND id % 2 = 1",
}

// scan reads a range of keys with one statement, by itself or in a READ COMMITTED transaction.
func (s *setTraffic) scan(c *client, from, to int64) error {
	scan := setScan{from: from, to: to}
	scan.result = c.run(fmt.Sprintf("scan %d to %d", from, to), func(ctx context.Context, o *operation) error {
		read := func() error {
			rows, err := o.conn.Query(ctx, setQueries[c.rnd.IntN(len(setQueries))], from, to)
			if err != nil {
				return err
			}
			var id int64
			var intermediate bool
			_, err = pgx.ForEachRow(rows, []any{&id, &intermediate}, func() error {
				if scan.ids = append(scan.ids, id); intermediate {
					scan.intermediate = append(scan.intermediate, id)
				}
				return nil
			})
			o.note("%d rows", len(scan.ids))
			return err
		}
		if c.rnd.IntN(2) == 0 {
			return read()
		}
		return o.transaction(ctx, beginReadCommitted, read)
	})
	if scan.outcome != done {
		return scan.err
	}
	slices.Sort(scan.ids)
	s.mu.Lock()
	defer s.mu.Unlock()
	s.scans = append(s.scans, scan)
	return nil
}

func (s *setTraffic) finish(c *client) error { return s.scan(c, 0, math.MaxInt64) }

func (s *setTraffic) check(v *verdict) { v.add(checkSet(s.inserts, s.scans)...) }

// checkSet checks the scans against the inserts and against each other.
func checkSet(inserts []setInsert, scans []setScan) []violation {
	var out []violation
	bad := func(what string, lines ...string) {
		out = append(out, violation{where: "set", what: what, text: explain(lines...)})
	}
	sort.Slice(inserts, func(i, j int) bool { return inserts[i].ids[0] < inserts[j].ids[0] })
	sort.Slice(scans, func(i, j int) bool { return scans[i].call < scans[j].call })
	by := make(map[int64]*setInsert)
	for i := range inserts {
		for _, id := range inserts[i].ids {
			by[id] = &inserts[i]
		}
	}
	// seen maps each row to the earliest-returning scan that found it.
	seen := make(map[int64]*setScan)
	for i := range scans {
		for _, id := range scans[i].ids {
			if first := seen[id]; first == nil || scans[i].returned < first.returned {
				seen[id] = &scans[i]
			}
		}
	}
	for i := range scans {
		scan := &scans[i]
		if len(scan.intermediate) > 0 {
			bad(fmt.Sprintf("intermediate read: rows %v have a value that was never committed", scan.intermediate), scan.describe())
		}
		for j, id := range scan.ids {
			in := by[id]
			switch {
			case j > 0 && scan.ids[j-1] == id:
				bad(fmt.Sprintf("row %d is in a scan twice", id), scan.describe())
			case in == nil:
				bad(fmt.Sprintf("row %d was never inserted", id), scan.describe())
			case in.outcome == rejected:
				bad(fmt.Sprintf("aborted read: row %d exists, but its insert was rejected or rolled back", id), in.describe()+": "+describeError(in.err), scan.describe())
			case in.call > scan.returned:
				bad(fmt.Sprintf("dirty read: row %d was seen before it was committed", id), scan.describe(), in.describe())
			}
		}
		first := sort.Search(len(inserts), func(k int) bool { return inserts[k].ids[0] >= scan.from })
		for k := max(0, first-1); k < len(inserts) && inserts[k].ids[0] < scan.to; k++ {
			out = append(out, scan.compare(&inserts[k], seen)...)
		}
		if len(out) > maxViolations {
			break
		}
	}
	return out
}

// compare reports a violation if the scan wrongly missed rows of the insert.
func (s *setScan) compare(in *setInsert, seen map[int64]*setScan) []violation {
	var missing, exists []int64
	for _, id := range in.ids {
		if id < s.from || id >= s.to {
			continue
		}
		if _, found := slices.BinarySearch(s.ids, id); found {
			exists = append(exists, id)
		} else {
			missing = append(missing, id)
		}
	}
	if len(missing) == 0 {
		return nil
	}
	bad := func(what string, lines ...string) []violation {
		return []violation{{where: "set", what: what, text: explain(lines...)}}
	}
	if in.before(&s.result) {
		return bad(fmt.Sprintf("rows %v were acknowledged and are missing", missing), in.describe(), s.describe())
	}
	if len(exists) > 0 {
		return bad(fmt.Sprintf("a scan finds %v and not %v of one transaction", exists, missing), in.describe(), s.describe())
	}
	if earlier := seen[missing[0]]; earlier != nil && earlier.before(&s.result) {
		return bad(fmt.Sprintf("row %d was seen by an earlier scan and is missing", missing[0]), in.describe(), earlier.describe(), s.describe())
	}
	return nil
}

func (s *setScan) describe() string {
	return fmt.Sprintf("%s: a scan of %d to %d found %d rows", s.span(), s.from, s.to, len(s.ids))
}

func (in *setInsert) describe() string { return fmt.Sprintf("%s: insert %v", in.span(), in.ids) }

// insertValues returns a statement that inserts one row for each ID.
func insertValues(table string, ids []int64) string {
	text := "INSERT INTO " + table + " (id) VALUES "
	for i, id := range ids {
		if i > 0 {
			text += ", "
		}
		text += fmt.Sprintf("(%d)", id)
	}
	return text
}
