package pgcatalog

import (
	"encoding/hex"
	"iter"
	"maps"
	"math"
	"slices"
	"strconv"
	"strings"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/sql/datum"
	"github.com/ssmr/ssmr/internal/sql/expr"
	"github.com/ssmr/ssmr/internal/sql/extension/bundled"
	"github.com/ssmr/ssmr/internal/sql/sqlquote"
	"github.com/ssmr/ssmr/planner/syntax/dialect/lexer"
)

func sortedKeys[V any](m map[string]V) []string { return slices.Sorted(maps.Keys(m)) }

// roleName returns the name of a role, or "" if it does not exist.
func (s *Source) roleName(id object.RoleID) string {
	if r := s.RoleByID(id); r != nil {
		return r.Name
	}
	return ""
}

// hasDefault reports whether pg_attrdef has a row for a column.
func hasDefault(c *catalog.Column) bool {
	return !c.Dropped && !c.Hidden && !c.Identity && (c.Generated != nil || c.Serial || c.Default != nil)
}

// defaultOf returns the default of a column as a pg_node_tree, or "" if the column has no default.
func (s *Source) defaultOf(t *catalog.Table, column int) string {
	c := &t.Columns[column]
	switch {
	case !hasDefault(c):
		return ""
	case c.Generated != nil:
		return nodeTree(c.Generated.Expr, "")
	case c.Serial:
		return "nextval(" + sqlquote.Literal(s.className(uint32(c.Sequence))) + "::regclass)"
	}
	return nodeTree(c.Default.Expr, c.Default.Text)
}

// nodeTree returns the pg_node_tree value for an expression. In ssmr, a pg_node_tree is either an opening brace
// followed by the encoded expression in hexadecimal, or the expression's SQL text.
func nodeTree(encoded []byte, given string) string {
	if _, err := strconv.ParseFloat(given, 64); err == nil {
		return formatNumber(given) // use the original text; the encoded value was rounded to the column type
	}
	return "{" + hex.EncodeToString(encoded)
}

// formatNumber formats a numeric literal for a definition. A negative number is quoted and cast to the type that
// its digits imply.
func formatNumber(number string) string {
	n, err := strconv.ParseInt(number, 10, 64)
	switch {
	case number[0] != '-':
		return number
	case err != nil:
		return sqlquote.Literal(number) + "::numeric"
	case n < math.MinInt32:
		return sqlquote.Literal(number) + "::bigint"
	}
	return sqlquote.Literal(number) + "::integer"
}

// exprText returns the SQL text of a pg_node_tree. t is the table that it belongs to, or nil.
func (s *Source) exprText(t *catalog.Table, tree string, pretty bool) string {
	digits, encoded := strings.CutPrefix(tree, "{")
	if !encoded {
		return tree
	}
	b, err := hex.DecodeString(digits)
	if err != nil {
		return tree
	}
	x, err := expr.Decode(b)
	if err == nil && t != nil {
		x, err = expr.WithWholeRowsOf(t.Name, x)
	}
	if err != nil {
		return tree
	}
	return lexer.Reprint(expr.Definition(x, pretty, s))
}

func (s *Source) encodedExprText(t *catalog.Table, encoded []byte, pretty bool) string {
	return s.exprText(t, nodeTree(encoded, ""), pretty)
}

// pgConstraint computes pg_constraint.
func pgConstraint(r *rowEmitter) {
	for _, c := range r.candidates() {
		if c.kind != tableKind || c.table == nil {
			continue
		}
		t := c.table
		if !t.HiddenKey() {
			r.setTableConstraint(t, keyConstraint, t.KeyName, "p", t.PrimaryKey)
			r.set("conindid", integer(partOID(t, keyIndex)))
			r.set("connoinherit", yes)
			if !r.emit() {
				return
			}
		}
		for i := range t.DeclaredChecks() {
			check := &t.Checks[i]
			r.setTableConstraint(t, firstCheck+subobjectNumber(i), check.Name, "c", expr.StoredColumns(check.Expr))
			r.set("conbin", text(nodeTree(check.Expr, "")))
			r.set("convalidated", datum.NewBool(!check.NotValid))
			r.set("connoinherit", datum.NewBool(check.NoInherit))
			if !r.emit() {
				return
			}
		}
		if !r.emitMultiRowConstraints(t) || !r.emitTriggerConstraints(t) {
			return
		}
	}
	if oid, ok := r.filterValue("oid"); ok && oid < firstEnumValueOID {
		return
	}
	if none := integer(0); !r.rejects("conrelid", none) && !r.rejects("confrelid", none) && !r.rejects("conindid", none) {
		r.domainConstraints()
	}
}

// constraintsOf iterates over the OIDs and names of a table's constraints.
func constraintsOf(s *catalog.Snapshot, t *catalog.Table) iter.Seq2[uint32, string] {
	return func(yield func(uint32, string) bool) {
		if !t.HiddenKey() && !yield(partOID(t, keyConstraint), t.KeyName) {
			return
		}
		for i := range t.DeclaredChecks() {
			if !yield(partOID(t, firstCheck+subobjectNumber(i)), t.Checks[i].Name) {
				return
			}
		}
		for i := range t.Indexes {
			if x := &t.Indexes[i]; x.Constraint && !yield(constraintOID(x), x.Name) {
				return
			}
		}
		for _, k := range t.DeclaredForeignKeys() {
			if !yield(uint32(k.OID), k.Name) {
				return
			}
		}
		for i := range t.Triggers {
			if g := &t.Triggers[i]; g.Constraint && !yield(uint32(TriggerOID(t, g)), g.Name) {
				return
			}
		}
	}
}

// setTableConstraint sets the pg_constraint columns that are common to all table constraints.
func (r *rowEmitter) setTableConstraint(t *catalog.Table, p subobjectNumber, name, kind string, columns []int) {
	r.setConstraint(partOID(t, p), t.Schema, name, kind)
	r.set("conrelid", integer(t.OID))
	r.set("conkey", attnumArray(t, columns))
	r.setInheritedConstraint(t, name)
}

func (r *rowEmitter) setConstraint(oid uint32, schema object.OID, name, kind string) {
	r.set("oid", integer(oid))
	r.set("conname", text(name))
	r.set("connamespace", integer(schema))
	r.set("contype", text(kind))
	r.set("convalidated", yes)
	r.set("conislocal", yes)
	for _, action := range [...]string{"confupdtype", "confdeltype", "confmatchtype"} {
		r.set(action, text(" "))
	}
}

// attributeNumbers converts indexes into t.Columns to attribute numbers.
func attributeNumbers(t *catalog.Table, columns []int) []datum.Datum {
	list := make([]datum.Datum, len(columns))
	for i, c := range columns {
		list[i] = integer(t.AttributeNumber(c))
	}
	return list
}

// attnumArray returns attributeNumbers as an array.
func attnumArray(t *catalog.Table, columns []int) datum.Datum {
	return datum.NewArray(datum.Int2, attributeNumbers(t, columns))
}

// operatorClass returns the OID of the operator class for an index key of type t. It tries the named class first,
// then the access method's default class for the type, and then btree's default class. It returns 0 if there is
// none.
func operatorClass(method, name string, t datum.Type) uint32 {
	in := t.OID
	switch {
	case t.Is(datum.Varchar):
		in = datum.Text.OID
	case t.Is(datum.CIDR):
		in = datum.Inet.OID
	case t.IsArray():
		in = anyArray
	case t.IsEnum():
		in = anyEnum
	case t.IsMultirange():
		in = catalog.AnyMultirange.OID
	case t.Kind() == datum.KindRange:
		in = catalog.AnyRange.OID
	}
	index := relations().byName["pg_catalog.pg_opclass"].index
	var found uint32
	for _, row := range builtins("pg_opclass").rows {
		if int(row[index["opcmethod"]].Int()) != accessMethodOIDs[method] {
			continue
		}
		if name != "" && row[index["opcname"]].Text() == name {
			return uint32(row[0].Int())
		}
		if uint32(row[index["opcintype"]].Int()) == in && row[index["opcdefault"]].Bool() {
			found = uint32(row[0].Int())
		}
	}
	if found == 0 && method != "btree" { // clients join every index key to pg_opclass
		return operatorClass("btree", "", t)
	}
	return found
}

// IsOperatorClass reports whether PostgreSQL or a supported extension has an operator class with the given name, for
// any access method.
func IsOperatorClass(name string) bool {
	// pg_opclass omits BRIN's alternatives to the minmax classes.
	listed := strings.NewReplacer("_minmax_multi_ops", "_minmax_ops", "_bloom_ops", "_minmax_ops").Replace(name)
	return bundled.OfClass(name) != "" ||
		slices.ContainsFunc(builtins("pg_opclass").rows, func(row []datum.Datum) bool { return operatorClassName(oidOf(row[0])) == listed })
}

// operatorClassName returns the name of an operator class, or "" if it does not exist.
func operatorClassName(oid uint32) string {
	if row := builtins("pg_opclass").byOID[oid]; row != nil {
		return row[relations().byName["pg_catalog.pg_opclass"].index["opcname"]].Text()
	}
	return ""
}

const (
	anyArray = 2277
	anyEnum  = 3500
)
