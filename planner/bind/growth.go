package bind

import (
	"context"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/expr"
	"github.com/ssmr/ssmr/planner/ast"
)

// The memory that the words of a statement take is asked for before it is read. But a word can stand for much: for a view,
// the columns of a table, a default, a domain's conditions, a query of WITH that is planned again. That is counted here.

// About what things take while a statement is planned, in bytes.
const (
	nodeBytes    = 64  // of an expression, each time that it is planned
	columnBytes  = 256 // of a relation, or named by a star
	valueBytes   = 16  // of a column in a row of INSERT
	textBytes    = 64  // for each byte of a text in the catalog
	encodedBytes = 12  // for each byte of an expression in the catalog
	// growthStep is how much is asked for at once. Most statements never ask.
	growthStep = 256 << 10
)

// grow counts memory that the statement's text does not tell of. The next step asks for it.
func (b *Binder) grow(bytes int) { b.grown += int64(bytes) }

// askForGrowth asks for the memory that was counted, where that is worth it.
func (b *Binder) askForGrowth() error {
	more := b.grown - b.granted
	if more < growthStep {
		return nil
	}
	if b.Context.Err() != nil {
		return context.Cause(b.Context)
	}
	if b.Config.Grow != nil {
		if err := b.Config.Grow(more); err != nil {
			return err
		}
	}
	b.granted = b.grown
	return nil
}

// growBy counts memory and asks for it.
func (b *Binder) growBy(bytes int) error {
	b.grow(bytes)
	return b.askForGrowth()
}

func (b *Binder) growByNodes(nodes int) error { return b.growBy(nodes * nodeBytes) }

// parse reads a text of the catalog.
func (b *Binder) parse(text string) (ast.Statement, error) {
	if err := b.growBy(len(text) * textBytes); err != nil {
		return nil, err
	}
	return b.Config.Parse(b.Context, text)
}

// ofDomain is a value that has to fulfil the conditions of a domain.
func (b *Binder) ofDomain(x expr.Expr, domain *catalog.ColumnDomain) (expr.Expr, error) {
	if err := b.growBy(checksBytes(domain.Checks)); err != nil {
		return nil, err
	}
	return domain.Value(x)
}

// rulesBytes is about what the columns of a table take in a statement that writes it, with their defaults and conditions.
func (b *Binder) rulesBytes(t *catalog.Table) int {
	n := len(t.Columns)*columnBytes + checksBytes(t.Checks)
	for i := range t.Columns {
		c := &t.Columns[i]
		if value := b.Config.Catalog.DefaultOf(c); value != nil {
			n += len(value.Expr) * encodedBytes
		}
		if c.Generated != nil {
			n += len(c.Generated.Expr) * encodedBytes
		}
		if c.Domain != nil {
			n += checksBytes(c.Domain.Checks)
		}
	}
	return n
}

func checksBytes(checks []catalog.Check) (n int) {
	for i := range checks {
		n += len(checks[i].Expr) * encodedBytes
	}
	return n
}
