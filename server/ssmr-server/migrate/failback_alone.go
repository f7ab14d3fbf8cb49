package migrate

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/jackc/pgx/v5"

	"github.com/ssmr/ssmr/internal/sql/sqlquote"
)

// DefaultSequenceMargin is the usual argument of FailBackAlone.
const DefaultSequenceMargin = 100_000

// FailBackAlone reopens the source without the target, which may be down. The source lacks the changes that it has not received.
// Each sequence skips margin values after the highest one in use, so that it does not repeat the values of those changes. The target
// does not learn of this until Salvage runs.
//
// The subscription's comment holds the statements that reopen the source. It is therefore dropped last, so that an interrupted call
// can be repeated.
func (m *Migration) FailBackAlone(ctx context.Context, margin uint64) error {
	d := m.source
	if err := d.connect(ctx); err != nil {
		return err
	}
	if _, _, err := identify(ctx, d); err != nil {
		return err
	}
	// Only the owner can set the comment. An ordinary role must not choose the statements of a more privileged one.
	reopening, err := queryValue[string](ctx, d, "SELECT coalesce(obj_description(s.oid, 'pg_subscription'), '') FROM "+ownSubscription+
		" AND subowner IN (SELECT oid FROM pg_roles WHERE rolsuper OR rolname = current_user)")
	switch {
	case errors.Is(err, pgx.ErrNoRows):
		return failf("the source has no subscription of this role to the target\n" +
			"HINT: Connect as the role that ran the cutover. If that ran without --fail-back, the source lacks all later changes.")
	case err != nil:
		return err
	case reopening == "":
		return failf("the cutover has not recorded how to reopen the source\nHINT: Use the statements that it has printed.")
	}
	if err := checkReopening(reopening, "the comment on subscription "+ownName); err != nil {
		return err
	}
	if err := m.observer.Confirm(ctx, "Reopen PostgreSQL without the changes that ssmr has not sent yet? No client may write to ssmr from now on."); err != nil {
		return err
	}
	if err := d.write(ctx, "ALTER SUBSCRIPTION "+ownName+" DISABLE"); err != nil {
		return err
	}
	m.observer.Progress("stopping the subscription", 0, 0, "")
	if err := await(ctx, func() (bool, error) {
		return queryValue[bool](ctx, d, "SELECT NOT EXISTS (SELECT FROM pg_stat_subscription WHERE pid IS NOT NULL AND subid IN (SELECT s.oid FROM "+ownSubscription+"))")
	}); err != nil {
		return err
	}
	if closed, err := d.isClosed(ctx); err != nil {
		return err
	} else if closed {
		if err := m.advanceSequences(ctx, margin); err != nil {
			return err
		}
	}
	if err := d.reopen(ctx, reopening); err != nil {
		return err
	}
	m.observer.Log("PostgreSQL is open: connect your applications to it")
	if err := d.dropSubscription(ctx); err != nil {
		return err
	}
	views, err := queryList[string](ctx, d, "SELECT oid::regclass::text FROM pg_class WHERE relkind = 'm' AND relispopulated ORDER BY oid")
	if len(views) > 0 {
		m.observer.Log("warning: these materialized views have not been refreshed since the cutover: " + strings.Join(views, ", "))
	}
	m.observer.Log(`keep all clients away from ssmr; when it is running again, use "ssmr-server migrate salvage"`)
	return err
}

// sequence is a sequence of the source.
type sequence struct {
	OID                 uint32
	Name                string // qualified and quoted
	Increment, Min, Max int64

	last int64 // the furthest value that is known to be in use
}

const sequencesQuery = `SELECT c.oid, format('%I.%I', nspname, relname), seqincrement, seqmin, seqmax
FROM pg_sequence JOIN pg_class c ON c.oid = seqrelid JOIN pg_namespace n ON n.oid = relnamespace
WHERE pg_has_role(relowner, 'USAGE') AND ` + isUserRelation + ` ORDER BY 2`

// sequenceColumnsQuery returns the columns that own a sequence or take their default from it, also in partitions and children.
const sequenceColumnsQuery = `WITH RECURSIVE declared (sequence, relation, number) AS (
	SELECT objid, refobjid, refobjsubid FROM pg_depend WHERE classid = 'pg_class'::regclass AND refclassid = classid AND deptype IN ('a', 'i')
	UNION SELECT refobjid, adrelid, adnum FROM pg_depend JOIN pg_attrdef a ON classid = a.tableoid AND objid = a.oid
	WHERE refclassid = 'pg_class'::regclass AND pg_get_expr(adbin, adrelid) LIKE 'nextval(%::regclass)'
), uses (sequence, relation, name) AS (
	SELECT sequence, relation, attname FROM declared JOIN pg_sequence ON seqrelid = sequence JOIN pg_attribute ON attrelid = relation AND attnum = number
	UNION SELECT sequence, inhrelid, name FROM uses JOIN pg_inherits ON inhparent = relation
) SELECT sequence, relation, quote_ident(name) FROM uses
WHERE relation IN (SELECT srrelid FROM pg_subscription_rel WHERE srsubid IN (SELECT s.oid FROM ` + ownSubscription + `))`

// advanceSequences moves the source's sequences past the values in their columns, and past a margin.
func (m *Migration) advanceSequences(ctx context.Context, margin uint64) error {
	d := m.source
	sequences, err := queryStructs[sequence](ctx, d, sequencesQuery)
	if err != nil {
		return err
	}
	uses, err := queryStructs[struct {
		Sequence, Table uint32
		Column          string
	}](ctx, d, sequenceColumnsQuery)
	if err != nil {
		return err
	}
	tables, err := m.loadTables(ctx, d)
	if err != nil {
		return err
	}
	for i := range sequences {
		s, hasColumn := &sequences[i], false
		m.observer.Progress("advancing", int64(i), int64(len(sequences)), "sequences")
		if s.last, err = queryValue[int64](ctx, d, "SELECT last_value FROM "+s.Name); err != nil {
			return err
		}
		for _, use := range uses {
			if use.Sequence != s.OID {
				continue
			}
			if at := slices.IndexFunc(tables, func(t *table) bool { return t.OID == use.Table }); at >= 0 {
				hasColumn = true
				if err := d.readFurthest(ctx, tables[at], use.Column, s); err != nil {
					return fmt.Errorf("could not read table %s: %w", tables[at].Name, err)
				}
			}
		}
		if !hasColumn {
			m.observer.Log(fmt.Sprintf("warning: no column uses sequence %s, so the margin counts from its position at the cutover", s.Name))
		}
		if err := d.write(ctx, fmt.Sprintf("SELECT setval(%s, %d)", sqlquote.Literal(s.Name), s.after(margin))); err != nil {
			return err
		}
	}
	m.observer.Log(fmt.Sprintf("advanced %s by up to %d values", count(len(sequences), "sequence"), margin))
	return nil
}

// plainColumnQuery reports whether the planner can read the column $3 of the table $1, whose name is $2, without running the code of
// a role. It evaluates the expressions of indexes and statistics. Built-in functions, operators and types have no dependencies.
const plainColumnQuery = `SELECT to_regclass($2) = $1::oid
	AND EXISTS (SELECT FROM pg_attribute WHERE attrelid = $1 AND quote_ident(attname) = $3 AND attgenerated = ''
		AND atttypid IN ('int2'::regtype, 'int4'::regtype, 'int8'::regtype))
	AND NOT EXISTS (SELECT FROM pg_depend WHERE refclassid IN ('pg_proc'::regclass, 'pg_operator'::regclass, 'pg_type'::regclass)
		AND (classid = 'pg_class'::regclass AND objid IN (SELECT indexrelid FROM pg_index WHERE indrelid = $1)
			OR classid = 'pg_statistic_ext'::regclass AND objid IN (SELECT oid FROM pg_statistic_ext WHERE stxrelid = $1)))`

// readFurthest advances s.last to the furthest value of a column. It uses a query if that is safe, because an index may then have
// the answer. Otherwise it reads the whole column.
func (d *database) readFurthest(ctx context.Context, t *table, quoted string, s *sequence) error {
	// The lock keeps the owner from adding an index or statistics after the check.
	if err := d.run(ctx, "BEGIN; SET LOCAL constraint_exclusion = off; LOCK TABLE "+t.only()+" IN SHARE UPDATE EXCLUSIVE MODE"); err != nil {
		return err
	}
	plain, err := queryValue[bool](ctx, d, plainColumnQuery, t.OID, t.Name, quoted)
	if err != nil {
		return err
	}
	if plain {
		aggregate := "max"
		if s.Increment < 0 {
			aggregate = "min"
		}
		_, err = d.PgConn().CopyTo(ctx, s, fmt.Sprintf("COPY (SELECT %[1]s(%[2]s) FROM %[3]s WHERE %[2]s BETWEEN %[4]d AND %[5]d) TO STDOUT",
			aggregate, quoted, t.only(), s.Min, s.Max))
	} else {
		err = d.readRows(ctx, t, []column{{Quoted: quoted}}, s)
	}
	if err != nil {
		return err
	}
	return d.run(ctx, "COMMIT")
}

// Write notes a value that is in use. Each call must pass one row of COPY with one column, as pgconn does.
func (s *sequence) Write(row []byte) (int, error) {
	v, err := strconv.ParseInt(string(bytes.TrimSpace(row)), 10, 64)
	if err == nil && v >= s.Min && v <= s.Max && (v > s.last) == (s.Increment > 0) {
		s.last = v
	}
	return len(row), nil
}

// after returns the value that follows s.last by margin steps. It leaves at least half of the remaining values unused.
func (s *sequence) after(margin uint64) int64 {
	remaining, step := uint64(s.Max)-uint64(s.last), uint64(s.Increment)
	if s.Increment < 0 {
		remaining, step = uint64(s.last)-uint64(s.Min), -step
	}
	return s.last + int64(min(margin, remaining/step/2))*s.Increment
}

// hasLeft reports whether FailBackAlone has reopened the source. The source must be connected.
func (m *Migration) hasLeft(ctx context.Context) (bool, error) {
	subscribed, err := m.source.isSubscribed(ctx)
	if subscribed || err != nil {
		return false, err
	}
	closed, err := m.source.isClosed(ctx)
	return !closed, err
}

// checkNotLeft fails if FailBackAlone has run, but Salvage has not.
func (m *Migration) checkNotLeft(ctx context.Context) error {
	if m.state.phase != moved || !m.state.failBack || m.source.Conn == nil {
		return nil
	}
	left, err := m.hasLeft(ctx)
	if left && err == nil {
		return failf("PostgreSQL was reopened without ssmr, which may have unsent changes\nHINT: Use \"ssmr-server migrate salvage\" first.")
	}
	return err
}
