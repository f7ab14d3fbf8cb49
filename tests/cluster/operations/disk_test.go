//go:build cluster

package operations

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/ssmr/ssmr/internal/storage"
	"github.com/ssmr/ssmr/internal/testhooks/poll"
	"github.com/ssmr/ssmr/tests/lib/harness"
	"github.com/ssmr/ssmr/tests/lib/testcluster"
)

func mark(id int) string { return fmt.Sprintf("MARK%04d", id) }

// insertMarks commits the rows from..to-1 of table t one by one. Each row contains its mark.
func insertMarks(t *testing.T, n *harness.Node, from, to int) {
	t.Helper()
	conn := harness.Connect(t, n)
	harness.MustExec(t, conn, "CREATE TABLE IF NOT EXISTS t (id int PRIMARY KEY, s text)")
	for id := from; id < to; id++ {
		harness.MustExec(t, conn, "INSERT INTO t VALUES ($1, $2 || md5($2) || sha512($2::bytea)::text)", id, mark(id))
	}
}

func queryInt(t *testing.T, n *harness.Node, query string) (value int) {
	t.Helper()
	if err := harness.Connect(t, n).QueryRow(harness.StepContext(t), query).Scan(&value); err != nil {
		t.Fatalf("%s: %s: %v", n.Name, query, err)
	}
	return value
}

func wantRows(t *testing.T, want int, nodes ...*harness.Node) {
	t.Helper()
	for _, n := range nodes {
		n.WaitReady(startLimit)
		if got := queryInt(t, n, "SELECT count(s) FROM t"); got != want {
			t.Errorf("%s has %d rows, want %d", n.Name, got, want)
		}
	}
}

// flip corrupts one byte in the largest of the node's files that match pattern and contain text, and returns the
// file's path. If text is empty, the byte is in the first third of the file.
func flip(t *testing.T, n *harness.Node, pattern, text string) string {
	t.Helper()
	paths, _ := filepath.Glob(filepath.Join(n.Dir, pattern))
	var path string
	var content []byte
	for _, p := range paths {
		if b, _ := os.ReadFile(p); bytes.Contains(b, []byte(text)) && len(b) > len(content) {
			path, content = p, b
		}
	}
	if path == "" {
		t.Fatalf("no file %s of %s contains %q", pattern, n.Name, text)
	}
	offset := len(content) / 3
	if text != "" {
		offset = bytes.Index(content, []byte(text))
	}
	content[offset] ^= 0x55
	if err := os.WriteFile(path, content, 0o600); err != nil {
		t.Fatal(err)
	}
	return path
}

// flushStores restarts a node, which writes the content of its write-ahead logs to table files, and stops it again.
func flushStores(t *testing.T, n *harness.Node) {
	t.Helper()
	n.Terminate()
	n.Start()
	n.WaitReady(startLimit)
	n.Terminate()
}

// awaitRepair waits until a damaged node has rejoined the cluster as a new member, and no replica reports an error.
func awaitRepair(t *testing.T, n *harness.Node) {
	t.Helper()
	n.WaitLog("has accepted this node as a new member")
	n.WaitReady(startLimit)
	const unrepaired = "SELECT count(*) FROM ssmr.replicas WHERE error IS NOT NULL OR checksum IS NULL"
	poll.Until(t, n.Name+" is repaired", func() bool { return queryInt(t, n, unrepaired) == 0 })
}

func acceptDataLoss(t *testing.T, n *harness.Node) (string, error) {
	t.Helper()
	cmd := exec.Command(harness.Binary(t), "accept-data-loss", "--node", n.Name, "--data-dir", n.Dir, "--cluster-nodes", n.Argument("--cluster-nodes"))
	cmd.Env = harness.Environ()
	out, err := cmd.CombinedOutput()
	t.Logf("accept-data-loss: %s", out)
	return string(out), err
}

// mustAcceptDataLoss expects the command to succeed and to print the text.
func mustAcceptDataLoss(t *testing.T, n *harness.Node, text string) {
	t.Helper()
	if out, err := acceptDataLoss(t, n); err != nil || !strings.Contains(out, text) {
		t.Fatalf("error %v, want none and the output %q", err, text)
	}
}

// wantRejection starts a node, and expects it to exit with a last line that matches the pattern.
func wantRejection(t *testing.T, n *harness.Node, pattern string) {
	t.Helper()
	n.Start()
	if code := n.WaitExit(startLimit); code != 1 || !regexp.MustCompile(pattern).MatchString(n.Log(1)) {
		t.Fatalf("exit code %d and %q, want 1 and %q", code, n.Log(1), pattern)
	}
}

func copyDir(t *testing.T, n *harness.Node) (restore func()) {
	t.Helper()
	old := filepath.Join(t.TempDir(), "copy")
	if out, err := exec.Command("cp", "-a", n.Dir, old).CombinedOutput(); err != nil {
		t.Fatalf("%v: %s", err, out)
	}
	return func() {
		if err := errors.Join(os.RemoveAll(n.Dir), os.Rename(old, n.Dir)); err != nil {
			t.Fatal(err)
		}
	}
}

// TestDamagedNodeDoesNotVote checks that a node which has lost acknowledged writes cannot help elect a leader that
// lacks them. n1 and n3 acknowledge writes that n2 misses. Then n3 loses those writes and starts together with n2.
func TestDamagedNodeDoesNotVote(t *testing.T) {
	for name, prepare := range map[string]func(*testing.T, *harness.Node) (damage func()){
		"flipped byte in the write-ahead log": func(t *testing.T, n *harness.Node) func() {
			return func() { flip(t, n, "log/*.log", mark(40)) }
		},
		"copy of the stopped node": func(t *testing.T, n *harness.Node) func() {
			n.Terminate()
			defer n.WaitReady(startLimit)
			defer n.Start()
			return copyDir(t, n)
		},
		"copy of the running node": func(t *testing.T, n *harness.Node) func() {
			n.Stop()
			defer n.Continue()
			return copyDir(t, n)
		},
	} {
		t.Run(name, func(t *testing.T) {
			testcluster.Run(t, func(t *testing.T) {
				cluster := testcluster.Start(t, 3)
				n1, n2, n3 := cluster.Nodes[0], cluster.Nodes[1], cluster.Nodes[2]
				insertMarks(t, n1, 0, 10)
				damage := prepare(t, n3)
				insertMarks(t, n3, 10, 20)
				queryInt(t, n3, "SELECT count(*) FROM ssmr.replicas") // wait until all replicas have the rows
				n2.Terminate()
				insertMarks(t, n1, 20, 50)
				n1.Kill()
				n3.Kill()
				damage()

				n2.Start()
				n3.Start()
				n3.WaitLog("this node does not vote")
				n1.Start()
				awaitRepair(t, n3)
				wantRows(t, 50, n1, n2, n3)
				if log := n1.Log(100) + n2.Log(100); strings.Contains(log, "ssmr-server replace") || strings.Contains(log, "different data directory") {
					t.Errorf("the peers report the repair as a wrong data directory:\n%s", log)
				}
				n1.Kill()
				insertMarks(t, n3, 50, 51) // n3 is needed for a majority
			})
		})
	}
}

// TestDamagedTablesAreRepaired covers damaged SSTables that are detected at startup, and those that only a read
// detects. It needs real processes, because a store that has found damage stays locked until its process ends.
func TestDamagedTablesAreRepaired(t *testing.T) {
	t.Parallel()
	for _, store := range []string{"log", "state"} {
		t.Run(store, func(t *testing.T) {
			cluster := harness.Start(t, 3, harness.Hash, "--storage-compare-interval", "200ms")
			n1, n3 := cluster.Nodes[0], cluster.Nodes[2]
			insertMarks(t, n1, 0, 1)
			harness.MustExec(t, harness.Connect(t, n1), "INSERT INTO t SELECT g, sha512(g::text::bytea)::text FROM generate_series(1, 4999) g")
			queryInt(t, n3, "SELECT count(*) FROM ssmr.replicas")
			flushStores(t, n3)
			path := flip(t, n3, store+"/*.sst", "")
			n3.Start()
			n3.WaitLog(path + " is damaged at offset")
			awaitRepair(t, n3)
			wantRows(t, 5000, n3)
			if kept, _ := filepath.Glob(filepath.Join(n3.Dir, "damaged-*", store, filepath.Base(path))); len(kept) != 1 {
				t.Errorf("the damaged file was not kept: %v", kept)
			}
		})
	}
}

// TestUndetectedRestoreFromOldCopy restores n2 from an old copy when no running node can detect that, so a write is lost.
// The node that still has the write must not join the others, and must keep its data.
func TestUndetectedRestoreFromOldCopy(t *testing.T) {
	testcluster.Run(t, testUndetectedRestoreFromOldCopy)
}

func testUndetectedRestoreFromOldCopy(t *testing.T) {
	cluster := testcluster.Start(t, 3)
	n1, n2, n3 := cluster.Nodes[0], cluster.Nodes[1], cluster.Nodes[2]
	insertMarks(t, n1, 0, 10)
	n3.Terminate()
	n2.Terminate()
	restore := copyDir(t, n2)
	n2.Start()
	n2.WaitReady(startLimit)
	insertMarks(t, n1, 10, 11)
	n1.Kill()
	n2.Kill()
	restore()
	n2.Start()
	n3.Start()
	wantRows(t, 10, n2, n3)

	for range 2 { // the second time, n1 knows without contacting its peers
		wantRejection(t, n1, "was committed, but the current leader.*accept-data-loss")
	}
	n2.WaitLog("has voted with outdated data")
	if got := queryInt(t, n3, "SELECT count(*) FROM ssmr.replicas WHERE node = 'n1' AND error LIKE '%was committed%'"); got == 0 {
		t.Error("ssmr.replicas does not show the conflict")
	}
	insertMarks(t, n3, 20, 21)
	mustAcceptDataLoss(t, n1, "copy the cluster's data")
	n1.Start()
	awaitRepair(t, n1)
	wantRows(t, 11, n1, n2, n3)
	flip(t, n1, "saved-*/log/*", mark(10)) // fails unless the lost write was kept
}

// TestTwoDamagedNodes checks that a cluster with two damaged nodes stops rather than lose writes, until the
// operator accepts data loss on one of them.
func TestTwoDamagedNodes(t *testing.T) { testcluster.Run(t, testTwoDamagedNodes) }

func testTwoDamagedNodes(t *testing.T) {
	cluster := testcluster.Start(t, 3)
	n1, n2, n3 := cluster.Nodes[0], cluster.Nodes[1], cluster.Nodes[2]
	insertMarks(t, n1, 0, 50)
	queryInt(t, n1, "SELECT count(*) FROM ssmr.replicas")
	for _, n := range cluster.Nodes {
		n.Kill()
	}
	if out, err := acceptDataLoss(t, n1); err == nil || !strings.Contains(out, "no loss to accept") {
		t.Errorf("on an undamaged node: %v, %s", err, out)
	}
	n1.Start()
	for _, n := range []*harness.Node{n2, n3} {
		flip(t, n, "log/*.log", mark(20))
		n.Start()
		n.WaitLog("this node does not vote")
	}
	if code := n2.Terminate(); code != 0 {
		t.Errorf("exit code %d after SIGTERM", code)
	}
	mustAcceptDataLoss(t, n2, "unless another running node has them")
	n2.Start()
	awaitRepair(t, n3)
	wantRows(t, 50, n1, n2, n3) // n1 had all writes
}

// TestTwoDamagedNodesOfFive damages two nodes so that the oracle keeps its majority, but the Raft groups on both n4
// and n5 do not. If both nodes were replaced automatically, those Raft groups could never elect a leader again.
func TestTwoDamagedNodesOfFive(t *testing.T) { testcluster.Run(t, testTwoDamagedNodesOfFive) }

func testTwoDamagedNodesOfFive(t *testing.T) {
	cluster := testcluster.Start(t, 5, harness.Hash)
	n1, n4, n5 := cluster.Nodes[0], cluster.Nodes[3], cluster.Nodes[4]
	insertMarks(t, n1, 0, 50)
	queryInt(t, n1, "SELECT count(*) FROM ssmr.replicas")
	for _, n := range []*harness.Node{n4, n5} {
		n.Kill()
	}
	for _, n := range []*harness.Node{n4, n5} {
		if err := os.RemoveAll(filepath.Join(n.Dir, "state")); err != nil {
			t.Fatal(err)
		}
		n.Start()
	}
	n4.WaitLog("have no majority")
	n4.Terminate()
	mustAcceptDataLoss(t, n4, "")
	n4.Start()
	awaitRepair(t, n5)
	wantRows(t, 50, cluster.Nodes...)
}

func TestDamagedSingleNode(t *testing.T) {
	const rejection = `/\d+\.(log|sst) is damaged at offset \d+: .*"ssmr-server accept-data-loss"`
	start := func(t *testing.T) *harness.Node {
		n := testcluster.Start(t, 1).Nodes[0]
		insertMarks(t, n, 0, 50)
		return n
	}
	t.Run("log record", func(t *testing.T) {
		testcluster.Run(t, func(t *testing.T) {
			n := start(t)
			n.Kill()
			flip(t, n, "log/*.log", mark(30))
			wantRejection(t, n, rejection)
			mustAcceptDataLoss(t, n, "Any later writes are lost.")
			n.Start()
			wantRows(t, 30, n)
			insertMarks(t, n, 30, 31)
		})
	})
	t.Run("no damage", func(t *testing.T) {
		testcluster.Run(t, func(t *testing.T) {
			n := start(t)
			n.Kill()
			mustAcceptDataLoss(t, n, "No file is damaged.\nRaft group 0 has lost no writes.")
			n.Start()
			wantRows(t, 50, n)
		})
	})
	t.Run("file is restored", func(t *testing.T) {
		testcluster.Run(t, func(t *testing.T) {
			n := start(t)
			n.Kill()
			flip(t, n, "log/*.log", mark(30))
			wantRejection(t, n, rejection)
			flip(t, n, "log/*.log", string(rune('M'^0x55))+mark(30)[1:])
			n.Start()
			wantRows(t, 50, n)
		})
	})
	t.Run("state table is rebuilt from the log", func(t *testing.T) {
		n := harness.Start(t, 1).Nodes[0] // the failed store stays locked until its process ends
		insertMarks(t, n, 0, 50)
		harness.MustExec(t, harness.Connect(t, n), "INSERT INTO t SELECT g, sha512(g::text::bytea)::text FROM generate_series(50, 4999) g")
		flushStores(t, n)
		flip(t, n, "state/*.sst", "")
		n.Start()
		for ended := false; !ended; { // a read finds the damage
			if conn, err := n.Connect(harness.StepContext(t)); err == nil {
				_, _ = conn.Exec(harness.StepContext(t), "SELECT count(*) FROM ssmr.replicas")
				_ = conn.Close(harness.StepContext(t))
			}
			select {
			case <-n.Exited():
				ended = true
			case <-time.After(50 * time.Millisecond):
			}
		}
		wantRejection(t, n, rejection)
		mustAcceptDataLoss(t, n, "has lost no writes")
		n.Start()
		wantRows(t, 5000, n)
	})
	t.Run("log store is missing", func(t *testing.T) {
		testcluster.Run(t, func(t *testing.T) {
			n := start(t)
			n.Terminate()
			if err := os.RemoveAll(filepath.Join(n.Dir, "log")); err != nil {
				t.Fatal(err)
			}
			wantRejection(t, n, "/log is damaged: .* is missing.*accept-data-loss")
			mustAcceptDataLoss(t, n, "Any later writes are lost.")
			n.Start()
			wantRows(t, 50, n)
		})
	})
	t.Run("identity file", func(t *testing.T) {
		testcluster.Run(t, func(t *testing.T) {
			n := start(t)
			n.Kill()
			flip(t, n, "ssmr.json", "")
			n.Start()
			wantRows(t, 50, n)
			n.WaitLog("restored the identity file")
		})
	})
}

// TestTornFinalRecords leaves an incomplete last log record on all nodes, as a power failure would. The nodes must
// restart without operator intervention.
func TestTornFinalRecords(t *testing.T) { testcluster.Run(t, testTornFinalRecords) }

func testTornFinalRecords(t *testing.T) {
	for _, c := range []struct {
		nodes, minRows int
		tear           func(wal []byte) []byte
	}{
		{1, 20, func(wal []byte) []byte { return wal[:len(bytes.TrimRight(wal, "\x00"))-2] }},
		// A power failure cannot tear a record that was acknowledged. If a majority lost one, a replica that still had
		// it would stop, as in TestUndetectedRestoreFromOldCopy.
		{3, 21, appendTornRecord},
	} {
		cluster := testcluster.Start(t, c.nodes)
		insertMarks(t, cluster.Nodes[0], 0, 21)
		for _, n := range cluster.Nodes {
			n.Kill()
			paths, _ := filepath.Glob(filepath.Join(n.Dir, "log", "*.log"))
			content, err := os.ReadFile(paths[len(paths)-1])
			if err == nil {
				err = os.WriteFile(paths[len(paths)-1], c.tear(content), 0o600)
			}
			if err != nil {
				t.Fatal(err)
			}
		}
		cluster.Start()
		for _, n := range cluster.Nodes {
			n.WaitLog("discarding an incomplete write")
			if got := queryInt(t, n, "SELECT count(*) FROM t"); got < c.minRows || strings.Contains(n.Log(100), "damaged") {
				t.Errorf("%s has %d rows:\n%s", n.Name, got, n.Log(100))
			}
		}
	}
}

// appendTornRecord adds the beginning of a record after the last record of a write-ahead log. The format is described
// in package storage.
func appendTornRecord(wal []byte) []byte {
	const blockBytes, maxHeaderBytes = 32 << 10, 19
	headerBytes := 11
	if wal[6] > 8 { // the type of the first chunk gives the encoding
		headerBytes = maxHeaderBytes
	}
	wal = append(wal, make([]byte, blockBytes)...)
	end := 0
	for wal[end+6] != 0 {
		end += headerBytes + int(binary.LittleEndian.Uint16(wal[end+4:]))
		if rest := blockBytes - end%blockBytes; rest < headerBytes {
			end += rest
		}
	}
	return append(wal[:end], wal[:maxHeaderBytes+1]...)
}

// TestChecksumMismatchIsReported changes a replica's data in a way that leaves all files valid.
func TestChecksumMismatchIsReported(t *testing.T) { testcluster.Run(t, testChecksumMismatchIsReported) }

func testChecksumMismatchIsReported(t *testing.T) {
	cluster := testcluster.Start(t, 3, harness.Hash, "--storage-compare-interval", "200ms")
	n1, n3 := cluster.Nodes[0], cluster.Nodes[2]
	insertMarks(t, n3, 0, 10)
	queryInt(t, n3, "SELECT count(*) FROM ssmr.replicas")
	n3.Terminate()
	changeRow(t, n3, mark(5))
	n3.Start()
	report := regexp.MustCompile(`level=ERROR msg="checksum mismatch.* replica=n3`)
	poll.Until(t, "a node logs the mismatch", func() bool {
		return report.MatchString(n1.Log(100) + cluster.Nodes[1].Log(100) + n3.Log(100))
	})
	if got := queryInt(t, n1, "SELECT count(*) FILTER (WHERE node = 'n3') * 10 + count(*) FROM ssmr.replicas WHERE error LIKE 'checksum mismatch%'"); got != 11 {
		t.Errorf("ssmr.replicas has %d mismatches, %d of them on n3; want one, on n3", got%10, got/10)
	}
}

// changeRow alters the row that contains a text in the state store of a stopped node.
func changeRow(t *testing.T, n *harness.Node, text string) {
	t.Helper()
	store, err := storage.Open(filepath.Join(n.Dir, "state"), storage.Options{})
	if err != nil {
		t.Fatal(err)
	}
	defer store.Close()
	space, err := store.Space(0)
	if err != nil {
		t.Fatal(err)
	}
	it, err := space.NewIterator(nil, nil)
	if err != nil {
		t.Fatal(err)
	}
	defer it.Close()
	b := space.NewWriteBatch()
	defer b.Close()
	for ok := it.First(); ok; ok = it.Next() {
		if bytes.Contains(it.Value(), []byte(text)) {
			b.Set(it.Key(), bytes.ReplaceAll(it.Value(), []byte(text), bytes.ToLower([]byte(text))))
		}
	}
	if err := b.Commit(storage.Sync); err != nil {
		t.Fatal(err)
	}
}
