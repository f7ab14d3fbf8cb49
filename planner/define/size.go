package define

import (
	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/command"
	"github.com/ssmr/ssmr/internal/expr"
	"github.com/ssmr/ssmr/internal/pgerror"
)

// Every node keeps all table and type definitions in memory, and that memory is not charged to any client. The size
// of one definition and the total size are therefore limited. In addition, the oracle and every partition apply a
// schema change in a few log entries, each of which decodes the definition at about 15 ns per byte.
const (
	maxDefinitionBytes = 128 << 10
	maxCatalogBytes    = 128 << 20
	// maxEncodedBytes limits a definition as encoded in the log. The encoding adds overhead to small fields, and
	// some characters take six bytes.
	maxEncodedBytes = 3 * maxDefinitionBytes
)

// checkTableSize fails if t's definition is too large or the catalog is full.
func (b *binder) checkTableSize(t *catalog.Table) error {
	if size := definitionSize(t); size > maxDefinitionBytes {
		return errTooLarge(t, size)
	}
	if size := len(command.AppendTable(nil, t)); size > maxEncodedBytes {
		return errTooLarge(t, size*maxDefinitionBytes/maxEncodedBytes+1)
	}
	return b.checkCatalogCapacity()
}

func errTooLarge(t *catalog.Table, size int) error {
	return pgerror.New(pgerror.ProgramLimitExceeded, "the definition of table %q is too large", t.Name).
		WithDetail("Its defaults, constraints, policies and names total %d bytes, but the maximum is %d.", size, maxDefinitionBytes)
}

// checkCatalogCapacity fails if the catalog is full. Statements that enlarge the catalog call it.
func (b *binder) checkCatalogCapacity() error {
	if all := catalogSize(b.Config.Catalog); all > maxCatalogBytes {
		return pgerror.New(pgerror.ProgramLimitExceeded, "the definitions of all tables and types are too large").
			WithDetail("Including comments and privileges they total %d bytes, but the maximum is %d.", all, maxCatalogBytes)
	}
	return nil
}

// catalogSize estimates the total size of all definitions in bytes.
func catalogSize(s *catalog.Snapshot) int {
	size := 0
	for _, t := range s.Tables {
		size += definitionSize(t)
	}
	for _, d := range s.Definitions {
		size += len(d.Name)
		if d.Routine != nil {
			size += routineSize(d.Routine)
		}
		if d.Domain != nil {
			size += domainSize(d.Domain)
		}
		if d.Enum != nil {
			for i := range d.Enum.Values {
				size += 8 + len(d.Enum.Values[i].Label)
			}
		}
	}
	for _, e := range s.Entries {
		size += 16 * len(e.ACL)
		for _, list := range e.Columns {
			size += 16 * len(list)
		}
		for i := range e.Comments {
			size += len(e.Comments[i].Name) + len(e.Comments[i].Text)
		}
	}
	for i := range s.Roles {
		r := &s.Roles[i]
		size += len(r.Name) + len(r.Secret) + 8*len(r.MemberOf) + len(r.Comment)
	}
	return size
}

// definitionSize estimates the size of a table's definition in bytes.
func definitionSize(t *catalog.Table) int {
	size := len(t.Name) + len(t.KeyName)
	for i := range t.Columns {
		c := &t.Columns[i]
		size += len(c.Name) + len(c.Missing)
		for _, value := range []*catalog.DefaultExpr{c.Default, c.Generated} {
			if value != nil {
				size += len(value.Text) + len(value.Expr)
			}
		}
		if c.Domain != nil {
			size += checksSize(c.Domain.Checks)
		}
	}
	size += checksSize(t.Checks)
	for i := range t.Indexes {
		x := &t.Indexes[i]
		size += len(x.Name) + 16*(len(x.Keys)+len(x.Include)) + conditionSize(x.Where)
		for j := range x.Keys {
			size += conditionSize(x.Keys[j].Value)
		}
	}
	for i := range t.ForeignKeys {
		k := &t.ForeignKeys[i]
		size += len(k.Name) + 16*len(k.Columns)
	}
	for i := range t.Security.Policies {
		p := &t.Security.Policies[i]
		size += len(p.Name) + 8*len(p.Roles)
		size += conditionSize(p.Using) + conditionSize(p.Check)
	}
	for i := range t.Triggers {
		g := &t.Triggers[i]
		size += len(g.Name) + len(g.OldTable) + len(g.NewTable) + 8*len(g.Columns) + conditionSize(g.When)
		for _, arg := range g.Args {
			size += len(arg) + 4
		}
	}
	if v := t.View; v != nil {
		size += textSize(v.Text, v.Uses)
		for _, n := range v.Names {
			size += namesSize(&n)
		}
	}
	for name, value := range t.Placement.Options {
		size += len(name) + len(value)
	}
	return size
}

func conditionSize(c *catalog.StoredExpr) int {
	if c == nil {
		return 0
	}
	size := len(c.Text) + textSize(c.Parts, c.Uses) + len(c.Expr)
	for i := range c.Names {
		size += namesSize(&c.Names[i])
	}
	return size
}

func namesSize(n *catalog.ReferencedTable) int {
	size := len(n.Name) + 8*len(n.Used)
	for _, column := range n.Columns {
		size += len(column)
	}
	return size
}

// fold performs constant folding on an expression of a definition and checks the size of the result.
func (b *binder) fold(x expr.Expr) (expr.Expr, error) {
	x, err := (&expr.ConstantFolder{Interrupt: b.Context}).Fold(x)
	if err != nil {
		return nil, err
	}
	return x, checkExprSize(x)
}

// checkExprSize rejects an expression that is too large for any definition, before time is spent analyzing and
// encoding it.
func checkExprSize(x expr.Expr) error {
	if expr.Size(x) > maxDefinitionBytes/2 { // each node encodes to at least two bytes
		return errLargeExpr()
	}
	return nil
}

func errLargeExpr() error {
	return pgerror.New(pgerror.ProgramLimitExceeded, "the expression is too large").WithDetail("A definition can have at most %d bytes.", maxDefinitionBytes)
}

// textSize returns the size of a stored query text that is split at its name references.
func textSize(parts []string, uses []catalog.NameReference) (size int) {
	for _, part := range parts {
		size += len(part)
	}
	for _, u := range uses {
		size += len(u.Text) + len(u.Function)
	}
	return size
}
