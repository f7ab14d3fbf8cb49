package advisor

import (
	"context"
	"math/rand/v2"
	"slices"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/observe/workload"
	"github.com/ssmr/ssmr/internal/sql/datum"
	"github.com/ssmr/ssmr/planner/syntax/ast"
	"github.com/ssmr/ssmr/planner/syntax/dialect"
)

const (
	// growingInserts is the number of inserting transactions in the later half of the samples from which a table counts
	// as growing. The earlier half may include the statements that filled the table.
	growingInserts = 2
	// accessBytes estimates the memory of an access.
	accessBytes = 128
)

// history holds the usable samples, with the values of the rows that they accessed.
type history struct {
	transactions []*transaction // in random order
	// unreadable is true if samples were ignored because the actor may not read one of their tables.
	unreadable bool
}

// transaction is a sample whose accesses refer to the schema.
type transaction struct {
	*workload.Sample
	position int // index into history.transactions
	accesses []access
	// scattered means that the transaction uses several sites under the current layout.
	scattered bool
}

type access struct {
	*workload.Access
	row   *row
	index *catalog.Index // set if the object is an index entry
	// generated means that the access inserts a row whose primary key comes from the column's default.
	generated bool
}

func (a *access) writes() bool { return a.Kind != workload.Read }

// filtersBy reports whether the statement's condition fixes a column. The sample does not show that for the storage key.
func (a *access) filtersBy(column int) bool {
	return !slices.Contains(a.row.table.PrimaryKey, column) && slices.ContainsFunc(a.Keys, func(k workload.ColumnValue) bool { return k.Column == column })
}

// namesParents reports whether a following table's access finds its placement group through the parent's key, and not through
// its own.
func (a *access) namesParents() bool { return a.Search || a.Kind == workload.Create }

// reassignedKeys returns the foreign keys that the transaction checked because an UPDATE changed their values. The
// check of a deferred key belongs to no statement, so it counts unless an INSERT explains it.
func (tx *transaction) reassignedKeys() (keys []object.OID) {
	type check struct {
		key       object.OID
		statement int
	}
	const anyStatement = -1
	checked, inserted := make(map[check]bool), make(map[*table]bool)
	for _, a := range tx.accesses {
		if a.ForeignKey != 0 && !a.writes() {
			checked[check{a.ForeignKey, a.Statement}], checked[check{a.ForeignKey, anyStatement}] = true, true
		} else if a.Kind == workload.Create && a.index == nil {
			inserted[a.row.table] = true
		}
	}
	for _, a := range tx.accesses {
		for _, r := range a.row.table.references {
			if a.Kind == workload.Update && !slices.Contains(keys, r.OID) &&
				(checked[check{r.OID, a.Statement}] || r.Deferrable && checked[check{r.OID, anyStatement}] && !inserted[a.row.table]) {
				keys = append(keys, r.OID)
			}
		}
	}
	return keys
}

// loadHistory selects the usable samples and looks up their rows.
func loadHistory(ctx context.Context, s *schema, in *Input) (*history, error) {
	h := &history{}
	var usable []*workload.Sample
	samples := workload.Current(in.Samples, s.catalog)
	for i := range samples {
		sample := &samples[i]
		switch {
		case slices.ContainsFunc(sample.Accesses, func(a workload.Access) bool { return s.unreadable[a.Table] }):
			h.unreadable = true
		case len(sample.Accesses) > 0 && !slices.ContainsFunc(sample.Accesses, func(a workload.Access) bool { return s.byOID[a.Table] == nil }):
			usable = append(usable, sample)
		}
	}
	rand.New(rand.NewPCG(1, 1)).Shuffle(len(usable), func(i, j int) { usable[i], usable[j] = usable[j], usable[i] })
	lifetimes := findLifetimes(usable)
	usable = usable[:min(len(usable), maxSamples)]

	reserve := in.Reserve
	if reserve == nil {
		reserve = func(int64) error { return nil }
	}
	l := &loader{schema: s, rows: rowCache{lookUp: in.LookUp, reserve: reserve, rows: make(map[rowKey]*row)}, inserts: make(map[string]*ast.Insert)}
	l.lifetimes = lifetimes
	for len(h.transactions) < len(usable) {
		done := len(h.transactions)
		batch := usable[done:min(len(usable), done+l.rows.nextBatch(done))]
		if len(batch) == 0 {
			break
		}
		if err := context.Cause(ctx); err != nil {
			return nil, err
		}
		loaded, accesses := make([]*transaction, len(batch)), 0
		for i, sample := range batch {
			loaded[i] = l.transaction(ctx, sample)
			loaded[i].position = done + i
			accesses += len(sample.Accesses)
		}
		if err := reserve(int64(accesses) * accessBytes); err != nil {
			return nil, err
		}
		if complete, err := l.rows.resolve(ctx); err != nil {
			return nil, err
		} else if !complete {
			break
		}
		h.transactions = append(h.transactions, loaded...)
	}
	current := newModel(s, s.currentLayout())
	oldestFirst := slices.SortedStableFunc(slices.Values(h.transactions), func(a, b *transaction) int { return a.At.Compare(b.At) })
	for _, tx := range oldestFirst {
		tx.locateGroups(current.layout)
		tx.noteFirstUses()
		tx.noteValues()
	}
	findGrowingTables(oldestFirst[len(oldestFirst)/2:])
	for _, tx := range h.transactions {
		tx.scattered = countSites(current.trace(tx)) > 1
	}
	return h, nil
}

// lifetime says whether sampled transactions have inserted a row, and whether they have deleted it.
type lifetime struct{ created, deleted bool }

// findLifetimes returns the lifetimes of rows by their IDs. It needs all samples, because a subset would rarely have both events.
func findLifetimes(samples []*workload.Sample) map[string]lifetime {
	lifetimes := make(map[string]lifetime)
	for _, sample := range samples {
		for _, a := range sample.Accesses {
			if creates, deletes := a.Kind == workload.Create, a.Kind == workload.Delete; (creates || deletes) && a.Index == 0 && !a.Search {
				life := lifetimes[string(a.ID)]
				lifetimes[string(a.ID)] = lifetime{life.created || creates, life.deleted || deletes}
			}
		}
	}
	return lifetimes
}

// locateGroups records in which partitions the transaction found existing placement groups.
func (tx *transaction) locateGroups(current layout) {
	for _, a := range tx.accesses {
		if tree := a.row.table.current.tree; tree != nil && a.index == nil && a.Partition != 0 {
			tree.locations[current.groupKey(a.row)] = a.Partition
		}
	}
}

// noteValues adds the transaction's accesses to table.sampledValues, table.searchedBy and reference.children.
func (tx *transaction) noteValues() {
	for _, a := range tx.accesses {
		t := a.row.table
		if t.sampledValues == nil {
			t.sampledValues, t.searchedBy = make(map[int][]string), make(map[int]bool)
		}
		for _, column := range a.row.withheld {
			t.searchedBy[column] = true
		}
		for i, parent := range a.row.parents {
			if ref := t.references[i]; parent != nil && !a.Search && len(ref.children) < maxSampledChildren && !slices.Contains(ref.children, a.row) {
				ref.children = append(ref.children, a.row)
			}
		}
		for _, v := range a.row.values {
			if !a.Search && a.index == nil && slices.Contains(t.groupColumns, v.column) {
				t.sampledValues[v.column] = append(t.sampledValues[v.column], v.key)
			}
		}
	}
}

// noteFirstUses adds the transaction to the firstUses of each row that it names, unless its node has used the row
// before.
func (tx *transaction) noteFirstUses() {
	note := func(r *row) {
		if r != nil && !slices.ContainsFunc(r.firstUses, func(first *transaction) bool { return first.Node == tx.Node }) {
			r.firstUses = append(r.firstUses, tx)
		}
	}
	for _, a := range tx.accesses {
		note(a.row)
		if a.namesParents() {
			for _, parent := range a.row.parents {
				note(parent)
			}
		}
	}
}

func findGrowingTables(recent []*transaction) {
	inserts := make(map[*table][]*transaction)
	for _, tx := range recent {
		for _, a := range tx.accesses {
			if t := a.row.table; a.Kind == workload.Create && a.index == nil && !t.growing && !slices.Contains(inserts[t], tx) {
				inserts[t] = append(inserts[t], tx)
				t.growing = len(inserts[t]) >= growingInserts
			}
		}
	}
}

// loader converts samples to transactions.
type loader struct {
	schema    *schema
	rows      rowCache
	inserts   map[string]*ast.Insert // by statement text; nil if the statement is not an INSERT
	lifetimes map[string]lifetime    // the result of findLifetimes
}

func (l *loader) transaction(ctx context.Context, sample *workload.Sample) *transaction {
	tx := &transaction{Sample: sample}
	for i := range sample.Accesses {
		a := access{Access: &sample.Accesses[i]}
		t := l.schema.byOID[a.Table]
		if a.Index != 0 {
			if a.index = t.index(a.Index); a.index == nil {
				continue
			}
		}
		if a.row = sampledRow(t, a.Access); a.Search {
			l.rows.addSearch(a.row)
		} else {
			a.row = l.rows.intern(a.row)
		}
		if life, ok := l.lifetimes[string(a.ID)]; ok && !a.Search {
			a.row.lifetime = life
		}
		if a.Kind == workload.Create && a.Statement < len(sample.Statements) {
			a.generated = (t.sequence != nil || t.hasUUIDKey()) && l.generatesKey(ctx, t, sample.Statements[a.Statement].Text)
		}
		tx.accesses = append(tx.accesses, a)
	}
	return tx
}

// sampledRow returns the values that an access records in its object ID and in its keys.
func sampledRow(t *table, a *workload.Access) *row {
	r := &row{table: t}
	if id := object.ID(a.ID); a.Index == 0 && len(id) > len(object.NewID(0, nil)) {
		rest := []byte(id.Key())
		for i := 0; i < len(t.PrimaryKey) && len(rest) > 0; i++ {
			d, after, err := datum.DecodeKeyPart(rest, t.Columns[t.PrimaryKey[i]].Type)
			if err != nil {
				break
			}
			r.set(t.PrimaryKey[i], d)
			rest = after
		}
	}
	for _, k := range a.Keys {
		if k.Column >= len(t.Columns) {
			continue
		}
		if k.Withheld() {
			r.withheld = append(r.withheld, k.Column)
		} else if d, _, err := datum.DecodeDatum(k.Value); err == nil && d.Kind() == t.Columns[k.Column].Type.Kind() {
			r.set(k.Column, d)
		}
	}
	return r
}

// generatesKey reports whether a statement is an INSERT that leaves the primary key of t to its default.
func (l *loader) generatesKey(ctx context.Context, t *table, text string) bool {
	key := &t.Columns[t.key[0]]
	insert, parsed := l.inserts[text]
	if !parsed {
		if tree, err := dialect.Parse(ctx, text); err == nil {
			insert, _ = tree.(*ast.Insert)
		}
		l.inserts[text] = insert
	}
	switch {
	case insert == nil:
		return key.Always
	case insert.Source == nil:
		return true
	}
	position := slices.IndexFunc(insert.Columns, func(c ast.Ident) bool { return c.Name == key.Name })
	if insert.Columns == nil {
		position = 0
		for _, c := range t.Columns[:t.key[0]] {
			if !c.Dropped && !c.Hidden {
				position++
			}
		}
	}
	if position < 0 {
		return true
	}
	return len(insert.Source.Values) > 0 && !slices.ContainsFunc(insert.Source.Values, func(values []ast.Expr) bool {
		if position >= len(values) {
			return false
		}
		_, isDefault := values[position].(*ast.Default)
		return !isDefault
	})
}
