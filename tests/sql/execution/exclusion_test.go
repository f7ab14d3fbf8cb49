package execution

import (
	"fmt"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/jackc/pgx/v5/pgconn"

	"github.com/ssmr/ssmr/internal/sql/pgerror"
	"github.com/ssmr/ssmr/tests/lib/harness"
	"github.com/ssmr/ssmr/tests/lib/testcluster"
)

const (
	bookingTable = "CREATE TABLE booking (id int PRIMARY KEY, room int NOT NULL, first int, last int)"
	noOverlaps   = "ALTER TABLE booking ADD CONSTRAINT apart EXCLUDE USING gist (room WITH =, int4range(first, last) WITH &&)"
)

// TestExclusionWaits runs a statement while another transaction has an uncommitted write.
func TestExclusionWaits(t *testing.T) {
	const (
		insert    = "INSERT INTO booking VALUES (2, 1, 10, 20)"
		overlap   = "INSERT INTO booking VALUES (3, 1, 15, 25)"
		replace   = "INSERT INTO booking VALUES (3, 1, 0, 5)"
		skip      = " ON CONFLICT DO NOTHING"
		violation = pgerror.ExclusionViolation
	)
	testcluster.Run(t, func(t *testing.T) {
		s := startNode(t, harness.Hash, "--raft-groups", "2")
		s.exec(bookingTable + ";" + noOverlaps)
		holder, waiter := s.another(), s.another()
		for _, level := range []string{"READ COMMITTED", "REPEATABLE READ", "SERIALIZABLE"} {
			for _, c := range []struct{ first, second, end, state, ids string }{
				{insert, overlap, "COMMIT", violation, "1,2"},
				{insert, overlap, "ROLLBACK", "", "1,3"},
				{insert, overlap + skip, "COMMIT", "", "1,2"},
				{insert, overlap + skip, "ROLLBACK", "", "1,3"},
				{insert + skip, "UPDATE booking SET last = 11 WHERE id = 1", "COMMIT", violation, "1,2"},
				{"DELETE FROM booking WHERE id = 1", replace, "COMMIT", "", "3"},
				{"DELETE FROM booking WHERE id = 1", replace, "ROLLBACK", violation, "1"},
				{"DELETE FROM booking WHERE id = 1", replace + skip, "COMMIT", "", "3"},
				{"UPDATE booking SET id = 4 WHERE id = 1", replace, "COMMIT", violation, "4"},
				{"SAVEPOINT s; " + insert, overlap, "ROLLBACK TO s; COMMIT", "", "1,3"},
				// The waiter must not keep the guard, which the holder needs next.
				{"UPDATE booking SET last = last WHERE id = 1", replace, "UPDATE booking SET first = 5 WHERE id = 1; COMMIT", "", "1,3"},
			} {
				s.exec("DELETE FROM booking; INSERT INTO booking VALUES (1, 1, 0, 9)")
				holder.exec("BEGIN ISOLATION LEVEL " + level + "; " + c.first)
				s.exec("BEGIN; INSERT INTO booking VALUES (9, 2, 0, 99); ROLLBACK") // another room does not wait
				waiter.exec("BEGIN ISOLATION LEVEL " + level + "; SELECT FROM booking WHERE id = 0")
				result := waiter.start(c.second + "; COMMIT")
				select {
				case state := <-result:
					t.Fatalf("%s: %s did not wait for %s, and ended with %q", level, c.second, c.first, state)
				case <-time.After(200 * time.Millisecond):
				}
				holder.exec(c.end)
				state := <-result
				waiter.exec("ROLLBACK")
				if state == pgerror.SerializationFailure && level != "READ COMMITTED" {
					s.want("SELECT count(*) FROM booking WHERE id = 3", "0")
				} else if ids := s.exec("SELECT id FROM booking ORDER BY id"); state != c.state || ids != c.ids {
					t.Errorf("%s: %+v: got the state %q and the rows %s", level, c, state, ids)
				}
			}
		}
	})
}

// TestExclusionReadsFewRows has many rooms with the same times, and one room with many times.
func TestExclusionReadsFewRows(t *testing.T) {
	testcluster.Run(t, func(t *testing.T) {
		s := startNode(t, harness.Hash, "--partitions", "2")
		s.exec(bookingTable + `; INSERT INTO booking SELECT g, 0, 10 * g, 10 * g + 5 FROM generate_series(1, 2000) g;
			INSERT INTO booking SELECT -g, g, 10000, 10010 FROM generate_series(1, 2000) g`)
		s.exec(noOverlaps)
		s.exec("ALTER TABLE booking ADD EXCLUDE (room WITH =, first WITH =) WHERE (last > 0)")
		s.awaitIndexBuilds()
		const reads = "SELECT seq_tup_read + idx_tup_fetch FROM pg_stat_all_tables WHERE relname = 'booking'"
		for sql, limit := range map[string]int{
			"INSERT INTO booking VALUES (3000, 0, 10005, 10007)":                                            10,
			"INSERT INTO booking VALUES (3001, 0, 10001, 10007) ON CONFLICT DO NOTHING":                     10,
			"UPDATE booking SET last = last + 1 WHERE id = -7":                                              10,
			"INSERT INTO booking SELECT 4000 + g, 0, 10 * g + 8, 10 * g + 9 FROM generate_series(1, 200) g": 2000,
		} {
			before, _ := strconv.Atoi(s.exec(reads))
			s.exec(sql)
			if after, _ := strconv.Atoi(s.exec(reads)); after == before || after-before > limit {
				t.Errorf("%s read %d rows, want 1 to %d", sql, after-before, limit)
			}
		}
		s.wantLookup("SELECT id FROM booking WHERE room = 9 AND int4range(first, last) @> 10001", "-9", "apart", 2)
		s.wantLookup("SELECT id FROM booking WHERE int4range(first, last) && '[15001,15003)'", "1500", "apart", 4)
	})
}

func TestExclusionSurvivesPlacementAndBackups(t *testing.T) {
	testcluster.Run(t, func(t *testing.T) {
		s, url := startNode(t, "--raft-groups", "2"), "'file://"+t.TempDir()+"'"
		s.exec(`CREATE TABLE hotel (id int PRIMARY KEY); INSERT INTO hotel VALUES (1), (2);` +
			bookingTable + `; ALTER TABLE booking ADD hotel int NOT NULL DEFAULT 1 REFERENCES hotel;
			INSERT INTO booking VALUES (1, 1, 0, 9, 1), (2, 1, 9, 19, 2);` + noOverlaps)
		check := func(s session) {
			t.Helper()
			s.want("INSERT INTO booking VALUES (3, 1, 5, 6, 2)", pgerror.ExclusionViolation)
			s.want("UPDATE booking SET first = 8, hotel = 1 WHERE id = 2", pgerror.ExclusionViolation)
			s.want("INSERT INTO booking VALUES (3, 1, 5, 6, 2), (4, 1, 20, 21, 2) ON CONFLICT DO NOTHING RETURNING id", "4")
			s.exec("UPDATE booking SET hotel = 1 WHERE id = 4; DELETE FROM booking WHERE id = 4")
			s.checkTables()
		}
		for _, sql := range []string{
			"ALTER TABLE booking SET (placement = 'hash')",
			"ALTER TABLE booking SET (placement = 'replicated')",
			"ALTER TABLE booking SET (placement = 'least_loaded')",
			"MOVE booking WHERE id = 1 TO PARTITION 3",
			"ALTER TABLE hotel SET (placement = 'least_loaded', 'placement.group' = 'id')",
			"ALTER TABLE booking SET ('placement.follow' = 'booking_hotel_fkey')",
			"MOVE GROUP hotel WHERE id = 1 TO PARTITION 4",
			"BACKUP DATABASE postgres TO " + url,
		} {
			t.Log(sql)
			s.exec(sql)
			check(s)
		}
		s.exec("RESTORE DATABASE postgres AS restored FROM " + url)
		check(s.in("restored"))

		restore := "RESTORE GROUP hotel WHERE id = 1 FROM " + url
		s.exec("DELETE FROM booking WHERE id = 1; UPDATE booking SET first = 3 WHERE id = 2")
		s.want(restore, pgerror.ExclusionViolation)
		s.exec("UPDATE booking SET first = 9 WHERE id = 2")
		s.exec(restore)
		check(s)

		s.exec("SET ssmr.tenant = 2")
		for first, hidden := range map[int]bool{5: true, 15: false} {
			_, err := s.query(fmt.Sprintf("INSERT INTO booking VALUES (3, 1, %d, %[1]d + 1, 2)", first))
			if failed, ok := err.(*pgconn.PgError); !ok || failed.Code != pgerror.ExclusionViolation || strings.Contains(failed.Detail, "[") == hidden {
				t.Errorf("a tenant's booking from %d: got %#v, want a violation whose keys are hidden: %t", first, err, hidden)
			}
		}
	})
}

func TestExclusionInLargeWrites(t *testing.T) {
	testcluster.Run(t, func(t *testing.T) {
		s := startNode(t, harness.Hash, "--partitions", "2")
		s.exec(bookingTable + ";" + noOverlaps)
		var rows strings.Builder
		for id := range 9000 { // enough for a bulk load into an empty table
			fmt.Fprintf(&rows, "%d\t%d\t%d\t%d\n", id, id%3, id, id+3)
		}
		for _, c := range [][2]string{{"9000\t0\t1\t2\n", pgerror.ExclusionViolation}, {"", ""}} {
			err := harness.CopyFrom(t.Context(), s.conn, strings.NewReader(rows.String()+c[0]), "COPY booking FROM STDIN")
			if (err == nil) != (c[1] == "") || err != nil && harness.SQLState(err) != c[1] {
				t.Errorf("COPY with the last line %q: got %v, want SQLSTATE %q", c[0], err, c[1])
			}
		}
		s.want("SELECT count(*) FROM booking", "9000")
	})
}

func TestExclusionRejectsUserCode(t *testing.T) {
	testcluster.Run(t, func(t *testing.T) {
		s := startNode(t)
		s.exec(bookingTable + "; CREATE FUNCTION floor_of(room int) RETURNS int IMMUTABLE LANGUAGE plpgsql AS 'BEGIN RETURN room / 100; END'")
		s.want("ALTER TABLE booking ADD EXCLUDE (floor_of(room) WITH =)", pgerror.FeatureNotSupported)
		s.want("ALTER TABLE booking ADD EXCLUDE (room WITH =) WHERE (floor_of(room) > 0)", pgerror.FeatureNotSupported)
		s.want("ALTER TABLE booking ADD EXCLUDE (room WITH public.=)", pgerror.FeatureNotSupported)
	})
}
