package define

import (
	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/command"
	"github.com/ssmr/ssmr/internal/expr"
	"github.com/ssmr/ssmr/internal/pgerror"
)

// Every node keeps the definitions of all tables and types in memory, in no client's account. So one has a
// bound, and all together have one. A change of one is executed by the oracle and all partitions in few
// entries of the log, which decode it each: some 15 ns for a byte.
const (
	maxDefinition  = 128 << 10
	maxDefinitions = 128 << 20
	// maxEncoded bounds a definition as the log has it, where small parts take more, and some characters six bytes.
	maxEncoded = 3 * maxDefinition
)

// checkSize refuses a definition that is too large, or one too many.
func (b *binder) checkSize(t *catalog.Table) error {
	if size := definitionSize(t); size > maxDefinition {
		return errTooLarge(t, size)
	}
	if size := len(command.AppendTable(nil, t)); size > maxEncoded {
		return errTooLarge(t, size*maxDefinition/maxEncoded+1)
	}
	return b.checkRoom()
}

func errTooLarge(t *catalog.Table, size int) error {
	return pgerror.New(pgerror.ProgramLimitExceeded, "the definition of table %q is too large", t.Name).
		WithDetail("Its defaults, constraints, policies and names have %d bytes, and can have %d.", size, maxDefinition)
}

// checkRoom refuses what makes the catalog larger where it is full.
func (b *binder) checkRoom() error {
	if all := catalogSize(b.Config.Catalog); all > maxDefinitions {
		return pgerror.New(pgerror.ProgramLimitExceeded, "the definitions of all tables and types are too large").
			WithDetail("With comments and privileges they have %d bytes, and can have %d.", all, maxDefinitions)
	}
	return nil
}

// catalogSize is about what the definitions of everything take.
func catalogSize(s *catalog.Snapshot) int {
	size := 0
	for _, t := range s.Tables {
		size += definitionSize(t)
	}
	for _, d := range s.Definitions {
		size += len(d.Name)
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

// definitionSize is about what a table's definition takes.
func definitionSize(t *catalog.Table) int {
	size := len(t.Name) + len(t.KeyName)
	for i := range t.Columns {
		c := &t.Columns[i]
		size += len(c.Name) + len(c.Missing)
		for _, value := range []*catalog.Default{c.Default, c.Generated} {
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

func conditionSize(c *catalog.Condition) int {
	if c == nil {
		return 0
	}
	size := len(c.Text) + textSize(c.Parts, c.Uses) + len(c.Expr)
	for i := range c.Names {
		size += namesSize(&c.Names[i])
	}
	return size
}

func namesSize(n *catalog.NamedTable) int {
	size := len(n.Name) + 8*len(n.Used)
	for _, column := range n.Columns {
		size += len(column)
	}
	return size
}

// fold computes what is constant in an expression of a definition.
func (b *binder) fold(x expr.Expr) (expr.Expr, error) {
	x, err := (&expr.Folder{Interrupt: b.Context}).Fold(x)
	if err != nil {
		return nil, err
	}
	return x, checkExprSize(x)
}

// checkExprSize refuses an expression that no definition has room for, before that is taken apart and encoded.
func checkExprSize(x expr.Expr) error {
	if expr.Size(x) > maxDefinition/2 { // a node takes two bytes at least
		return errLargeExpr()
	}
	return nil
}

func errLargeExpr() error {
	return pgerror.New(pgerror.ProgramLimitExceeded, "the expression is too large").WithDetail("A definition can have %d bytes.", maxDefinition)
}

// textSize is that of a text which is cut at names.
func textSize(parts []string, uses []catalog.NameUse) (size int) {
	for _, part := range parts {
		size += len(part)
	}
	for _, u := range uses {
		size += len(u.Text) + len(u.Function)
	}
	return size
}
