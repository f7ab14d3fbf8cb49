package execute_test

import (
	"context"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/sql/pgerror"
	"github.com/ssmr/ssmr/internal/testhooks/bubble"
)

// TestPanicFailsOnlyItsStatement injects a panic into each kind of partition call. The statement must fail with an
// internal error, whichever goroutine panics.
func TestPanicFailsOnlyItsStatement(t *testing.T) { bubble.Test(t, testPanicFailsOnlyItsStatement) }

func testPanicFailsOnlyItsStatement(t *testing.T) {
	f := newFixture(t)
	for _, sql := range []string{
		"SELECT sum(a) FROM t", "SELECT * FROM t WHERE id IN (1, 2, 3, 4, 5, 6, 7, 8)", "UPDATE t SET a = a + 1 WHERE a > 3",
		"DELETE FROM t WHERE id IN (1, 2, 3, 4, 5, 6, 7, 8) AND a < 0", "CREATE UNIQUE INDEX u ON t (id, a)", "CREATE INDEX i ON t (a)",
	} {
		steps := 0
		for _, step := range []string{"read", "next", "answered", "snapshot", "evaluate", "transact", "write", "install"} {
			var met atomic.Bool
			f.w.SetHook(func(s string, _ object.PartitionID) error {
				if s == step {
					met.Store(true)
					panic(step)
				}
				return nil
			})
			err := func() (err error) {
				defer func() {
					if p := recover(); p != nil { // the connection handler recovers in the same way
						err = pgerror.OpaqueInternal()
					}
				}()
				_, _, err = f.rows(context.Background(), sql)
				return err
			}()
			f.w.SetHook(nil)
			f.run("DROP INDEX IF EXISTS u, i")
			if !met.Load() {
				continue
			}
			steps++
			background := strings.HasPrefix(sql, "CREATE INDEX") // the partitions continue the build on their own
			if e := pgerror.As(err); (e == nil || e.Code != pgerror.InternalError) && !(background && err == nil) {
				t.Errorf("%s, with a panic in %q: %v", sql, step, err)
			}
			if rows, _, err := f.rows(context.Background(), "SELECT count(*) FROM t"); err != nil || strings.Join(rows, "") != "200" {
				t.Errorf("%s, with a panic in %q: then %v, %v", sql, step, rows, err)
			}
		}
		if steps == 0 {
			t.Errorf("%s makes no partition calls", sql)
		}
	}
}
