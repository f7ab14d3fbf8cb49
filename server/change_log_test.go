package server_test

import (
	"errors"
	"fmt"
	"maps"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/jackc/pgx/v5/pgconn"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/changelog"
	"github.com/ssmr/ssmr/internal/command"
	"github.com/ssmr/ssmr/internal/hlc"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/sql/datum"
	"github.com/ssmr/ssmr/internal/sql/expr"
	"github.com/ssmr/ssmr/internal/testhooks/poll"
	"github.com/ssmr/ssmr/internal/testhooks/testrand"
	"github.com/ssmr/ssmr/tests/lib/harness"
	"github.com/ssmr/ssmr/tests/lib/testcluster"
)

// connect returns a function that runs SQL in a new session, and returns the rows of the last statement.
func connect(t *testing.T, n *operatedNode) func(sql string, args ...any) [][][]byte {
	conn := harness.Connect(t, n.member).PgConn()
	return func(sql string, args ...any) [][][]byte {
		results, err := conn.Exec(t.Context(), fmt.Sprintf(sql, args...)).ReadAll()
		if e, ok := errors.AsType[*pgconn.PgError](err); ok && strings.HasPrefix(e.Code, "40") {
			return nil // no check depends on whether it took effect
		} else if err != nil {
			t.Errorf("%s: %v", fmt.Sprintf(sql, args...), err)
			return nil
		}
		return results[len(results)-1].Rows
	}
}

// mirror applies the change log to copies of tables that begin with two integer columns.
type mirror struct {
	t      *testing.T
	reader *changelog.Reader
	tables map[string]map[int64]int64
	// check is called after each transaction.
	check func(tx *changelog.Transaction)
}

// advance applies the transactions up to a timestamp, and at most one later one.
func (m *mirror) advance(until hlc.Timestamp) {
	for m.reader.Position() < until && !m.t.Failed() {
		tx, err := m.reader.Next(m.t.Context())
		for err == nil && tx != nil {
			var change *changelog.Change
			if change, err = m.reader.Change(m.t.Context()); change == nil {
				m.check(tx)
				break
			}
			m.apply(tx.After, change)
		}
		if err != nil {
			m.t.Fatal(err)
		}
	}
}

func (m *mirror) apply(snap *catalog.Snapshot, change *changelog.Change) {
	table := snap.Tables.Get(change.ID.Table())
	if table == nil {
		return
	}
	decoder, err := changelog.NewRowDecoder(table)
	if err != nil {
		m.t.Fatal(err)
	}
	decode := func(row []byte) (key, value int64) {
		values, err := decoder.Decode(row)
		if err != nil {
			m.t.Fatal(err)
		}
		return values[0].Int(), values[1].Int()
	}
	if m.tables[table.Name] == nil {
		m.tables[table.Name] = make(map[int64]int64)
	}
	rows := m.tables[table.Name]
	if change.Old != nil {
		key, old := decode(change.Old)
		if have, found := rows[key]; !found || have != old {
			m.t.Errorf("at %s, row %d of %s was %d, but the earlier changes give %d (found: %t)", change.Timestamp, key, table.Name, old, have, found)
		}
		delete(rows, key)
	}
	if change.New != nil {
		key, value := decode(change.New)
		if _, found := rows[key]; found {
			m.t.Errorf("at %s, row %d of %s is inserted twice", change.Timestamp, key, table.Name)
		}
		rows[key] = value
	}
}

// timestampSnapshot returns the rows of table account at a timestamp.
func timestampSnapshot(t *testing.T, n *operatedNode) (rows map[int64]int64, at hlc.Timestamp) {
	snap := n.Catalog()
	s, at, err := n.PartitionClient().TimestampSnapshot(t.Context(), n.View().PartitionIDs())
	if err != nil {
		t.Error(err)
		return nil, 0
	}
	defer s.Close()
	if s.Layout() > snap.Layout() {
		return nil, 0
	}
	table, rows := snap.TablesByName.Get(catalog.QualifiedName{Schema: catalog.PublicSchema, Name: "account"}), make(map[int64]int64)
	columns := command.EncodePushdownExpr(&command.PushdownExpr{Project: []expr.Expr{expr.NewColumn(0, datum.Int4, ""), expr.NewColumn(1, datum.Int4, "")}})
	for _, p := range snap.Partitions {
		chunk, err := s.Read(t.Context(), p.ID, &command.Read{Table: table.ID, Schema: table.Version, Spans: command.TableSpans(table), PushdownExpr: columns, Limit: -1})
		if err != nil || chunk.Rejection != nil || chunk.Err != nil {
			t.Errorf("partition %d: %v, %+v", p.ID, err, chunk)
			return nil, 0
		}
		for _, row := range chunk.Rows {
			values, _ := datum.DecodeTuple(row, nil)
			rows[values[0].Int()] = values[1].Int()
		}
	}
	return rows, at
}

// TestChangeLog reads the changes of concurrent clients, while the nodes' clocks differ by seconds, rows move, and partitions and Raft
// groups split. Every prefix must be a consistent state, and must equal the snapshot at its timestamp.
func TestChangeLog(t *testing.T) { testcluster.Run(t, testChangeLog) }

func testChangeLog(t *testing.T) {
	const accounts = 40
	cluster := testcluster.Start(t, 3, harness.Hash, "--partitions", "4", "--raft-groups", "2")
	cluster.Network.SetRoundTrip(10 * time.Millisecond) // the clients then spend a larger part of their time in the splits
	nodes := operatedNodes(t, cluster)
	lease, err := nodes[0].ChangeLog().Create(t.Context(), changelog.Consumer{Kind: changelog.Slot, Name: "test"}, 0)
	if err != nil {
		t.Fatal(err)
	}
	defer lease.Release(t.Context())
	admin := connect(t, nodes[0])
	admin(`CREATE TABLE account (id int PRIMARY KEY, balance int); CREATE TABLE source (id int PRIMARY KEY, n int); CREATE TABLE seen (id int PRIMARY KEY, n int);
		CREATE TABLE rate (id int PRIMARY KEY, n int UNIQUE) WITH (placement = 'replicated');
		INSERT INTO account SELECT i, 0 FROM generate_series(1, %d) i; INSERT INTO source VALUES (0, 0); INSERT INTO rate VALUES (0, 0)`, accounts)

	var stop atomic.Bool
	var clients sync.WaitGroup
	var steps atomic.Int64
	repeat := func(n *operatedNode, step func(run func(string, ...any) [][][]byte, i int)) {
		run := connect(t, n)
		clients.Go(func() {
			for i := 1; !stop.Load() && !t.Failed(); i++ {
				step(run, i)
				steps.Add(1)
				time.Sleep(5 * time.Millisecond)
			}
		})
	}
	defer func() { stop.Store(true); clients.Wait() }()
	for k, n := range nodes {
		repeat(n, func(run func(string, ...any) [][][]byte, i int) {
			n.Peers().Transport.Clock().Synchronize(time.Now().Add(time.Duration((k+i/50)%3-2) * time.Second))
			from := 1 + testrand.Shared().IntN(accounts-1)
			run("UPDATE account SET balance = balance - 1 WHERE id = %d; UPDATE account SET balance = balance + 1 WHERE id = %d", from, from+1+testrand.Shared().IntN(accounts-from))
		})
	}
	repeat(nodes[1], func(run func(string, ...any) [][][]byte, _ int) { run("UPDATE source SET n = n + 1 WHERE id = 0") })
	repeat(nodes[2], func(run func(string, ...any) [][][]byte, i int) { // only the clock orders these writes after their reads
		if rows := run("SELECT n FROM source WHERE id = 0"); rows != nil {
			run("INSERT INTO seen VALUES (%d, %s)", i, rows[0][0])
		}
	})
	repeat(nodes[0], func(run func(string, ...any) [][][]byte, i int) {
		run("MOVE account WHERE id = %d TO PARTITION %d", 1+testrand.Shared().IntN(accounts), 1+testrand.Shared().IntN(4))
		run("UPDATE rate SET n = n + 1")
		if i%8 == 0 {
			run("CREATE TABLE created_%d (id int PRIMARY KEY, n int); INSERT INTO created_%[1]d VALUES (1, 1), (2, 2), (3, 3)", i)
		}
	})
	snapshots := make(map[hlc.Timestamp]map[int64]int64)
	for _, change := range []string{"partitions = 6", "raft_groups = 3"} {
		admin("ALTER CLUSTER SET (%s)", change)
		poll.Until(t, change, func() bool {
			if rows, at := timestampSnapshot(t, nodes[testrand.Shared().IntN(3)]); rows != nil {
				snapshots[at] = rows
			}
			c := nodes[0].Catalog()
			return t.Failed() || steps.Load() > 600 && len(snapshots) > 10 && len(c.Partitions) == 6 && (change != "raft_groups = 3" || len(c.Cluster.RaftGroups) == 3)
		})
	}
	stop.Store(true)
	clients.Wait()

	m := &mirror{t: t, reader: lease.NewReader(lease.Consumer().Position, nil), tables: make(map[string]map[int64]int64)}
	defer m.reader.Close()
	var before map[int64]int64
	compare := func(next hlc.Timestamp) {
		for at, want := range snapshots {
			if at < next {
				if delete(snapshots, at); !maps.Equal(before, want) {
					t.Errorf("at %s, the changes give\n%v\nbut the snapshot has\n%v", at, before, want)
				}
			}
		}
	}
	m.check = func(tx *changelog.Transaction) {
		compare(tx.Timestamp)
		before = maps.Clone(m.tables["account"])
		var sum int64
		for _, balance := range before {
			sum += balance
		}
		for id, n := range m.tables["seen"] {
			if n > m.tables["source"][0] {
				t.Errorf("at %s, row %d has the value %d before it was written", tx.Timestamp, id, n)
			}
		}
		for table := range tx.After.Tables.Values() {
			if strings.HasPrefix(table.Name, "created") && len(m.tables[table.Name]) != 3 {
				t.Errorf("at %s, table %s exists without its rows", tx.Timestamp, table.Name)
			}
		}
		if sum != 0 {
			t.Errorf("at %s, the balances add up to %d", tx.Timestamp, sum)
		}
	}
	end, err := nodes[1].ChangeLog().Now(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	m.advance(end)
	compare(hlc.Max)
	for name, rows := range m.tables {
		want := admin("SELECT * FROM %s", name)
		for _, row := range want {
			var key, value int64
			if _, _ = fmt.Sscan(string(row[0])+" "+string(row[1]), &key, &value); rows[key] != value || len(rows) != len(want) {
				t.Fatalf("table %s has %d rows and (%d, %d), but the changes give %d rows and the value %d", name, len(want), key, value, len(rows), rows[key])
			}
		}
	}

	future := end.Add(time.Hour)
	early := lease.NewReader(future, nil)
	defer early.Close()
	if tx, err := early.Next(t.Context()); tx != nil || err != nil || nodes[0].Peers().Transport.Clock().Now() >= future {
		t.Errorf("a reader that starts in the future returned %v, %v, or has advanced the clock", tx, err)
	}

	if err := lease.Drop(t.Context()); err != nil {
		t.Fatal(err)
	}
	for p := range object.PartitionID(6) {
		poll.Until(t, "the change log to stop", func() bool {
			page, err := nodes[0].PartitionClient().ReadChanges(t.Context(), p+1, new(command.ChangeRequest))
			return err == nil && !page.Capturing && page.Bytes == 0
		})
	}
}

// The oracle publishes the schema changes of a transaction whose node has failed seconds after its rows have committed.
func TestChangeLogOfOrphanedSchemaChange(t *testing.T) {
	testcluster.Run(t, testChangeLogOfOrphanedSchemaChange)
}

func testChangeLogOfOrphanedSchemaChange(t *testing.T) {
	n := testcluster.Server(testcluster.Start(t, 1, harness.Hash).Nodes[0])
	lease, err := n.ChangeLog().Create(t.Context(), changelog.Consumer{Kind: changelog.Slot, Name: "test", Temporary: true}, 0)
	if err != nil {
		t.Fatal(err)
	}
	defer lease.Release(t.Context())
	m := &mirror{t: t, reader: lease.NewReader(lease.Consumer().Position, nil)}
	defer m.reader.Close()
	ctx, client := t.Context(), n.PartitionClient()
	txn := n.View().Cache.BeginCatalogTxn(client.NewTransaction(), catalog.BootstrapRole)
	table, _, err := txn.CreateTable(ctx, catalog.TableSpec{Table: &catalog.Table{
		Schema: catalog.PublicSchema, Name: "t", Columns: []catalog.Column{{Name: "id", Type: datum.Int4, NotNull: true}},
		PrimaryKey: []int{0}, KeyName: "t_pkey", Placement: catalog.Placement{Policy: "hash", Static: true},
	}})
	if err != nil {
		t.Fatal(err)
	}
	decision, err := txn.Prepare(ctx, false)
	if err != nil {
		t.Fatal(err)
	}
	id, row := catalog.Decision(decision.ID, true)
	home := n.Catalog().Home(decision, id).Partition
	if _, err := client.Execute(ctx, home, &command.InstallTable{Table: decision}); err != nil {
		t.Fatal(err)
	}
	votes, err := client.Transact(ctx, &command.Transaction{Parts: []command.ParticipantPart{{Partition: home, Part: command.TransactionPart{
		Writes: []*command.Write{{Kind: command.Create, Table: decision.ID, Schema: decision.Version, Targets: []command.Target{{ID: id, Row: row}}}},
	}}}})
	if err != nil || !votes[0].Yes() {
		t.Fatalf("the commit returned %+v, %v", votes, err)
	}
	txn.Abandon()

	var created hlc.Timestamp
	m.check = func(tx *changelog.Transaction) {
		if tx.Before.Tables.Get(table.ID) == nil && tx.After.Tables.Get(table.ID) != nil {
			created = tx.Timestamp
		}
	}
	if m.advance(votes[0].Timestamp); created != votes[0].Timestamp {
		t.Errorf("the table appears at %s, but its transaction has committed at %s", created, votes[0].Timestamp)
	}
}
