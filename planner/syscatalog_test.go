package planner

import (
	"strings"
	"testing"

	"github.com/ssmr/ssmr/tests/lib/memcluster"
)

// TestSystemCatalogReadsAreConsistent checks that a statement reads all system catalog relations from the same catalog version.
func TestSystemCatalogReadsAreConsistent(t *testing.T) {
	b := newBackend(t, memcluster.New(t, 1), Config{})
	main, other := connect(t, b, nil), connect(t, b, nil)
	main.do(t, `BEGIN; DECLARE c CURSOR FOR
		SELECT count(*) FROM pg_class WHERE relname = 'u' UNION ALL SELECT count(*) FROM pg_attribute WHERE attname = 'of_u'; FETCH c`)
	other.do(t, "CREATE TABLE u (of_u int)")
	if out := main.do(t, "FETCH c"); !strings.Contains(out, "\n0\n") {
		t.Errorf("columns of a nonexistent table: %s", out)
	}
}
