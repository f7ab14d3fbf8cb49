package bind

import (
	"context"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/expr"
	"github.com/ssmr/ssmr/planner/ast"
)

// Memory proportional to a statement's text is reserved before the statement is parsed. But one word can expand to
// much more: a view, all columns of a table, a default, a domain's constraints, or a WITH query that is planned
// again. This file accounts for that additional memory.

// Estimated memory use during planning, in bytes.
const (
	nodeBytes    = 64  // per expression node, each time it is planned
	columnBytes  = 256 // per column of a relation or of an expanded *
	valueBytes   = 16  // per column of an inserted row
	textBytes    = 64  // per byte of SQL text stored in the catalog
	encodedBytes = 12  // per byte of an encoded expression in the catalog
	// minReservationBytes is the smallest amount that is reserved at once. Most statements never reach it.
	minReservationBytes = 256 << 10
)

// countMemory records memory use that the length of the statement text does not account for. The next call of
// countNode reserves it.
func (b *Binder) countMemory(bytes int) { b.extraBytes += int64(bytes) }

// reserveCountedMemory reserves the memory counted so far, if at least minReservationBytes are outstanding.
func (b *Binder) reserveCountedMemory() error {
	more := b.extraBytes - b.reservedBytes
	if more < minReservationBytes {
		return nil
	}
	if b.Context.Err() != nil {
		return context.Cause(b.Context)
	}
	if b.Config.ReservePlanMemory != nil {
		if err := b.Config.ReservePlanMemory(more); err != nil {
			return err
		}
	}
	b.reservedBytes = b.extraBytes
	return nil
}

// reserveMemory calls countMemory and then reserveCountedMemory.
func (b *Binder) reserveMemory(bytes int) error {
	b.countMemory(bytes)
	return b.reserveCountedMemory()
}

func (b *Binder) reserveNodes(nodes int) error { return b.reserveMemory(nodes * nodeBytes) }

// parse parses SQL text stored in the catalog and accounts for the memory of its syntax tree.
func (b *Binder) parse(text string) (ast.Statement, error) {
	if err := b.reserveMemory(len(text) * textBytes); err != nil {
		return nil, err
	}
	return b.Config.Parse(b.Context, text)
}

// applyDomainChecks wraps x in an expression that enforces the domain's constraints.
func (b *Binder) applyDomainChecks(x expr.Expr, domain *catalog.ColumnDomain) (expr.Expr, error) {
	if err := b.reserveMemory(checksBytes(domain.Checks)); err != nil {
		return nil, err
	}
	return domain.WithChecks(x)
}

// writeTargetBytes estimates the planning memory for t's columns, defaults and constraints in a statement that
// writes to t.
func (b *Binder) writeTargetBytes(t *catalog.Table) int {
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

func checksBytes(checks []catalog.CheckConstraint) (n int) {
	for i := range checks {
		n += len(checks[i].Expr) * encodedBytes
	}
	return n
}
