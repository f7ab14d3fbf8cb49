package main

import (
	"fmt"
	"strings"

	"github.com/ssmr/ssmr/tests/lib/harness"
)

// ledgerAction is a part of a transaction. It sets exactly one of the two functions. To test a new kind of statement in
// combination with all others, add an action, and add any new measure to ledger.auditQueries.
type ledgerAction struct {
	name string
	// weight is the relative frequency.
	weight int
	// statements returns statements whose effects do not depend on their results. They can be sent in any form.
	statements func(*ledgerSession) []ledgerStatement
	// interact runs in a transaction block, and may read results.
	interact func(*ledgerSession) error
}

// ledgerActions lists all actions. The first one is always enabled.
var ledgerActions = []ledgerAction{
	{name: "transfer", weight: 20, statements: (*ledgerSession).transfer},
	{name: "range-update", weight: 6, statements: (*ledgerSession).updateRange},
	{name: "merge", weight: 6, statements: (*ledgerSession).merge},
	{name: "regroup", weight: 6, statements: (*ledgerSession).regroup},
	{name: "read", weight: 20, interact: (*ledgerSession).read},
	{name: "row-lock", weight: 20, interact: (*ledgerSession).lockAndOverwrite},
	{name: "cursor", weight: 6, interact: (*ledgerSession).updateThroughCursor},
	{name: "upsert", weight: 20, statements: (*ledgerSession).upsert},
	{name: "table-lock", weight: 1, interact: (*ledgerSession).lockTableAndOverwrite},
	{name: "rate", weight: 4, statements: (*ledgerSession).changeRate},
	{name: "insert-select", weight: 6, statements: (*ledgerSession).insertEntries},
	{name: "copy", weight: 6, interact: (*ledgerSession).copyEntries},
	{name: "large-write", weight: 4, statements: (*ledgerSession).writeMany},
	{name: "delete", weight: 10, interact: (*ledgerSession).deleteEntries},
	{name: "children", weight: 30, statements: (*ledgerSession).changeDocument},
	{name: "parents", weight: 15, statements: (*ledgerSession).changeFolder},
	{name: "set-constraints", weight: 6, statements: (*ledgerSession).setConstraints},
	{name: "create-table", weight: 4, statements: (*ledgerSession).createTable},
	{name: "alter-table", weight: 1, statements: (*ledgerSession).alterTable},
	{name: "book", weight: 20, statements: (*ledgerSession).changeBooking},
	{name: "row-security", weight: 6, statements: (*ledgerSession).depositAsClerk},
}

func (s *ledgerSession) amount() int64 { return 1 + s.rnd.Int64N(1000) }

// deposit adds to an account, which it finds by its primary key or by its code.
func (s *ledgerSession) deposit(account, amount int64) ledgerStatement {
	column := pick(s.rnd, "id", "id", "code")
	return statement("UPDATE ledger_account SET balance = balance + $1 WHERE "+column+" = $2", amount, account).adding("account", account, amount)
}

func (s *ledgerSession) transfer() []ledgerStatement {
	a, b, amount := s.rnd.Int64N(ledgerAccounts), s.rnd.Int64N(ledgerAccounts), s.amount()
	return []ledgerStatement{s.deposit(min(a, b), -amount), s.deposit(max(a, b), amount)}
}

// depositAsClerk is a deposit under a row security policy with a correlated subquery. Its amount comes from a subquery too.
func (s *ledgerSession) depositAsClerk() []ledgerStatement {
	account, amount := s.rnd.Int64N(ledgerAccounts), s.amount()
	deposit := statement(pick(s.rnd,
		"UPDATE ledger_account SET balance = balance + (SELECT $1 + id FROM ledger_currency WHERE id = 0 AND current_user <> '') WHERE id = $2",
		"MERGE INTO ledger_account USING (SELECT $2::bigint AS k) s ON code = k WHEN MATCHED THEN UPDATE SET balance = balance + $1",
	), amount, account)
	return []ledgerStatement{statement("SET LOCAL ROLE ledger_clerk"), deposit.adding("account", account, amount), statement("RESET ROLE")}
}

func (s *ledgerSession) updateRange() []ledgerStatement {
	first, amount := s.rnd.Int64N(ledgerAccounts), s.amount()
	end := min(first+1+s.rnd.Int64N(12), ledgerAccounts)
	update := statement(pick(s.rnd,
		"UPDATE ledger_account SET balance = balance + $1 WHERE id >= $2 AND id < $3",
		"UPDATE ledger_account a SET balance = balance + $1 FROM ledger_currency c WHERE c.id = a.id % 2 AND code >= $2 AND code < $3",
	), amount, first, end)
	for id := first; id < end; id++ {
		update = update.adding("account", id, amount)
	}
	return []ledgerStatement{update}
}

func (s *ledgerSession) merge() []ledgerStatement {
	account, amount := s.rnd.Int64N(ledgerAccounts), s.amount()
	return []ledgerStatement{statement("MERGE INTO ledger_account USING (SELECT $1::bigint AS k) s ON code = k "+
		"WHEN MATCHED THEN UPDATE SET balance = balance + $2", account, amount).adding("account", account, amount)}
}

func (s *ledgerSession) regroup() []ledgerStatement {
	account, amount := s.rnd.Int64N(ledgerAccounts), s.amount()
	return []ledgerStatement{statement("UPDATE ledger_account SET branch = $1, balance = balance + $2 WHERE id = $3",
		s.rnd.Int64N(ledgerBranches), amount, account).adding("account", account, amount)}
}

// read gives a serializable transaction a read set that other transactions invalidate.
func (s *ledgerSession) read() error {
	_, err := s.queryOne(statement(pick(s.rnd,
		"SELECT balance FROM ledger_account WHERE id = $1",
		"SELECT balance FROM ledger_account WHERE code = $1 FOR SHARE",
		"SELECT rate FROM ledger_account a JOIN ledger_currency c ON c.id = a.id % 2 WHERE a.id = $1",
		"SELECT f.balance FROM ledger_account a, ledger_accounts(a.id) f WHERE a.id = $1 AND f.code = a.code",
		"SELECT count(*) FROM ledger_document WHERE folder = $1",
		"SELECT count(ssmr.leader()) FROM ledger_account WHERE id = $1",
	), s.rnd.Int64N(ledgerAccounts)))
	return err
}

// lockAndOverwrite computes a balance in the client, so it loses an update if it commits without its lock. Above READ
// COMMITTED, it sometimes relies on the isolation level instead.
func (s *ledgerSession) lockAndOverwrite() error {
	account, amount := s.rnd.Int64N(ledgerAccounts), s.amount()
	clauses := []string{"FOR UPDATE", "FOR NO KEY UPDATE", "FOR UPDATE NOWAIT", "FOR SHARE"}
	if s.usedTransaction && !s.readCommitted {
		clauses = append(clauses, "", "FOR KEY SHARE")
	}
	from, clause := "ledger_account", pick(s.rnd, clauses...)
	if clause == "" {
		from = pick(s.rnd, from, "ledger_accounts(0)")
	}
	balance, err := s.queryOne(statement("SELECT balance FROM "+from+" WHERE "+pick(s.rnd, "id", "code")+" = $1 "+clause, account))
	if err != nil {
		return err
	}
	return s.exec(statement("UPDATE ledger_account SET balance = $1 WHERE id = $2", balance+amount, account).adding("account", account, amount))
}

func (s *ledgerSession) updateThroughCursor() error {
	account, amount := s.rnd.Int64N(ledgerAccounts), s.amount()
	if err := s.exec(statement("DECLARE c CURSOR FOR SELECT balance FROM ledger_account WHERE id = $1 FOR UPDATE", account)); err != nil {
		return err
	}
	balance, err := s.queryOne(statement("FETCH c"))
	if err != nil {
		return err
	}
	return s.exec(statement("UPDATE ledger_account SET balance = $1 WHERE CURRENT OF c", balance+amount).adding("account", account, amount), statement("CLOSE c"))
}

func (s *ledgerSession) upsert() []ledgerStatement {
	if s.rnd.IntN(4) == 0 {
		return s.upsertList()
	}
	counter, amount := s.rnd.Int64N(ledgerCounters), s.amount()
	return []ledgerStatement{statement("INSERT INTO ledger_counter AS c (id, n) VALUES ($1, $2) ON CONFLICT (id) DO UPDATE SET n = c.n + excluded.n",
		counter, amount).adding("counter", counter, amount)}
}

// upsertList writes two counters in one statement, which takes several passes if one of them is locked.
func (s *ledgerSession) upsertList() []ledgerStatement {
	first, amount := s.rnd.Int64N(ledgerCounters-1), s.amount()
	const insert = "INSERT INTO ledger_counter AS c (id, n) VALUES ($1, $3), ($2, $3) ON CONFLICT "
	return []ledgerStatement{
		statement(insert+"(id) DO UPDATE SET n = c.n + excluded.n", first, first+1, amount).adding("counter", first, amount).adding("counter", first+1, amount),
		statement(insert+"DO NOTHING", first, first+1, amount),
	}
}

// lockTableAndOverwrite relies on a table lock alone.
func (s *ledgerSession) lockTableAndOverwrite() error {
	counter, amount := s.rnd.Int64N(ledgerCounters), s.amount()
	if err := s.exec(statement("LOCK TABLE ledger_counter IN " + pick(s.rnd, "SHARE ROW EXCLUSIVE", "EXCLUSIVE", "ACCESS EXCLUSIVE") + " MODE")); err != nil {
		return err
	}
	n, err := s.queryOne(statement("SELECT coalesce(max(n), 0) FROM ledger_counter WHERE id = $1", counter))
	if err != nil {
		return err
	}
	return s.exec(statement("INSERT INTO ledger_counter (id, n) VALUES ($1, $2) ON CONFLICT (id) DO UPDATE SET n = excluded.n",
		counter, n+amount).adding("counter", counter, amount))
}

func (s *ledgerSession) changeRate() []ledgerStatement {
	currency, amount := s.rnd.Int64N(ledgerCurrencies), s.amount()
	return []ledgerStatement{statement("UPDATE ledger_currency SET rate = rate + $1 WHERE id = $2", amount, currency).adding("rate", currency, amount)}
}

// reserveLines returns a range of unused line numbers for the transaction's entries. Some ranges are long enough for a
// bulk load, if its threshold is lowered.
func (s *ledgerSession) reserveLines() (first, count int64) {
	first, count = s.entries, pick[int64](s.rnd, 1, 2, 3, 5, 8, 20, 120)
	s.entries += count
	return first, count
}

func (s *ledgerSession) insertEntries() []ledgerStatement {
	first, count := s.reserveLines()
	amount := s.amount()
	return []ledgerStatement{statement("INSERT INTO ledger_entry (id, line, currency, amount) SELECT $1::bigint, g, g % $2, $3::bigint FROM generate_series($4::int, $5::int) g",
		s.receipt, ledgerCurrencies, amount, first, first+count-1).adding("entries", s.receipt, count*amount)}
}

func (s *ledgerSession) copyEntries() error {
	first, count := s.reserveLines()
	amount := s.amount()
	var data strings.Builder
	for line := first; line < first+count; line++ {
		fmt.Fprintf(&data, "%d\t%d\t%d\t%d\n", s.receipt, line, line%ledgerCurrencies, amount)
	}
	load := statement("COPY ledger_entry (id, line, currency, amount) FROM STDIN").adding("entries", s.receipt, count*amount)
	s.record(load)
	return harness.CopyFrom(s.ctx, s.conn.PgConn(), strings.NewReader(data.String()), load.sql)
}

// writeMany writes enough to spill, if the threshold is lowered. It changes rows that other transactions use, and rewrites some
// of its own.
func (s *ledgerSession) writeMany() []ledgerStatement {
	amount := s.amount()
	if s.rnd.IntN(2) == 0 {
		update := statement("UPDATE ledger_account SET balance = balance + $1, filler = repeat('x', 1000)", amount)
		for id := range int64(ledgerAccounts) {
			update = update.adding("account", id, amount)
		}
		return []ledgerStatement{update, statement("UPDATE ledger_account SET filler = NULL WHERE code % 4 > 0")}
	}
	const count = 160
	first := s.entries
	s.entries += count
	return []ledgerStatement{
		statement("INSERT INTO ledger_entry (id, line, currency, amount) SELECT $1::bigint, g, 0, $2::bigint FROM generate_series($3::int, $4::int) g ON CONFLICT DO NOTHING",
			s.receipt, amount, first, first+count-1).adding("entries", s.receipt, count*amount),
		statement("UPDATE ledger_entry SET currency = 1 WHERE id = $1 AND line >= $2", s.receipt, first),
	}
}

// deleteEntries deletes the entries of a few recent transactions, and takes its effects from RETURNING.
func (s *ledgerSession) deleteEntries() error {
	last := s.ledger.recentReceipt(s.rnd)
	rows, err := s.query(statement("DELETE FROM ledger_entry WHERE id BETWEEN $1 AND $2 RETURNING id, amount::bigint", last-8, last))
	for _, row := range rows {
		s.observed("entries", row[0], -row[1])
	}
	return err
}

// changeDocument and changeFolder have no measures of their own. Audits check their constraints, indexes and triggers.
func (s *ledgerSession) changeDocument() []ledgerStatement {
	id, folder, label, pages := s.rnd.Int64N(ledgerDocuments), s.rnd.Int64N(ledgerFolders), s.rnd.Int64N(ledgerLabels), 1+s.rnd.Int64N(9)
	const insert = "INSERT INTO ledger_document (id, folder, label, pages) VALUES ($1, $2, $3, $4) ON CONFLICT "
	return []ledgerStatement{pick(s.rnd,
		statement(insert+"DO NOTHING", id, folder, label, pages),
		statement(insert+"(id) DO UPDATE SET folder = excluded.folder, pages = excluded.pages", id, folder, label, pages),
		statement("UPDATE ledger_document SET label = $1 WHERE id = $2", label, id),
		statement("UPDATE ledger_document SET folder = $1 WHERE label = $2", folder, label),
		statement("UPDATE ledger_document SET pages = $1 WHERE folder = $2", pages, folder),
		statement("DELETE FROM ledger_document WHERE id = $1", id),
	)}
}

func (s *ledgerSession) changeFolder() []ledgerStatement {
	folder := s.rnd.Int64N(ledgerFolders)
	insert := statement("INSERT INTO ledger_folder (id) VALUES ($1) ON CONFLICT DO NOTHING", folder)
	remove := statement("DELETE FROM ledger_folder WHERE id = $1", folder)
	empty := statement("DELETE FROM ledger_document WHERE folder = $1", folder)
	return pick(s.rnd, [][]ledgerStatement{{insert}, {insert}, {insert}, {remove}, {empty, remove}, {remove, insert}}...)
}

// changeBooking has no measure of its own. Audits check that bookings do not overlap.
func (s *ledgerSession) changeBooking() []ledgerStatement {
	id, room, first := s.rnd.Int64N(ledgerBookings), s.rnd.Int64N(4), s.rnd.Int64N(40)
	last := first + 1 + s.rnd.Int64N(8)
	const insert = "INSERT INTO ledger_booking VALUES ($1, $2, $3, $4) ON CONFLICT "
	return []ledgerStatement{pick(s.rnd,
		statement(insert+when(s.ledger.deferredExclusion, "(id) ")+"DO NOTHING", id, room, first, last),
		statement(insert+"(id) DO UPDATE SET first = excluded.first, last = excluded.last", id, room, first, last),
		statement("UPDATE ledger_booking SET room = $1 WHERE id = $2", room, id),
		statement("DELETE FROM ledger_booking WHERE room = $1 AND int8range(first, last) && int8range($2, $3)", room, first, last),
	)}
}

func (s *ledgerSession) setConstraints() []ledgerStatement {
	return []ledgerStatement{statement("SET CONSTRAINTS ALL " + pick(s.rnd, "IMMEDIATE", "DEFERRED"))}
}

// migration returns a statement that creates a catalog object, and that a later transaction reverses. Both formats
// take the object's name.
func (s *ledgerSession) migration(create, drop string) ledgerStatement {
	id := s.rnd.Int64()
	name := fmt.Sprint(migrationPrefix, id)
	forward := statement(fmt.Sprintf(create, name)).adding("migration", id, 1)
	forward.reversal = new(statement(fmt.Sprintf(drop, name)).adding("migration", id, -1))
	return forward
}

// takeReversal returns the reversal of the oldest migration if several are in effect. No other transaction gets it.
func (l *ledger) takeReversal() (taken []ledgerStatement) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if len(l.reversals) > 2 {
		taken, l.reversals = l.reversals[:1:1], l.reversals[1:]
	}
	return taken
}

func (s *ledgerSession) createTable() []ledgerStatement {
	return append(s.ledger.takeReversal(), s.migration(pick(s.rnd,
		"CREATE TABLE %s (id serial PRIMARY KEY, name text UNIQUE)",
		"CREATE TABLE %s AS SELECT generate_series(1, 120) AS id",
	), "DROP TABLE %s"))
}

// loadTable has enough data for a bulk load with the normal threshold.
func (s *ledgerSession) loadTable() []ledgerStatement {
	return []ledgerStatement{s.migration("CREATE TABLE %s AS SELECT g AS id, repeat('x', 20000) AS filler FROM generate_series(1, 900) g", "DROP TABLE %s")}
}

// alterTable changes a table that other transactions are writing. The table has no deferred checks, which would make
// ALTER TABLE fail.
func (s *ledgerSession) alterTable() []ledgerStatement {
	if subtables := s.ledger.subtables("ledger_counter"); subtables != nil && s.rnd.IntN(3) == 0 {
		i := s.rnd.IntN(len(subtables))
		return []ledgerStatement{statement(fmt.Sprintf("DO 'BEGIN ALTER TABLE ledger_counter DETACH PARTITION %[1]s; "+
			"ALTER TABLE ledger_counter ATTACH PARTITION %[1]s %s; END'", subtables[i], hashBound(i)))}
	}
	return append(s.ledger.takeReversal(), pick(s.rnd,
		s.migration("CREATE INDEX %s ON ledger_account (balance, branch)", "DROP INDEX %s"),
		s.migration("CREATE UNIQUE INDEX %s ON ledger_account (balance, code)", "DROP INDEX %s"),
		s.migration("CREATE TABLE %s (account bigint REFERENCES ledger_account)", "DROP TABLE %s"),
		s.migration("ALTER TABLE ledger_account ADD %s int DEFAULT 1", "ALTER TABLE ledger_account DROP %s"),
		s.migration("ALTER TABLE ledger_counter ADD %s float DEFAULT random()", "ALTER TABLE ledger_counter DROP %s"),
		s.migration("ALTER TABLE ledger_counter ADD %s point DEFAULT point(random(), 0)", "ALTER TABLE ledger_counter DROP %s"),
		s.migration("CREATE STATISTICS %s ON balance, branch FROM ledger_account", "DROP STATISTICS %s"),
	))
}
