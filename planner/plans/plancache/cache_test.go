package plancache

import (
	"strings"
	"testing"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/planner/plans/plan"
	"github.com/ssmr/ssmr/planner/syntax/dialect/lexer"
)

func TestPlanCache(t *testing.T) {
	c := New(3, 100<<10)
	snap := func(version object.SchemaVersion) *catalog.Snapshot {
		s := new(catalog.Snapshot)
		s.PutTable(&catalog.Table{ID: 1, Version: version})
		return s
	}
	p := &plan.Plan{Cacheable: true, Tables: []*catalog.Table{{ID: 1, Version: 5}}}
	key := func(s string) Key { return Key{Text: s} }
	for _, s := range []string{"a", "b", "c"} {
		c.Put(key(s), p)
	}
	if c.Get(key("a"), snap(5)) == nil {
		t.Error("a was evicted")
	}
	c.Put(key("d"), p)
	if c.Get(key("b"), snap(5)) != nil {
		t.Error("b, the least recently used, was kept")
	}
	if c.Get(key("a"), snap(6)) != nil || c.Get(key("a"), snap(5)) != nil {
		t.Error("a plan of an older version was kept")
	}
	c.Put(key(strings.Repeat("x", 101)), p) // a 1024th of the whole is the most
	c.Put(key("now"), &plan.Plan{})
	c.Put(key("repeat"), &plan.Plan{Cacheable: true, ConstantBytes: 10 << 10})
	if kept := c.plans; len(kept.byKey) != 2 || kept.order.Len() != 2 || kept.size != 2*int(lexer.EstimateMemory(t.Context(), "a")/4) {
		t.Errorf("%d plans, %d in order, %d bytes", len(kept.byKey), kept.order.Len(), kept.size)
	}
}
