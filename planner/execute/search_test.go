package execute_test

import (
	"fmt"
	"sync"
	"testing"

	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/testhooks/bubble"
)

func TestLargeSearchIsRepeatedOnlyAfterChange(t *testing.T) {
	forEachIsolation(t, func(f *triggerFixture) {
		f.ddl("INSERT INTO r SELECT generate_series(1, 300), 0")
		evaluations := f.count("evaluate")
		if f.check("UPDATE r SET a = a + 1", "UPDATE 300"); evaluations.Load() != 4 {
			f.t.Errorf("%d evaluations in 4 partitions", evaluations.Load())
		}
		var once sync.Once
		f.w.SetHook(func(step string, _ object.PartitionID) error {
			if step == "lock" {
				once.Do(func() { f.run("UPDATE r SET a = 10 WHERE id = 7") })
			}
			return nil
		})
		f.check("UPDATE r SET a = a + 1", "UPDATE 300")
		f.check("SELECT a FROM r WHERE id = 7", "11", "SELECT 1")
	})
}

// TestLookupOfManyKeys has adjacent, distant and absent keys. The long ones are truncated to the same index key.
func TestLookupOfManyKeys(t *testing.T) { bubble.Test(t, testLookupOfManyKeys) }

func testLookupOfManyKeys(t *testing.T) {
	f := newFixture(t)
	const key = "CASE WHEN g BETWEEN 30 AND 33 THEN repeat('5', 5000) ELSE '' END || g"
	f.run("CREATE TABLE m (id int PRIMARY KEY, k text)")
	f.run("CREATE INDEX ON m (k)")
	f.run("INSERT INTO m SELECT 2 * g + n, " + key + " FROM generate_series(1, 1000) g, generate_series(0, 1) n")
	const query = "SELECT count(*), sum(id) FROM m WHERE %s = ANY (ARRAY(SELECT %s FROM generate_series(-9, 1500) g WHERE g %% 30 < 3))"
	if got, want := f.run(fmt.Sprintf(query, "k", key)), f.run(fmt.Sprintf(query, "k || ''", key)); got[0] != want[0] {
		t.Errorf("got %s with the index, and %s without", got, want)
	}
}
