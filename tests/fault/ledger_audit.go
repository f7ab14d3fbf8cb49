package main

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/jackc/pgx/v5"
)

const (
	receiptKind = "receipt"
	// migrationPrefix and a number form the names of the relations, columns and statistics objects that transactions create.
	migrationPrefix = "ledger_made_"
)

// audit holds all measures as of one instant within the time span of its result.
type audit struct {
	result
	source string
	values map[measure]int64
	// hasCatalog is true if the values include the migrations.
	hasCatalog bool
}

// auditQueries returns queries whose rows are the kind, the id and the value of a measure. An invariant is a measure
// that no statement has an effect on.
func (l *ledger) auditQueries(catalog bool) []string {
	viaIndex := func(column string) string {
		return fmt.Sprintf("SELECT 'difference between a scan and a lookup of %[1]s', 0, (SELECT count(*) FROM ledger_document WHERE %[1]s + 0 < 6) - "+
			"(SELECT count(*) FROM ledger_document WHERE %[1]s IN (0, 1, 2, 3, 4, 5))", column)
	}
	return slices.DeleteFunc([]string{
		"SELECT 'receipt', id, 1 FROM ledger_receipt",
		"SELECT 'account', id, balance FROM ledger_account",
		"SELECT 'counter', id, n FROM ledger_counter",
		"SELECT 'rate', id, rate FROM ledger_currency",
		"SELECT 'entries', id, sum(amount)::bigint FROM ledger_entry GROUP BY id",
		"SELECT 'escrow', id, balance FROM ledger_escrow",
		"SELECT 'claim', id, 1 FROM ledger_claim",
		"SELECT 'orphaned claim', id, 1 FROM ledger_claim WHERE voucher NOT IN (SELECT id FROM ledger_voucher)",
		"SELECT 'duplicate document', id, count(*) - 1 FROM ledger_document GROUP BY id",
		when(l.foreignKeys, "SELECT 'orphaned document', id, 1 FROM ledger_document WHERE folder NOT IN (SELECT id FROM ledger_folder)"),
		when(l.uniqueIndexes, "SELECT 'duplicate label', label, count(*) - 1 FROM ledger_document GROUP BY label"),
		when(l.exclusion, "SELECT 'overlapping booking', a.id, count(*) FROM ledger_booking a JOIN ledger_booking b "+
			"ON a.id < b.id AND a.room + 0 = b.room AND a.first < b.last AND b.first < a.last GROUP BY a.id"),
		when(l.sequences, "SELECT 'repeated sequence value', number, 1 FROM ledger_receipt GROUP BY number HAVING count(*) > 1"),
		when(l.triggers, "SELECT 'pages missed by the trigger of document', id, coalesce(d.pages, 0) - coalesce(t.pages, 0) "+
			"FROM ledger_document d FULL JOIN ledger_tally t USING (id)"),
		when(l.localIndexes, viaIndex("folder")),
		when(l.localIndexes, "SELECT 'difference between a scan and a lookup of a path', 0, (SELECT count(*) FROM ledger_document "+
			"WHERE folder + 0 = 1 AND pages IS NOT NULL) - (SELECT count(*) FROM ledger_document WHERE "+documentPath+" <@ 'f1')"),
		when(l.localIndexes, "SELECT 'difference between a scan and a lookup of an attribute', 0, (SELECT count(*) FROM ledger_document "+
			"WHERE pages + 0 = 1) - (SELECT count(*) FROM ledger_document WHERE "+documentAttributes+" @> 'pages=>1')"),
		when(l.uniqueIndexes, viaIndex("label")),
		when(l.globalIndexes, viaIndex("pages")),
		when(l.collatedIndex, fmt.Sprintf("SELECT 'difference between a scan and a page of the collated index', 0, "+
			"(ARRAY(SELECT id FROM ledger_document WHERE %[1]s > 'c' ORDER BY %[1]s, id LIMIT 5) <> "+
			"ARRAY(SELECT id FROM ledger_document WHERE %[1]s || '' > 'c' ORDER BY %[1]s || '', id LIMIT 5))::int", documentTitle)),
		when(catalog, fmt.Sprintf("SELECT 'migration', substr(name, %d)::bigint, 1 FROM (SELECT relname::text FROM pg_class UNION ALL "+
			"SELECT stxname::text FROM pg_statistic_ext UNION ALL "+
			"SELECT attname::text FROM pg_attribute WHERE attrelid IN ('ledger_account'::regclass, 'ledger_counter'::regclass)) made (name) "+
			"WHERE name ~ '^%s[0-9]+$'", len(migrationPrefix)+1, migrationPrefix)),
	}, func(sql string) bool { return sql == "" })
}

// readMeasures reads all measures in a read-only transaction, or in one statement. Only the transaction includes the
// migrations, because its catalog agrees with its rows.
func (l *ledger) readMeasures(ctx context.Context, o *operation, inTransaction bool) (audit, error) {
	a := audit{values: make(map[measure]int64), hasCatalog: inTransaction}
	read := func(queries ...string) error {
		for _, sql := range queries {
			var e effect
			rows, _ := o.conn.Query(ctx, sql)
			if _, err := pgx.ForEachRow(rows, []any{&e.kind, &e.id, &e.amount}, func() error {
				if _, twice := a.values[e.measure]; twice {
					return wrongResultError(fmt.Sprintf("%s %d was found twice", e.kind, e.id))
				}
				a.values[e.measure] = e.amount
				return nil
			}); err != nil {
				return err
			}
		}
		return nil
	}
	queries := l.auditQueries(inTransaction)
	if inTransaction {
		return a, o.transaction(ctx, beginSnapshot, func() error { return read(queries...) })
	}
	return a, read(strings.Join(queries, " UNION ALL "))
}

func (l *ledger) audit(c *client, inTransaction bool) error {
	var a audit
	r := c.run("audit", func(ctx context.Context, o *operation) (err error) {
		a, err = l.readMeasures(ctx, o, inTransaction)
		return err
	})
	if r.err == nil {
		a.result, a.source = r, "an audit through "+c.node.Name+when(inTransaction, " in a transaction")
		l.addAudit(a)
	}
	return r.err
}

func (l *ledger) addAudit(a audit) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.audits = append(l.audits, a)
}

func (l *ledger) finish(c *client) error { return l.audit(c, true) }

// check compares each audit with the transactions. It reports each wrong measure once.
func (l *ledger) check(v *verdict) {
	slices.SortFunc(l.audits, func(a, b audit) int { return cmp.Compare(a.returned, b.returned) })
	firstFound := make(map[int64]*audit) // by receipt
	reported := make(map[measure]bool)
	for i := range l.audits {
		a := &l.audits[i]
		report := func(m measure, what string, detail func() string) {
			if !reported[m] {
				reported[m] = true
				v.add(violation{where: "ledger", what: what, text: explain(a.source+": "+a.span(), detail())})
			}
		}
		excess := maps.Clone(a.values)
		for _, t := range l.transactions {
			receipt := measure{receiptKind, t.receipt}
			found, earlier := a.values[receipt] != 0, firstFound[t.receipt]
			switch {
			case found && t.outcome == rejected:
				report(receipt, "a rejected transaction has committed", t.describe)
			case found && a.before(&t.result):
				report(receipt, "a transaction was visible before it began", t.describe)
			case !found && t.before(&a.result):
				report(receipt, "an acknowledged transaction is missing", t.describe)
			case !found && earlier != nil && earlier.before(&a.result):
				report(receipt, "a transaction that an earlier audit found is missing", t.describe)
			}
			if found {
				firstFound[t.receipt] = cmp.Or(earlier, a)
				for e := range t.effects {
					excess[e.measure] -= e.amount
				}
			}
		}
		for m, amount := range excess {
			if amount != 0 && (a.hasCatalog || m.kind != "migration") {
				report(m, fmt.Sprintf("%s %d is %d, but the transactions with receipts make it %d", m.kind, m.id, a.values[m], a.values[m]-amount),
					func() string { return l.suspects(m, amount) })
			}
		}
	}
}

// effects iterates over the effects of all statements.
func (t *ledgerTransaction) effects(yield func(effect) bool) {
	for _, s := range t.statements {
		for _, e := range s.effects {
			if !yield(e) {
				return
			}
		}
	}
}

// suspects describes the transactions whose effect on a measure is as large as its error.
func (l *ledger) suspects(m measure, excess int64) string {
	var found []string
	for _, t := range l.transactions {
		for e := range t.effects {
			if e.measure == m && (e.amount == excess || e.amount == -excess) {
				found = append(found, "suspect: "+t.describe())
			}
		}
	}
	return explain(found...)
}
