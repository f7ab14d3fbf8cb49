package bind_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/sql/pgerror"
	"github.com/ssmr/ssmr/planner/plans/plan"
	"github.com/ssmr/ssmr/planner/semantics/bind/bindtest"
	"github.com/ssmr/ssmr/planner/semantics/define"
	"github.com/ssmr/ssmr/planner/syntax/dialect"
)

// A name that a statement repeats many times counts only once.
func TestRepeatedNames(t *testing.T) {
	c := bindtest.NewCatalog()
	if _, err := c.Run("create table t (id bigint primary key, n int)", nil); err != nil {
		t.Fatal(err)
	}
	const times = 10_000
	p, err := c.Bind("lock table t"+strings.Repeat(", t", times), nil)
	if err != nil {
		t.Fatal(err)
	}
	if n := len(p.Root.(*plan.LockTable).Tables); n != 1 {
		t.Errorf("%d tables are locked", n)
	}
	stmt, err := dialect.Parse(t.Context(), "create policy p on t to postgres"+strings.Repeat(", postgres", times)+" using (true)")
	if err != nil {
		t.Fatal(err)
	}
	config := c.Config(nil)
	c.Snapshot.Roles, config.Role = []catalog.Role{catalog.Bootstrap()}, catalog.BootstrapRole
	if p, err = define.Statement(t.Context(), stmt, config); err != nil {
		t.Fatal(err)
	}
	if n := len(p.Root.(*plan.AlterTable).Spec.Table.Security.Policies[0].Roles); n != 1 {
		t.Errorf("a policy has %d roles", n)
	}
}

// A table can have foreign keys up to a limit, and each gets a generated name.
func TestManyForeignKeys(t *testing.T) {
	c := bindtest.NewCatalog()
	key := ", foreign key (id) references t (id)"
	if _, err := c.Run("create table t (id bigint primary key"+strings.Repeat(key, 1000)+")", nil); err != nil {
		t.Fatal(err)
	}
	keys := c.Snapshot.Relation("public", "t").ForeignKeys
	if len(keys) != 1000 || keys[999].Name != "t_id_fkey999" {
		t.Errorf("%d foreign keys, the last is %+v", len(keys), keys[len(keys)-1])
	}
	_, err := c.Run("create table u (id bigint primary key"+strings.Repeat(key, 200_000)+")", nil)
	if e := pgerror.As(err); e == nil || e.Code != pgerror.ProgramLimitExceeded {
		t.Errorf("%v", err)
	}
}

// The binder rejects an enum that exceeds the maximum size of a definition.
func TestEnumSizeLimit(t *testing.T) {
	c := bindtest.NewCatalog()
	labels := make([]string, 300_000)
	for i := range labels {
		labels[i] = fmt.Sprintf("'l%d'", i)
	}
	_, err := c.Bind("create type e as enum ("+strings.Join(labels, ", ")+")", nil)
	if e := pgerror.As(err); e == nil || e.Code != pgerror.ProgramLimitExceeded {
		t.Errorf("%v", err)
	}
	p, err := c.Bind("create type e as enum ("+strings.Join(labels[:3], ", ")+")", nil)
	if err != nil {
		t.Fatal(err)
	}
	if e := p.Root.(*plan.ChangeDefinitions).Change.Set[0].Enum; len(e.Values) != 3 || e.Find("l2") != 2 || e.Values[1].SortKey >= e.Values[2].SortKey {
		t.Errorf("%v", e)
	}
}
