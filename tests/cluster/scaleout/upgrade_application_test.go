//go:build cluster

package scaleout

import (
	"context"
	"fmt"
	"path/filepath"
	"strconv"
	"sync"
	"time"

	"github.com/jackc/pglogrepl"
	"github.com/jackc/pgx/v5/pgconn"
	"github.com/jackc/pgx/v5/pgproto3"

	"github.com/ssmr/ssmr/internal/lib/backoff"
	"github.com/ssmr/ssmr/internal/testhooks/poll"
	"github.com/ssmr/ssmr/tests/lib/harness"
)

// applicationSchema has placed tables, a plugin, a collated index, large rows and a replication slot.
var applicationSchema = []string{
	"CREATE TABLE org (id int PRIMARY KEY, notes int NOT NULL DEFAULT 0) WITH (placement = 'hash', 'placement.group' = 'id')",
	`CREATE TABLE note (id bigserial PRIMARY KEY, org int NOT NULL CONSTRAINT of_org REFERENCES org, title text COLLATE "de-x-icu", body text)
		WITH ('placement.follow' = 'of_org')`,
	"CREATE INDEX ON note (title)",
	"CREATE INDEX ON note (lower(title))",
	"CREATE PLACEMENT POLICY by_tenant FROM 'tenant'",
	"CREATE TABLE visit (tenant_id int, id bigserial, PRIMARY KEY (tenant_id, id)) WITH (placement = 'by_tenant', 'placement.group' = 'tenant_id')",
	"INSERT INTO org SELECT generate_series(0, 9)",
	"CREATE PUBLICATION ledger FOR TABLE ledger",
	"SELECT pg_create_logical_replication_slot('copy', 'pgoutput')",
}

// applicationTransaction adds a note. Every twentieth has 320 kB.
const applicationTransaction = `BEGIN; UPDATE org SET notes = notes + 1 WHERE id = %[1]d %% 10;
	INSERT INTO note (org, title, body) SELECT %[1]d %% 10, (ARRAY['Äpfel', 'apfel', 'Zebra', 'Öl'])[%[1]d %% 4 + 1] || %[1]d,
		string_agg(md5(g::text), '') FROM generate_series(1, CASE WHEN %[1]d %% 20 = 0 THEN 10000 ELSE 1 END) g;
	INSERT INTO visit (tenant_id) VALUES (%[1]d %% 10); COMMIT`

// applicationSummary is the same for equal contents. Its conditions can use the indexes on title.
const applicationSummary = `SELECT concat_ws(' ', (SELECT sum(notes) FROM org), (SELECT count(*) FROM visit), count(*),
	md5(string_agg(id || title || md5(body), '' ORDER BY title, id)),
	(SELECT count(*) FROM note WHERE title >= 'a' AND title < 'b'), (SELECT count(*) FROM note WHERE lower(title) = 'äpfel4')) FROM note`

// runWithApplication upgrades a cluster with default settings by the guide, while an application writes. A slot and an archive
// must continue without a gap.
func (u *rollingUpgrade) runWithApplication() {
	plugins, archive := filepath.Dir(harness.BuildReleasePackage(u, "plugins/examples/tenant")), "file://"+u.TempDir()
	stopWriter := u.start("--plugins-dir", plugins, "--backup-url", archive, "--backup-archive")
	defer stopWriter()
	nodes := u.cluster.Nodes
	for _, sql := range applicationSchema {
		u.mustExec(nodes[0], sql)
	}
	slot := &slotReader{rollingUpgrade: u, seen: make(map[int]bool)}
	unpublished := len(u.acknowledgedIDs()) + 1 // one insert may be in flight
	u.awaitTrue(nodes[0], "SELECT restorable_from IS NOT NULL FROM ssmr.archive")

	// phase runs the application during step, and then records an instant with the contents at that time.
	var instants [][2]string
	notes := 0
	phase := func(step func()) {
		ctx, stop := context.WithCancel(u.Context())
		var running sync.WaitGroup
		running.Go(func() {
			for first := notes; notes < first+25 || backoff.Sleep(ctx, 10*time.Millisecond); notes++ {
				_ = u.exec(nodes[notes%len(nodes)], fmt.Sprintf(applicationTransaction, notes)) // the node may be down
			}
		})
		step()
		stop()
		running.Wait()
		slot.catchUp(nodes[len(instants)%len(nodes)])
		summary := u.value(nodes[0], applicationSummary)
		lsn := u.value(nodes[0], "SELECT (pg_current_wal_lsn() - '0/0')::text")
		nanoseconds, _ := strconv.ParseInt(lsn, 10, 64) // an LSN is a time
		instant := time.Unix(0, nanoseconds).Add(time.Microsecond).UTC().Format(time.RFC3339Nano)
		u.awaitTrue(nodes[0], "SELECT restorable_until > '"+instant+"' FROM ssmr.archive")
		instants = append(instants, [2]string{instant, summary})
	}
	phase(func() {})
	for i, n := range nodes {
		phase(func() {
			other := nodes[(i+1)%len(nodes)]
			u.mustExec(other, "ALTER NODE "+n.Name+" DRAIN")
			n.Terminate()
			n.UseBinary(u.newBinary)
			n.Start()
			u.awaitTrue(other, "SELECT alive FROM ssmr.nodes WHERE node = '"+n.Name+"'")
			u.mustExec(other, "ALTER NODE "+n.Name+" RESUME")
			n.WaitReady(time.Minute)
		})
	}
	phase(func() { u.mustExec(nodes[0], "ALTER CLUSTER FINALIZE UPGRADE") })
	stopWriter()
	u.checkData()
	slot.catchUp(nodes[0])
	for _, id := range u.acknowledgedIDs()[unpublished:] {
		if !slot.seen[id] {
			u.Errorf("the slot has not sent row %d", id)
		}
	}
	u.checkApplication(nodes[1])
	u.awaitTrue(nodes[0], "SELECT bool_and(state = 'ready') FROM ssmr.policies WHERE name = 'by_tenant'")

	u.Log("the new binary restores each instant from the base backup of the release")
	for _, at := range instants {
		n := harness.Prepare(u, 1, "--plugins-dir", plugins).Nodes[0]
		n.Start()
		n.WaitReady(time.Minute)
		u.mustExec(n, fmt.Sprintf("RESTORE FROM '%s' AS OF '%s'", archive, at[0]))
		if got := u.value(n, applicationSummary); got != at[1] {
			u.Errorf("the restore to %s has %q, want %q", at[0], got, at[1])
		}
		u.checkApplication(n)
		n.Kill()
	}
}

// checkApplication checks that each transaction is whole, and that the indexes agree with the rows.
func (u *rollingUpgrade) checkApplication(n *harness.Node) {
	u.Helper()
	for _, sql := range []string{
		"SELECT bool_and(notes > 0 AND notes = (SELECT count(*) FROM note WHERE org = org.id)) FROM org",
		"SELECT (SELECT count(*) FROM visit) = count(*) AND max(length(body)) = 320000 FROM note",
		"SELECT count(*) = (SELECT count(*) FROM note WHERE title >= 'a' AND title < 'b') FROM note WHERE title ~ 'pfel'",
		"SELECT count(*) = 0 FROM unnest('{org, note, visit}'::regclass[]) t, ssmr.check_table(t)",
	} {
		if u.value(n, "SELECT ("+sql+")::text") != "true" {
			u.Errorf("%s is not true", sql)
		}
	}
}

func (u *rollingUpgrade) value(n *harness.Node, sql string) (text string) {
	u.Helper()
	conn := harness.Connect(u, n)
	defer conn.Close(u.Context())
	if err := conn.QueryRow(harness.StepContext(u), sql).Scan(&text); err != nil {
		u.Fatalf("%s on %s: %v", sql, n.Name, err)
	}
	return text
}

func (u *rollingUpgrade) awaitTrue(n *harness.Node, sql string) {
	u.Helper()
	poll.Until(u, sql, func() bool { return u.value(n, "SELECT coalesce(("+sql+"), false)::text") == "true" })
}

// slotReader resumes at the position that it has saved, whichever release has sent that.
type slotReader struct {
	*rollingUpgrade
	position pglogrepl.LSN
	seen     map[int]bool // the IDs in ledger
}

// catchUp reads and confirms the changes so far. It fails the test if a row is sent twice.
func (s *slotReader) catchUp(n *harness.Node) {
	must := func(err error) {
		if err != nil {
			s.Fatalf("the stream of %s: %v", n.Name, err)
		}
	}
	s.awaitTrue(n, "SELECT NOT active FROM pg_replication_slots")
	end, err := pglogrepl.ParseLSN(s.value(n, "SELECT pg_current_wal_lsn()::text"))
	must(err)
	ctx := harness.StepContext(s)
	conn, err := pgconn.Connect(ctx, n.DSN()+"&replication=database")
	must(err)
	defer conn.Close(ctx)
	options := pglogrepl.StartReplicationOptions{PluginArgs: []string{"proto_version '1'", "publication_names 'ledger'"}}
	must(pglogrepl.StartReplication(ctx, conn, "copy", s.position, options))
	for s.position < end {
		received, err := conn.ReceiveMessage(ctx)
		must(err)
		data, ok := received.(*pgproto3.CopyData)
		if !ok {
			must(fmt.Errorf("got %+v", received))
		}
		if data.Data[0] == pglogrepl.PrimaryKeepaliveMessageByteID {
			keepalive, _ := pglogrepl.ParsePrimaryKeepaliveMessage(data.Data[1:])
			s.position = max(s.position, keepalive.ServerWALEnd)
			continue
		}
		x, _ := pglogrepl.ParseXLogData(data.Data[1:])
		message, err := pglogrepl.Parse(x.WALData)
		must(err)
		switch m := message.(type) {
		case *pglogrepl.CommitMessage:
			s.position = m.TransactionEndLSN
		case *pglogrepl.InsertMessage:
			id, _ := strconv.Atoi(string(m.Tuple.Columns[0].Data))
			if s.seen[id] {
				must(fmt.Errorf("row %d was sent twice", id))
			}
			s.seen[id] = true
		}
	}
	must(pglogrepl.SendStandbyStatusUpdate(ctx, conn, pglogrepl.StandbyStatusUpdate{WALWritePosition: s.position}))
	_, err = pglogrepl.SendStandbyCopyDone(ctx, conn)
	must(err)
}
