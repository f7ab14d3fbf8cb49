package bind_test

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"testing"

	"github.com/ssmr/ssmr/planner/semantics/bind/bindtest"
	"github.com/ssmr/ssmr/planner/semantics/define"
	"github.com/ssmr/ssmr/planner/syntax/dialect"
)

// cancelAfterChecks is a context that is canceled after a given number of calls to Err.
type cancelAfterChecks struct {
	context.Context
	asked, allowed int
}

func (c *cancelAfterChecks) Err() error {
	if c.asked++; c.asked > c.allowed {
		return context.Canceled
	}
	return nil
}

// Parsing and binding a long statement check for cancellation regularly, and stop when it is canceled.
func TestPlanningIsCancelable(t *testing.T) {
	const long = 20_000
	c := bindtest.NewCatalog()
	if _, err := c.Run("create table t (id bigint primary key, n int, name text)", nil); err != nil {
		t.Fatal(err)
	}
	tables := "select 1 from t t0"
	for i := range 300 {
		tables += fmt.Sprintf(" join t t%d on t%d.id = t%d.id", i+1, i+1, i)
	}
	for name, sql := range map[string]string{
		"tables": tables,
		"list":   "select 1 from t where id in (1" + strings.Repeat(", 1", long) + ")",
		"or":     "select 1 from t where n = 1" + strings.Repeat(" or n = 1", long),
		"values": "insert into t values (1, 2, 'x')" + strings.Repeat(", (1, 2, 'x')", long),
		"drop":   "drop table if exists x" + strings.Repeat(", x", long),
		"case":   "select case n" + strings.Repeat(" when 1 then 2", long) + " end from t group by n",
	} {
		planned := func(allowed int) (*cancelAfterChecks, error) {
			ctx := &cancelAfterChecks{Context: context.Background(), allowed: allowed}
			stmt, err := dialect.Parse(ctx, sql)
			if err == nil {
				_, err = define.Statement(ctx, stmt, c.Config(nil))
			}
			return ctx, err
		}
		all, err := planned(1 << 30)
		if err != nil {
			t.Fatalf("%s: %v", name, err)
		}
		if all.asked < long/256 {
			t.Errorf("%s: %d cancellation checks", name, all.asked)
		}
		for _, allowed := range []int{0, all.asked / 4, all.asked / 2, all.asked - 1} {
			ctx, err := planned(allowed)
			if !errors.Is(err, context.Canceled) && err == nil || ctx.asked > allowed+8 {
				t.Errorf("%s: canceled after %d of %d checks: got %v after %d checks", name, allowed, all.asked, err, ctx.asked)
			}
		}
	}
}
