package main

import (
	"cmp"
	"context"
	"fmt"
	"math/rand/v2"
	"slices"

	"github.com/jackc/pgx/v5"
)

// The numbers of keys in the ledger's tables.
const (
	ledgerAccounts   = 48
	ledgerBranches   = 6
	ledgerCurrencies = 4
	ledgerCounters   = 16
	ledgerFolders    = 16
	ledgerDocuments  = 64
	ledgerLabels     = 256
	ledgerBookings   = 32
)

// ledgerFeatures selects the schema and the transactions of a ledger.
type ledgerFeatures struct {
	ledgerSchema
	begins  []string // the statements that begin a transaction block
	forms   []ledgerForm
	actions []ledgerAction

	savepoints, longTransactions bool
	// messages makes each transaction emit its receipt as a logical decoding message.
	messages bool
	// outbox makes each transaction block run outboxStatements before it inserts its receipt.
	outbox bool
}

// ledgerSchema selects the features of the ledger's tables.
type ledgerSchema struct {
	uniqueIndexes, globalIndexes, localIndexes    bool
	collatedIndex, exclusion, deferredExclusion   bool
	foreignKeys, deferredKeys, cascades           bool
	triggers, deferredTriggers, sequences         bool
	placementGroups, following, reference, plugin bool
	// schemaGroup puts the tenantTables in a schema that is one placement group.
	schemaGroup bool
	// partitioned divides each of the partitionedTables into two subtables.
	partitioned bool
}

func drawLedgerFeatures(c *choices) (f ledgerFeatures) {
	f.uniqueIndexes = c.enabled("unique-indexes", 0.5)
	f.globalIndexes = c.enabled("global-indexes", 0.4)
	f.localIndexes = c.enabled("local-indexes", 0.5)
	f.foreignKeys = c.enabled("foreign-keys", 0.8)
	f.deferredKeys = c.enabled("deferred-keys", when(f.foreignKeys, 0.5))
	f.cascades = c.enabled("cascades", when(f.foreignKeys, 0.5))
	f.triggers = c.enabled("triggers", 0.5)
	f.deferredTriggers = c.enabled("deferred-triggers", when(f.triggers, 0.5))
	f.sequences = c.enabled("sequences", 0.4)
	f.placementGroups = c.enabled("placement-groups", 0.5)
	f.following = c.enabled("following-tables", when(f.placementGroups && f.foreignKeys && !f.deferredKeys, 0.8))
	f.reference = c.enabled("reference-tables", 0.4)
	f.plugin = c.enabled("plugin", 0.25)

	f.savepoints = c.enabled("savepoints", 0.5)
	f.longTransactions = c.enabled("long-transactions", 0.6)
	for _, level := range [][2]string{{"read-committed", beginReadCommitted}, {"repeatable-read", beginRepeatableRead}, {"serializable", beginSerializable}} {
		if c.enabled(level[0], 0.5) {
			f.begins = append(f.begins, level[1])
		}
	}
	if f.begins == nil {
		f.begins = []string{beginReadCommitted}
	}
	for i, form := range ledgerForms {
		if i == 0 || c.enabled("form:"+form.name, 0.4) {
			f.forms = append(f.forms, form)
		}
	}
	for i, action := range ledgerActions {
		if i == 0 || c.enabled("action:"+action.name, 0.5) {
			f.actions = append(f.actions, action)
		}
	}
	f.schemaGroup = c.enabled("schema-group", when(!f.placementGroups, 0.5))
	f.collatedIndex = c.enabled("collated-index", 0.5)
	f.exclusion = c.enabled("exclusion", 0.5)
	f.deferredExclusion = c.enabled("deferred-exclusion", when(f.exclusion, 0.3))
	f.partitioned = c.enabled("partitioned-tables", 0.4)
	return f
}

// partitionedTables lists the tables of ledgerSchema.partitioned.
var partitionedTables = []string{"ledger_counter", "ledger_tally"}

// subtables returns the names of a table's subtables, in the order of their remainders.
func (s ledgerSchema) subtables(name string) []string {
	if s.partitioned && slices.Contains(partitionedTables, name) {
		return []string{name + "_0", name + "_1"}
	}
	return nil
}

func hashBound(remainder int) string {
	return fmt.Sprintf("FOR VALUES WITH (MODULUS 2, REMAINDER %d)", remainder)
}

// tenantTables lists the tables of ledgerSchema.schemaGroup. Tables with long locks would keep the schema from moving.
var tenantTables = []string{"ledger_receipt", "ledger_account", "ledger_counter", "ledger_entry", "ledger_folder", "ledger_document", "ledger_tally", "ledger_booking"}

// accountsFunction is inlined into the queries that call it.
const accountsFunction = `CREATE FUNCTION ledger_accounts(low bigint) RETURNS TABLE (id bigint, code bigint, balance bigint)
LANGUAGE sql STABLE AS 'SELECT id, code, balance FROM ledger_account WHERE id >= low'`

// documentTitle is the key of the collated index. Its order differs from that of its bytes.
const documentTitle = `(translate(pages::text || label::text, '0123456789', 'aBcDéFgHiJ') COLLATE "en-x-icu")`

// The keys of inverted indexes whose terms extensions define.
const (
	documentPath       = `text2ltree('f' || folder || '.p' || pages)`
	documentAttributes = `hstore('pages', pages::text)`
)

// tallyFunction keeps the number of pages of all documents in ledger_tally.
const tallyFunction = `CREATE FUNCTION ledger_count_pages() RETURNS trigger LANGUAGE plpgsql AS $$
BEGIN
  INSERT INTO ledger_tally AS t (id, pages) VALUES (coalesce(NEW.id, OLD.id), coalesce(NEW.pages, 0) - coalesce(OLD.pages, 0))
    ON CONFLICT (id) DO UPDATE SET pages = t.pages + excluded.pages;
  RETURN NULL;
END $$`

func (l *ledger) setup(ctx context.Context, conn *pgx.Conn, w *workloadEnv) error {
	script := []string{when(l.plugin, "CREATE PLACEMENT POLICY scatter FROM 'scatter'")}
	// create adds a table. If placement is empty, the table gets a random policy, and may be grouped by the column group.
	create := func(name, columns, group, placement string) {
		w.grouped[name] = l.placementGroups && group != ""
		if placement == "" {
			policy := w.policy(w.grouped[name])
			if l.plugin && policy == "'least_loaded'" {
				policy = "'scatter'"
			}
			placement = "placement = " + policy + when(w.grouped[name], ", 'placement.group' = '"+group+"'")
		}
		subtables := l.subtables(name)
		script = append(script, fmt.Sprintf("CREATE TABLE %s (id bigint, %s)%s WITH (%s)",
			name, columns, when(subtables != nil, " PARTITION BY HASH (id)"), placement))
		for i, sub := range subtables {
			script = append(script, fmt.Sprintf("CREATE TABLE %s PARTITION OF %s %s", sub, name, hashBound(i)))
		}
	}
	references := func(parent string) string {
		return when(l.foreignKeys, " REFERENCES "+parent+when(l.cascades, " ON DELETE CASCADE ON UPDATE CASCADE")+when(l.deferredKeys, " INITIALLY DEFERRED"))
	}
	const key = ", PRIMARY KEY (id)"
	unique := when(l.uniqueIndexes, " UNIQUE")
	create("ledger_receipt", when(l.sequences, "number bigserial, ")+"PRIMARY KEY (id)", "", "")
	create("ledger_currency", "rate bigint DEFAULT 0"+key, "", when(l.reference, "placement = 'replicated'"))
	create("ledger_account", "code bigint"+unique+", branch bigint NOT NULL, balance bigint DEFAULT 0, filler text"+key, "branch", "")
	create("ledger_counter", "n bigint"+key, "", "")
	create("ledger_entry", "line bigint, currency bigint"+references("ledger_currency")+", amount bigint, PRIMARY KEY (id, line)", "id", "")
	create("ledger_folder", "PRIMARY KEY (id)", "id", "")
	create("ledger_document", "folder bigint NOT NULL"+references("ledger_folder")+", label bigint"+unique+", pages bigint"+key, "id",
		when(l.following, "'placement.follow' = 'ledger_document_folder_fkey'"))
	create("ledger_tally", "pages bigint"+key, "", "")
	create("ledger_booking", "room bigint, first bigint, last bigint"+key+when(l.exclusion,
		", EXCLUDE USING gist (room WITH =, int8range(first, last) WITH &&)"+when(l.deferredExclusion, " INITIALLY DEFERRED")), "id", "")
	create("ledger_escrow", "balance bigint DEFAULT 0"+key, "id", "")
	create("ledger_voucher", "PRIMARY KEY (id)", "id", "")
	create("ledger_claim", "voucher bigint REFERENCES ledger_voucher"+key, "", "")
	script = append(script,
		when(l.uniqueIndexes, "CREATE UNIQUE INDEX ON ledger_document (folder, (id % 32))"),
		when(l.localIndexes, "CREATE INDEX ON ledger_document (folder)"),
		when(l.localIndexes, "CREATE EXTENSION IF NOT EXISTS ltree"),
		when(l.localIndexes, "CREATE EXTENSION IF NOT EXISTS hstore"),
		when(l.localIndexes, "CREATE INDEX ON ledger_document USING gist ("+documentPath+")"),
		when(l.localIndexes, "CREATE INDEX ON ledger_document USING gin ("+documentAttributes+")"),
		when(l.localIndexes, "CREATE INDEX ON ledger_account (balance)"),
		when(l.localIndexes, "CREATE INDEX ON ledger_entry (currency) WHERE amount > 3"),
		when(l.globalIndexes, "CREATE INDEX ON ledger_document (pages) WITH (scope = 'global')"),
		when(l.globalIndexes, "CREATE INDEX ON ledger_counter (n) WITH (scope = 'global')"),
		accountsFunction,
		"CREATE ROLE ledger_clerk IN ROLE pg_read_all_data, pg_write_all_data",
		"ALTER TABLE ledger_account ENABLE ROW LEVEL SECURITY",
		"CREATE POLICY has_currency ON ledger_account USING (EXISTS (SELECT FROM ledger_currency c WHERE c.id = ledger_account.id % 2))",
		when(l.collatedIndex, "CREATE INDEX ON ledger_document ("+documentTitle+")"),
		when(l.triggers, tallyFunction),
		when(l.triggers, "CREATE CONSTRAINT TRIGGER count_pages AFTER INSERT OR UPDATE OR DELETE ON ledger_document"+
			when(l.deferredTriggers, " INITIALLY DEFERRED")+" FOR EACH ROW EXECUTE FUNCTION ledger_count_pages()"),
		fmt.Sprintf("INSERT INTO ledger_currency SELECT generate_series(0, %d)", ledgerCurrencies-1),
		fmt.Sprintf("INSERT INTO ledger_account SELECT g, g, g %% %d FROM generate_series(0, %d) g", ledgerBranches, ledgerAccounts-1),
		fmt.Sprintf("INSERT INTO ledger_folder SELECT generate_series(0, %d)", ledgerFolders-1),
		fmt.Sprintf("INSERT INTO ledger_escrow SELECT generate_series(0, %d)", ledgerHolders-1))
	if l.schemaGroup {
		script = append(script, "CREATE SCHEMA tenant", "ALTER ROLE ALL SET search_path = public, tenant",
			"ALTER SCHEMA tenant SET (placement = "+cmp.Or(when(l.plugin, "'scatter'"), w.policy(true))+")")
		for _, name := range tenantTables {
			for _, moved := range append(l.subtables(name), name) {
				script = append(script, "ALTER TABLE "+moved+" SET SCHEMA tenant")
			}
		}
	}
	for _, sql := range script {
		if sql == "" {
			continue
		}
		w.history.write(historyEntry{Who: "schema", Do: sql})
		if _, err := conn.Exec(ctx, sql); err != nil {
			return fmt.Errorf("%s: %w", sql, err)
		}
	}
	return nil
}

func (l *ledger) tables() []table {
	below := func(n int64) func(*rand.Rand) int64 { return func(rnd *rand.Rand) int64 { return rnd.Int64N(n) } }
	account := table{name: "ledger_account", key: below(ledgerAccounts), indexed: "balance"}
	if l.placementGroups {
		account.group, account.key = "branch", below(ledgerBranches)
	}
	all := []table{
		account,
		{name: "ledger_receipt", key: l.recentReceipt},
		{name: "ledger_currency", key: below(ledgerCurrencies), indexed: "rate", replicated: l.reference},
		{name: "ledger_counter", key: below(ledgerCounters), indexed: "n"},
		{name: "ledger_entry", key: l.recentReceipt, indexed: "amount", compositeKey: true},
		{name: "ledger_folder", key: below(ledgerFolders)},
		{name: "ledger_document", key: below(ledgerDocuments), indexed: "label", groupName: when(l.following, "ledger_folder")},
		{name: "ledger_tally", key: below(ledgerDocuments)},
		{name: "ledger_booking", key: below(ledgerBookings)},
		{name: "ledger_escrow", key: below(ledgerHolders), longLocks: true},
		{name: "ledger_voucher", key: l.recentReceipt, longLocks: true},
		{name: "ledger_claim", key: l.recentReceipt, longLocks: true},
	}
	var stored []table
	for _, t := range all {
		t.schema = when(l.schemaGroup && slices.Contains(tenantTables, t.name), "tenant")
		names := l.subtables(t.name)
		if names == nil {
			stored = append(stored, t)
		}
		for _, name := range names {
			sub := t
			sub.name, sub.parent = name, t.name
			stored = append(stored, sub)
		}
	}
	return stored
}
