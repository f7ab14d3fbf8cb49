package bindtest

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/format"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/sql/datum"
	"github.com/ssmr/ssmr/internal/sql/expr/sqlfn"
	"github.com/ssmr/ssmr/internal/sql/pgerror"
	"github.com/ssmr/ssmr/planner/plans/plan"
	"github.com/ssmr/ssmr/planner/semantics/bind"
	"github.com/ssmr/ssmr/planner/semantics/define"
	"github.com/ssmr/ssmr/planner/semantics/resolve"
	"github.com/ssmr/ssmr/planner/syntax/dialect"
)

// Catalog is an in-memory catalog with two partitions. It applies schema changes immediately.
type Catalog struct {
	Snapshot *catalog.Snapshot
	Base     bind.Config // the configuration that statements are bound with; tests may change it
	next     object.TableID
}

// NewCatalog returns the catalog of an empty database named app.
func NewCatalog() *Catalog {
	s := &catalog.Snapshot{Partitions: []catalog.Partition{{ID: 1}, {ID: 2}}, Schemas: catalog.NewSchemaSet(catalog.SystemSchemas()...)}
	s.Cluster.Version = format.Supported().Max
	return &Catalog{next: 100, Snapshot: s, Base: bind.Config{Environment: resolve.Environment{Catalog: s, Database: "app"}, PlacementPolicies: placementPolicies{s},
		Parse: dialect.Parse, Session: &sqlfn.Session{TransactionTime: 86400_000_000}}}
}

// Config returns c.Base with the given parameter types.
func (c *Catalog) Config(params []datum.Type) bind.Config {
	config := c.Base
	config.Params = params
	return config
}

// Bind parses and binds a statement. params holds the parameter types that the client declared.
func (c *Catalog) Bind(sql string, params []datum.Type) (*plan.Plan, error) {
	stmt, err := dialect.Parse(context.Background(), sql)
	if err != nil {
		return nil, err
	}
	if stmt == nil {
		return nil, pgerror.New(pgerror.SyntaxError, "an empty statement is not bound")
	}
	return define.Statement(context.Background(), stmt, c.Config(params))
}

// Run binds a statement and returns its plan as text. If the statement changes a table, a view, a placement policy
// or a partition, Run applies the change and describes the result instead.
func (c *Catalog) Run(sql string, params []datum.Type) ([]string, error) {
	p, err := c.Bind(sql, params)
	if err != nil {
		return nil, err
	}
	switch r := p.Root.(type) {
	case *plan.CreateTable:
		if r.Exists {
			return []string{plan.ExistsNotice(r.Spec.Table.Name).Message}, nil
		}
		r.Spec.Table.ID, r.Spec.Table.OID = c.next, object.OID(c.next)
		c.next++
		c.group(r.Spec.Table)
		c.put(r.Spec.Table)
		return DescribeTable(r.Spec.Table), nil
	case *plan.AlterTable:
		var lines []string
		for _, n := range r.Notices {
			lines = append(lines, "NOTICE "+n.Code+" "+n.Message)
		}
		if r.NoOp {
			return append(lines, "nothing to do"), nil
		}
		if r.Spec.Rekeyed {
			c.group(r.Spec.Table)
			lines = append(lines, "the rows get other keys")
		}
		c.put(r.Spec.Table)
		lines = append(lines, DescribeTable(r.Spec.Table)...)
		for i := range r.Spec.Table.Indexes {
			if x := &r.Spec.Table.Indexes[i]; !x.Global() { // there are no rows whose value columns must be filled
				x.Building = false
			}
		}
		if s := r.Spec; len(s.NotNull)+len(s.Checks)+len(s.Empty) > 0 {
			lines = append(lines, fmt.Sprintf("verify: not null %v, checks %v, empty %v", s.NotNull, s.Checks, s.Empty))
		}
		return lines, nil
	case *plan.Drop:
		var lines []string
		for _, n := range r.Notices {
			lines = append(lines, "NOTICE "+n.Message)
		}
		for _, ref := range r.Spec.Tables {
			lines = append(lines, fmt.Sprintf("drop %s %d", ref.Name, ref.ID))
			t := c.Snapshot.Tables.Get(ref.ID)
			c.Snapshot.RemoveTable(t)
			for _, key := range c.Snapshot.ReferencingKeys(t) {
				child := *key.Table
				child.ForeignKeys = slices.DeleteFunc(slices.Clone(child.ForeignKeys), func(k catalog.ForeignKey) bool { return k.Parent == t.OID })
				c.Snapshot.PutTable(&child)
			}
		}
		return lines, nil
	case *plan.Truncate:
		return []string{fmt.Sprintf("truncate %v, restart %v", r.Spec.Tables, r.Spec.RestartIdentity)}, nil
	case *plan.ChangePlacementPolicy:
		return c.changePolicy(r), nil
	case *plan.ChangePlacementGroup:
		var lines []string
		for _, change := range r.Change.Tables {
			t := *c.Snapshot.Tables.Get(change.Base.ID)
			t.Placement, t.Rules = change.Placement, change.Rules
			c.put(&t)
			lines = append(lines, fmt.Sprintf("%s: placement %s %v static %v rules %v", t.Name, t.Placement.Policy, t.Placement.Options, t.Placement.Static, t.Rules))
		}
		return lines, nil
	case *plan.ChangePartition:
		c.Snapshot.Partition(r.Change.Partition).PartitionLimits = r.Change.Limits
		l := r.Change.Limits
		return []string{fmt.Sprintf("partition %d labels %v capacity %d closed %v", r.Change.Partition, l.Labels, l.Capacity, l.Closed)}, nil
	case *plan.Utility:
		return []string{fmt.Sprintf("utility %T", r.Statement)}, nil
	case *plan.Explain:
		return append(r.Text(nil), fmt.Sprintf("Output: %s %s", p.Columns[0].Name, p.Columns[0].Type)), nil
	}
	return (&plan.Explain{Plan: p, Verbose: true, NoCosts: true}).Text(nil), nil
}

// group assigns a table's placement group id, as the oracle does.
func (c *Catalog) group(t *catalog.Table) {
	g := &t.Placement.Group
	if g.Columns == 0 {
		return
	}
	g.ID = t.ID + 1000
	for id, other := range c.Snapshot.Groups.All() {
		if other.Placement.Group.Name == g.Name {
			g.ID = id
		}
	}
}

func (c *Catalog) changePolicy(r *plan.ChangePlacementPolicy) []string {
	if r.Missing {
		return []string{"NOTICE " + plan.MissingPolicyNotice(r.Change.Policy.Name).Message}
	}
	p := r.Change.Policy
	line := fmt.Sprintf("policy %s from %d: %s sha256 %q plain text %v options %v drop %v",
		p.Name, r.Change.Base, p.Plugin, p.SHA256, p.PlainText, p.Options, r.Change.Drop)
	c.Snapshot.Policies = slices.DeleteFunc(c.Snapshot.Policies, func(have catalog.PlacementPolicy) bool { return have.Name == p.Name })
	if !r.Change.Drop {
		p.Version = r.Change.Base + 1
		c.Snapshot.Policies = append(c.Snapshot.Policies, p)
	}
	return []string{line}
}

func (c *Catalog) put(t *catalog.Table) {
	t.Version++
	c.Snapshot.PutTable(t)
	c.Snapshot.DeriveGroups(new(catalog.Snapshot))
}

// placementPolicies implements the placement policies hash, column and list as far as binding needs them. It also knows
// the placement policies in the catalog.
type placementPolicies struct{ snapshot *catalog.Snapshot }

func (placementPolicies) Builtin(policy string) bool {
	return policy == "hash" || policy == "column" || policy == "list"
}

func (placementPolicies) Fallback(_ *catalog.Table, policy string) error {
	if policy != "hash" {
		return pgerror.New(pgerror.InvalidParameterValue, "policy %q cannot be a fall-back", policy)
	}
	return nil
}

func (ps placementPolicies) Placement(_ context.Context, t *catalog.Table, policy string, options map[string]string) (catalog.Placement, error) {
	p := catalog.Placement{Policy: policy, Options: options}
	switch policy {
	case "hash":
		p.Static = true
	case "list":
	case "column":
		p.Static = true
		for _, name := range strings.Split(options["column.names"], ",") {
			at := -1
			for k, i := range t.PrimaryKey {
				if t.Columns[i].Name == name {
					at = k
				}
			}
			if at < 0 {
				return p, pgerror.New(pgerror.InvalidParameterValue, "placement option %q names no column of the key: %q", "column.names", name)
			}
			p.Columns = append(p.Columns, at)
		}
	default:
		p.IsPlugin = true
		if !slices.ContainsFunc(ps.snapshot.Policies, func(have catalog.PlacementPolicy) bool { return have.Name == policy }) {
			return p, pgerror.New(pgerror.UndefinedObject, "placement policy %q does not exist", policy)
		}
	}
	return p, nil
}
