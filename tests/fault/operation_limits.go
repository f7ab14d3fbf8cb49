package main

import (
	"context"
	"fmt"
	"slices"
	"time"
)

// limitGroups makes the traffic meet delays and size limits while the next steps run. The workloads then check that a rejected
// statement has had no effect.
func limitGroups(s *injector) {
	tables := slices.DeleteFunc(slices.Clone(s.tables), func(t table) bool { return !t.grouped && t.schema == "" || t.groupName != "" || t.replicated })
	limits := fmt.Sprintf("size_limit = '1kB', rate_limit = %d", pick(s.rnd, 10, 100))
	s.announce("limit the placement groups of %d tables to %s", len(tables), limits)
	s.inBackground(func(c *client) {
		for _, t := range tables {
			c.exec("LIMIT " + t.moveTarget() + " SET (" + limits + ")")
			if t.schema == "" {
				c.exemptGroups(fmt.Sprintf("LIMIT %s WHERE %s %% 3 = 0 SET (size_limit = 0)", t.moveTarget(), t.moveColumn()))
			}
		}
		time.Sleep(time.Duration(3+c.rnd.IntN(6)) * time.Second)
		for _, t := range tables {
			c.execUntilDone("LIMIT " + t.moveTarget() + " RESET (size_limit, rate_limit)")
		}
	})
}

// exemptGroups runs a LIMIT GROUP that may select no row.
func (c *client) exemptGroups(sql string) {
	if !c.ensureConnected(context.Background()) {
		return
	}
	c.run(sql, func(ctx context.Context, o *operation) error {
		_, err := o.conn.Exec(ctx, sql)
		if codeOf(err) == "42704" {
			return abandonedError("the placement groups have no rows")
		}
		return err
	})
}
