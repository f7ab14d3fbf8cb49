//go:build cluster

package placement

import (
	"fmt"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/jackc/pgx/v5"

	"github.com/ssmr/ssmr/internal/testhooks/poll"
	"github.com/ssmr/ssmr/tests/lib/harness"
	"github.com/ssmr/ssmr/tests/lib/testcluster"
)

const roundTripSchema = `
CREATE TABLE users (id int PRIMARY KEY, email text UNIQUE, posts int);
CREATE TABLE post (id bigserial PRIMARY KEY, user_id int REFERENCES users ON DELETE CASCADE, body text);
CREATE INDEX ON post (user_id);
ALTER SEQUENCE post_id_seq CACHE 100;
CREATE TABLE reply (id bigserial PRIMARY KEY, user_id int);
INSERT INTO users SELECT g, 'u' || g, 0 FROM generate_series(1, 2000) g;
INSERT INTO post (user_id) SELECT generate_series(1, 2000)`

// roundTripStatements each use one partition. Each execution replaces # with a new key.
var roundTripStatements = []string{
	"SELECT * FROM users WHERE id = #",
	"SELECT * FROM users WHERE email = 'u#'",
	"SELECT * FROM post WHERE user_id = #",
	"SELECT email FROM post JOIN users ON users.id = user_id WHERE post.id = #",
	"SELECT * FROM users WHERE email = 'u#' FOR UPDATE",
	"SELECT * FROM post WHERE user_id = # LIMIT 1 FOR UPDATE SKIP LOCKED",
	"INSERT INTO post (user_id) VALUES (#) RETURNING id",
	"INSERT INTO users VALUES (-#, 'u#') ON CONFLICT (email) DO UPDATE SET posts = 1",
	"UPDATE users SET posts = posts + 1 WHERE id = #",
	"UPDATE users SET email = 'v#' WHERE id = #",
	"UPDATE post SET body = 'b' WHERE user_id = #",
	"DELETE FROM users WHERE id = #",
}

var networkRoundTrips = regexp.MustCompile(`Network Round Trips: (\d+)`)

// TestOneRoundTripPerStatement counts round trips from the leader, the followers and a node without a replica.
func TestOneRoundTripPerStatement(t *testing.T) { testcluster.Run(t, testOneRoundTripPerStatement) }

func testOneRoundTripPerStatement(t *testing.T) {
	nodes := testcluster.Start(t, 4, "--raft-groups", "1", "--cluster-leadership", "stay", "--timing-heartbeat", "4s").Nodes
	admin := harness.Connect(t, nodes[0])
	harness.MustExec(t, admin, roundTripSchema)
	key := 0
	// roundTrips tries a few times to get at most the wanted number. The others warm the caches, refill the sequence, or find
	// a follower behind its leader.
	roundTrips := func(conn *pgx.Conn, begin, sql string, want int) (n int) {
		for range 8 {
			key++
			harness.MustExec(t, conn, begin)
			explained := rowsOf(t, conn, "EXPLAIN ANALYZE "+strings.ReplaceAll(sql, "#", strconv.Itoa(key)))
			harness.MustExec(t, conn, "ROLLBACK")
			match := networkRoundTrips.FindStringSubmatch(explained)
			if match == nil {
				t.Fatalf("EXPLAIN ANALYZE shows no round trips:\n%s", explained)
			}
			if n, _ = strconv.Atoi(match[1]); n <= want {
				break
			}
		}
		return n
	}
	for _, node := range nodes {
		var leader string
		var replicas []string
		if err := admin.QueryRow(t.Context(), "SELECT leader, replicas FROM ssmr.raft_groups").Scan(&leader, &replicas); err != nil {
			t.Fatal(err)
		}
		conn, want := harness.Connect(t, node), 1
		if node.Name == leader {
			want = 0
		}
		role := fmt.Sprintf("%s (leader %s, replicas %v)", node.Name, leader, replicas)
		for _, begin := range []string{
			"SELECT", "BEGIN", "BEGIN; INSERT INTO post (user_id) VALUES (2000)", "BEGIN ISOLATION LEVEL SERIALIZABLE; SELECT FROM users WHERE id = 2000",
			"BEGIN ISOLATION LEVEL REPEATABLE READ; SELECT", "BEGIN ISOLATION LEVEL REPEATABLE READ; INSERT INTO post (user_id) VALUES (2000)",
		} {
			for _, sql := range roundTripStatements {
				if got := roundTrips(conn, begin, sql, want); got > want {
					t.Errorf("%s; %s took %d round trips from %s; want at most %d", begin, sql, got, role, want)
				}
			}
			// Without CACHE, the id comes from the oracle's leader.
			if got := roundTrips(conn, begin, "INSERT INTO reply (user_id) VALUES (#) RETURNING id", 2*want); got > 2*want {
				t.Errorf("%s; an insert with an ordered id took %d round trips from %s; want at most %d", begin, got, role, 2*want)
			}
		}
		if !slices.Contains(replicas, node.Name) {
			if got := roundTrips(conn, "SET ssmr.delegation = off", "DELETE FROM users WHERE id = #", 2); got <= 2 {
				t.Errorf("without delegation, a cascade took %d round trips from %s; want more than 2", got, role)
			}
		}
	}
}

// TestKeysAddNoRoundTrip inserts into a tenant from each node, with keys whose index entries may be on any node.
func TestKeysAddNoRoundTrip(t *testing.T) { testcluster.Run(t, testKeysAddNoRoundTrip) }

func testKeysAddNoRoundTrip(t *testing.T) {
	nodes := testcluster.Start(t, 3, harness.Hash, "--raft-groups", "4", "--cluster-leadership", "stay", "--timing-heartbeat", "4s").Nodes
	harness.MustExec(t, harness.Connect(t, nodes[0]), `
		CREATE TABLE org (id int PRIMARY KEY) WITH ('placement.group' = 'id');
		CREATE TABLE note (id uuid PRIMARY KEY, org int CONSTRAINT n REFERENCES org, n int, UNIQUE (org, n))
			WITH ('placement.follow' = 'n');
		INSERT INTO org VALUES (1)`)
	admin, key := harness.Connect(t, nodes[0]), 0
	poll.Until(t, "a leader on each node", func() bool { return rowsOf(t, admin, "SELECT count(DISTINCT leader) FROM ssmr.raft_groups") == "[[3]]" })
	tenantLeader := rowsOf(t, admin, "SELECT ssmr.leader('org', 1)")
	for _, node := range nodes {
		conn := harness.Connect(t, node)
		for _, begin := range []string{"SELECT", "BEGIN"} {
			// Outside a transaction block, the commit is a second round trip from any node. EXPLAIN includes it unless a delegate
			// has run the statement.
			want := 1
			if begin == "SELECT" && tenantLeader == "[["+node.Name+"]]" {
				want = 2
			}
			// The streak is long enough to include entries on all nodes. Cold caches may interrupt it.
			var counts []int
			for streak := 0; streak < 40; streak++ {
				if key++; len(counts) == 200 {
					t.Fatalf("%s: round trips from %s are %v; want at most %d", begin, node.Name, counts, want)
				}
				harness.MustExec(t, conn, begin)
				explained := rowsOf(t, conn, strings.ReplaceAll("EXPLAIN ANALYZE INSERT INTO note VALUES (md5('#')::uuid, 1, #)", "#", strconv.Itoa(key)))
				harness.MustExec(t, conn, "COMMIT")
				n, _ := strconv.Atoi(networkRoundTrips.FindStringSubmatch(explained)[1])
				if counts = append(counts, n); n > want {
					streak = -1
				}
			}
		}
	}
}
