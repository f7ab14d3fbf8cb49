package advisor

import (
	"context"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/observe/workload"
	"github.com/ssmr/ssmr/internal/sql/datum"
	"github.com/ssmr/ssmr/planner/sysviews/status"
)

const partitions = 4

// database is a catalog with rows of integers. It records samples as a server with hash placement would.
type database struct {
	*rand.Rand
	snap    *catalog.Snapshot
	rows    map[object.ID][]int64
	sizes   map[object.TableID]status.Size
	samples []workload.Sample
	nextOID object.OID
	// reads counts the rows that were looked up, and lookUps the calls.
	reads, lookUps int
}

func newDatabase() *database {
	db := &database{
		Rand: rand.New(rand.NewPCG(7, 7)), rows: make(map[object.ID][]int64), sizes: make(map[object.TableID]status.Size), nextOID: catalog.FirstOID,
		snap: &catalog.Snapshot{Schemas: catalog.NewSchemaSet(catalog.Schema{ID: catalog.PublicSchema, Name: "public"})},
	}
	for p := range partitions {
		db.snap.Partitions = append(db.snap.Partitions, catalog.Partition{ID: object.PartitionID(p + 1), RaftGroup: object.RaftGroupID(p)})
	}
	for slot := range object.NumHashSlots {
		db.snap.Slots = append(db.snap.Slots, object.Location{Partition: object.PartitionID(slot%partitions + 1)})
	}
	return db
}

func (db *database) oid() object.OID {
	db.nextOID++
	return db.nextOID
}

func (db *database) table(name string) *catalog.Table {
	return db.snap.TablesByName.Get(catalog.QualifiedName{Schema: catalog.PublicSchema, Name: name})
}

// create adds a table whose first keyColumns columns are its primary key. A column is a name, optionally followed by
// "serial", "unique", or "references" and a table.
func (db *database) create(name string, keyColumns int, columns ...string) {
	oid := db.oid()
	t := &catalog.Table{ID: object.TableID(oid), OID: oid, Schema: catalog.PublicSchema, Name: name, Placement: catalog.Placement{Policy: "hash", Static: true}}
	for i, text := range columns {
		words := append(strings.Fields(text), "")
		c := catalog.Column{Name: words[0], Type: datum.Int8, NotNull: true}
		switch words[1] {
		case "serial":
			c.Serial, c.Sequence = true, db.oid()
			sequence := catalog.NewSequence(datum.Int8)
			sequence.Owner = catalog.ColumnRef{Table: oid, Column: i}
			db.snap.PutDefinition(&catalog.Definition{OID: c.Sequence, Schema: t.Schema, Name: name + "_id_seq", Sequence: sequence})
		case "unique":
			index := db.oid()
			t.Indexes = append(t.Indexes, catalog.Index{
				OID: index, Name: name + "_" + c.Name + "_key", Unique: true, Entries: object.TableID(index), Keys: []catalog.IndexKey{{Column: i, Type: c.Type}},
			})
		case "references":
			t.ForeignKeys = append(t.ForeignKeys, catalog.ForeignKey{
				OID: db.oid(), Name: name + "_" + c.Name + "_fkey", Columns: []int{i}, Parent: db.table(words[2]).OID, ParentColumns: []int{0},
			})
		}
		if t.Columns = append(t.Columns, c); i < keyColumns {
			t.PrimaryKey = append(t.PrimaryKey, i)
		}
	}
	db.snap.PutTable(t)
}

// deferKeys makes all foreign keys deferrable, as Django does.
func (db *database) deferKeys() {
	for t := range db.snap.Tables.Values() {
		for i := range t.ForeignKeys {
			t.ForeignKeys[i].Deferrable, t.ForeignKeys[i].Deferred = true, true
		}
	}
}

func objectID(table object.TableID, key ...int64) object.ID {
	var encoded []byte
	for _, v := range key {
		encoded, _ = datum.AppendKey(encoded, datum.NewInt(v), datum.Int8)
	}
	return object.NewID(table, encoded)
}

// store adds a row without recording an access.
func (db *database) store(table string, values ...int64) {
	t := db.table(table)
	db.rows[objectID(t.ID, values[:len(t.PrimaryKey)]...)] = values
	size := db.sizes[t.ID]
	db.sizes[t.ID] = status.Size{Objects: size.Objects + 1, Bytes: size.Bytes + 100}
}

func (db *database) lookUp(_ context.Context, t *catalog.Table, key []int, values [][]datum.Datum, columns []int) (rows [][]datum.Datum, err error) {
	if db.lookUps++; !slices.Equal(key, t.PrimaryKey) {
		return nil, nil
	}
	for _, v := range values {
		db.reads++
		var ints []int64
		for _, d := range v {
			ints = append(ints, d.Int())
		}
		if stored := db.rows[objectID(t.ID, ints...)]; stored != nil {
			var row []datum.Datum
			for _, c := range columns {
				row = append(row, datum.NewInt(stored[c]))
			}
			rows = append(rows, row)
		}
	}
	return rows, nil
}

// between returns a random number from low to high.
func (db *database) between(low, high int64) int64 { return low + db.Int64N(high-low+1) }

// run records a sample for each of n calls of transaction.
func (db *database) run(n int, transaction func()) {
	for range n {
		db.samples = append(db.samples, workload.Sample{At: time.Unix(int64(len(db.samples)), 0), Weight: 1, Statements: []workload.Statement{{Text: "SELECT"}}})
		transaction()
	}
}

func (db *database) sample() *workload.Sample { return &db.samples[len(db.samples)-1] }

func (db *database) record(a workload.Access) {
	s := db.sample()
	a.Storage = db.snap.TableByOID(a.Table).ID
	if a.Search {
		s.Partitions = []object.PartitionID{1, 2, 3, 4}
	} else {
		a.Partition = hashPartition(db.snap, string(a.ID))
		s.Partitions = slices.Compact(slices.Sorted(slices.Values(append(s.Partitions, a.Partition))))
	}
	s.Accesses = append(s.Accesses, a)
}

func (db *database) access(kind workload.Kind, table string, key ...int64) {
	t := db.table(table)
	db.record(workload.Access{Table: t.OID, Kind: kind, ID: []byte(objectID(t.ID, key...))})
}

func (db *database) read(table string, key ...int64)   { db.access(workload.Read, table, key...) }
func (db *database) update(table string, key ...int64) { db.access(workload.Update, table, key...) }

// search records a search by one column, or of the whole table if column is negative.
func (db *database) search(table string, column int, value int64, joined ...string) {
	a := workload.Access{Table: db.table(table).OID, Search: true}
	if column >= 0 {
		a.Keys = []workload.ColumnValue{{Column: column, Value: datum.AppendDatum(nil, datum.NewInt(value))}}
	}
	for _, name := range joined {
		a.Joined = append(a.Joined, db.table(name).OID)
	}
	db.record(a)
}

// insert stores a row, and records the accesses to it, to its index entries and to its parents.
func (db *database) insert(text, table string, values ...int64) {
	t, s := db.table(table), db.sample()
	db.store(table, values...)
	s.Statements = append(s.Statements, workload.Statement{Text: text})
	statement := len(s.Statements) - 1
	db.record(workload.Access{Statement: statement, Table: t.OID, Kind: workload.Create, ID: []byte(objectID(t.ID, values[:len(t.PrimaryKey)]...))})
	for _, x := range t.Indexes {
		a := workload.Access{Statement: statement, Table: t.OID, Kind: workload.Create, Index: x.OID}
		var key []int64
		for _, k := range x.Keys {
			key = append(key, values[k.Column])
			a.Keys = append(a.Keys, workload.ColumnValue{Column: k.Column, Value: datum.AppendDatum(nil, datum.NewInt(values[k.Column]))})
		}
		a.ID = []byte(objectID(x.Entries, key...))
		db.record(a)
	}
	for _, k := range t.ForeignKeys {
		db.record(workload.Access{Statement: statement, Table: k.Parent, ForeignKey: k.OID, ID: []byte(objectID(db.snap.TableByOID(k.Parent).ID, values[k.Columns[0]]))})
	}
}

func (db *database) input() Input {
	return Input{Catalog: db.snap, Sizes: db.sizes, ReferenceRows: 200_000, Samples: db.samples, LookUp: db.lookUp}
}

func (db *database) advise(t *testing.T) *Advice {
	t.Helper()
	advice, err := Advise(t.Context(), db.input())
	if err != nil {
		t.Fatal(err)
	}
	return advice
}
