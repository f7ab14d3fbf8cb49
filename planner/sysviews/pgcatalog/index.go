package pgcatalog

import (
	"cmp"
	"slices"
	"strings"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/sql/datum"
	"github.com/ssmr/ssmr/internal/sql/expr"
	"github.com/ssmr/ssmr/internal/sql/extension/bundled"
	"github.com/ssmr/ssmr/internal/sql/sqlquote"
	"github.com/ssmr/ssmr/planner/semantics/subtable"
)

// indexOf returns the index that c represents. For the table's primary key, it constructs a descriptor.
func indexOf(c *classRow) *catalog.Index {
	if c.index != nil {
		return c.index
	}
	x := &catalog.Index{Name: c.table.KeyName, Method: "btree", Unique: true, Constraint: true, Primary: true, Options: c.table.KeyOptions}
	for _, k := range c.table.PrimaryKey {
		x.Keys = append(x.Keys, catalog.IndexKey{Column: k, Type: c.table.Columns[k].Type})
	}
	return x
}

// accessMethodOIDs maps the names of index access methods to their OIDs.
var accessMethodOIDs = map[string]int{"btree": btreeMethod, "hash": 405, "gist": 783, "gin": 2742, "brin": 3580, "spgist": 4000}

// indexColumns returns the columns of an index for pg_attribute.
func indexColumns(c *classRow) []attribute {
	x := indexOf(c)
	list := make([]attribute, 0, len(x.Keys)+len(x.Include))
	for i, k := range x.Keys {
		if k.Column >= 0 {
			list = append(list, plainColumn(i+1, &c.table.Columns[k.Column]))
			continue
		}
		name := "expr"
		if e, err := expr.Decode(k.Value.Expr); err == nil {
			written := expr.Format(e)
			if expr.HasRoutine(e) { // the encoding has no function names
				written = k.Value.Text
			}
			if f, _, ok := strings.Cut(written, "("); ok && f != "" {
				name = f
			}
		}
		list = append(list, attribute{number: i + 1, name: name, typ: k.Type})
	}
	for _, i := range x.Include {
		list = append(list, plainColumn(len(list)+1, &c.table.Columns[i]))
	}
	return list
}

// pgIndex computes pg_index.
func pgIndex(r *rowEmitter) {
	for _, c := range r.candidates() {
		if c.kind != indexKind {
			continue
		}
		x := indexOf(c)
		r.set("indexrelid", integer(c.oid))
		r.set("indrelid", integer(c.table.OID))
		r.set("indnatts", integer(len(x.Keys)+len(x.Include)))
		r.set("indnkeyatts", integer(len(x.Keys)))
		r.set("indisunique", datum.NewBool(x.Unique))
		r.set("indisexclusion", datum.NewBool(x.IsExclusion()))
		r.set("indisprimary", datum.NewBool(x.Primary))
		r.set("indisreplident", datum.NewBool(c.table.ReplicaIdentity != catalog.DefaultIdentity && uint32(identityIndex(c.table)) == c.oid))
		r.set("indisvalid", datum.NewBool(!x.Building && subtable.IsComplete(r.Snapshot, c.table, x.Name)))
		r.set("indimmediate", datum.NewBool(!x.Deferrable))
		r.set("indnullsnotdistinct", datum.NewBool(x.NullsNotDistinct))
		for _, is := range [...]string{"indisready", "indislive"} {
			r.set(is, yes)
		}
		var keys, collations, classes, options []datum.Datum
		var values []string
		for _, k := range x.Keys {
			option := 0
			if k.Descending {
				option |= 1
			}
			if k.NullsFirst {
				option |= 2
			}
			if k.Value != nil {
				values = append(values, r.encodedExprText(nil, k.Value.Expr, false))
			}
			keys = append(keys, integer(c.table.AttributeNumber(k.Column)))
			collation := builtinTypeRow(k.Type.OID).get("typcollation")
			if declared := cmp.Or(keyCollation(&k), columnCollation(c.table, &k)); declared != 0 {
				collation = integer(declared)
			}
			collations = append(collations, collation)
			classes = append(classes, integer(r.keyClass(x.Method, k.Operators, k.Type)))
			options = append(options, integer(option))
		}
		keys = append(keys, attributeNumbers(c.table, x.Include)...)
		r.set("indkey", datum.NewCatalogVector(datum.Int2Vector, keys))
		r.set("indcollation", datum.NewCatalogVector(datum.OIDVector, collations))
		r.set("indclass", datum.NewCatalogVector(datum.OIDVector, classes))
		r.set("indoption", datum.NewCatalogVector(datum.Int2Vector, options))
		if values != nil {
			r.set("indexprs", text(strings.Join(values, ", ")))
		}
		if x.Where != nil {
			r.set("indpred", text(nodeTree(x.Where.Expr, "")))
		}
		if !r.emit() {
			return
		}
	}
}

// keyText returns an index key as it appears in the index definition. If bare is set, it omits the operator class
// and sort order.
func (s *Source) keyText(t *catalog.Table, method string, k *catalog.IndexKey, bare, pretty bool) string {
	var key string
	if k.Column >= 0 {
		key = expr.QuoteIdent(t.Columns[k.Column].Name)
	} else if key = s.encodedExprText(t, k.Value.Expr, pretty); !isCall(k.Value.Expr) {
		key = "(" + key + ")"
	}
	if bare {
		return key
	}
	if own := keyCollation(k); own != 0 && own != cmp.Or(columnCollation(t, k), defaultCollation) {
		key += " COLLATE " + s.collationText(own)
	}
	// Older versions have stored any name as the operator class. An unknown class has no effect.
	if k.Operators != "" && IsOperatorClass(k.Operators) && !isDefaultClass(method, k) {
		key += " " + s.extensionPrefix(bundled.OfClass(k.Operators)) + expr.QuoteIdent(k.Operators)
	}
	if k.Descending {
		key += " DESC"
	}
	if k.NullsFirst != k.Descending {
		key += map[bool]string{true: " NULLS FIRST", false: " NULLS LAST"}[k.NullsFirst]
	}
	return key
}

var callLikeKeywords = []string{"COALESCE", "GREATEST", "LEAST", "NORMALIZE", "NULLIF"}

// isCall reports whether an encoded expression is a function call, which needs no extra parentheses as an index
// key.
func isCall(encoded []byte) bool {
	e, err := expr.Decode(encoded)
	if err != nil {
		return false
	}
	text := expr.Format(e)
	name, _, ok := strings.Cut(text, "(")
	return ok && name != "" && (name == expr.QuoteIdent(name) || slices.Contains(callLikeKeywords, name)) && strings.HasSuffix(text, ")")
}

// indexDefinition implements pg_get_indexdef, for a whole index or for one of its columns.
func indexDefinition(s *Source, a []datum.Datum) (datum.Datum, error) {
	c := s.class(oidOf(a[0]))
	if c == nil || c.kind != indexKind {
		return datum.Null, nil
	}
	if len(a) > 1 && a[1].Int() != 0 {
		x, n := indexOf(c), int(a[1].Int())
		switch {
		case n >= 1 && n <= len(x.Keys):
			return text(s.keyText(c.table, x.Method, &x.Keys[n-1], true, pretty(a, 2))), nil
		case n > len(x.Keys) && n <= len(x.Keys)+len(x.Include):
			return text(expr.QuoteIdent(c.table.Columns[x.Include[n-len(x.Keys)-1]].Name)), nil
		}
		return text(""), nil
	}
	return text(s.indexDefinition(c, !pretty(a, 2))), nil
}

// indexDefinition returns the CREATE INDEX statement for an index. If full is set, the table name is always
// schema-qualified and expressions keep all their parentheses.
func (s *Source) indexDefinition(c *classRow, full bool) string {
	table, x := s.class(uint32(c.table.OID)), indexOf(c)
	var b strings.Builder
	b.WriteString("CREATE ")
	if x.Unique {
		b.WriteString("UNIQUE ")
	}
	keys := make([]string, len(x.Keys))
	for i := range x.Keys {
		keys[i] = s.keyText(c.table, x.Method, &x.Keys[i], false, !full)
	}
	on := " ON "
	if c.table.Division != nil {
		on = " ON ONLY "
	}
	b.WriteString("INDEX " + expr.QuoteIdent(c.name) + on + s.qualified(c.schema, c.table.Name, !full && s.visible(table)) +
		" USING " + x.Method + " (" + strings.Join(keys, ", ") + ")")
	if len(x.Include) > 0 {
		b.WriteString(" INCLUDE (" + columnNames(c.table, x.Include) + ")")
	}
	if x.NullsNotDistinct {
		b.WriteString(" NULLS NOT DISTINCT")
	}
	b.WriteString(withClause(x))
	if x.Where != nil {
		b.WriteString(" WHERE " + s.encodedExprText(c.table, x.Where.Expr, !full))
	}
	return b.String()
}

// withClause returns the storage parameters in the definition of an index, or "" if it has none.
func withClause(x *catalog.Index) string {
	var options []string
	if x.Scope != "" {
		options = append(options, "scope="+sqlquote.Literal(string(x.Scope)))
	}
	for _, o := range x.Options {
		name, value, _ := strings.Cut(o, "=")
		if expr.QuoteIdent(value) != value {
			value = sqlquote.Literal(value)
		}
		options = append(options, name+"="+value)
	}
	if options == nil {
		return ""
	}
	return " WITH (" + strings.Join(options, ", ") + ")"
}

func columnNames(t *catalog.Table, columns []int) string {
	names := make([]string, len(columns))
	for i, c := range columns {
		names[i] = expr.QuoteIdent(t.Columns[c].Name)
	}
	return strings.Join(names, ", ")
}

// foreignKeyDefinition returns the definition of a foreign key for pg_get_constraintdef.
func (s *Source) foreignKeyDefinition(t *catalog.Table, k *catalog.ForeignKey) string {
	parent := s.TableByOID(k.Parent)
	d := "FOREIGN KEY (" + columnNames(t, k.Columns) + ") REFERENCES " +
		s.qualified(parent.Schema, parent.Name, s.visible(s.class(uint32(parent.OID)))) + "(" + columnNames(parent, k.ParentColumns) + ")"
	if k.MatchFull {
		d += " MATCH FULL"
	}
	if k.OnUpdate != catalog.NoAction {
		d += " ON UPDATE " + k.OnUpdate.String()
	}
	if k.OnDelete != catalog.NoAction {
		d += " ON DELETE " + k.OnDelete.String()
		if k.SetColumns != nil {
			d += " (" + columnNames(t, k.SetColumns) + ")"
		}
	}
	d += deferrableClause(k.Deferrable, k.Deferred)
	if !k.Valid() {
		d += " NOT VALID"
	}
	return d
}

// deferrableClause returns the DEFERRABLE clause of a constraint definition, or "" if the constraint is not
// deferrable.
func deferrableClause(deferrable, deferred bool) string {
	switch {
	case deferred:
		return " DEFERRABLE INITIALLY DEFERRED"
	case deferrable:
		return " DEFERRABLE"
	}
	return ""
}

// multiRowConstraintDefinition returns the definition of a foreign key or of a constraint that is enforced by a
// unique index. It returns NULL if no such constraint has the OID.
func (s *Source) multiRowConstraintDefinition(oid uint32, pretty bool) datum.Datum {
	t := s.tableOfConstraint(oid)
	if t == nil {
		return datum.Null
	}
	for i := range t.Indexes {
		if x := &t.Indexes[i]; x.Constraint && constraintOID(x) == oid {
			if x.IsExclusion() {
				return text(s.exclusionDefinition(t, x, pretty))
			}
			kind := constraintKind(x)
			if x.NullsNotDistinct {
				kind += " NULLS NOT DISTINCT"
			}
			kind += " (" + columnNames(t, x.Columns()) + ")"
			if len(x.Include) > 0 {
				kind += " INCLUDE (" + columnNames(t, x.Include) + ")"
			}
			return text(kind + deferrableClause(x.Deferrable, x.Deferred))
		}
	}
	for _, k := range t.DeclaredForeignKeys() {
		if uint32(k.OID) == oid {
			return text(s.foreignKeyDefinition(t, &k))
		}
	}
	return datum.Null
}

// constraintKind returns the SQL name of the kind of constraint that a unique index enforces.
func constraintKind(x *catalog.Index) string {
	if x.Primary {
		return "PRIMARY KEY"
	}
	return "UNIQUE"
}

// constraintOID returns the OID of the constraint that a unique index enforces.
func constraintOID(x *catalog.Index) uint32 { return uint32(x.Entries) }

// emitMultiRowConstraints emits the pg_constraint rows for a table's foreign keys and for the constraints that are
// enforced by unique indexes.
func (r *rowEmitter) emitMultiRowConstraints(t *catalog.Table) (more bool) {
	for i := range t.Indexes {
		x := &t.Indexes[i]
		if !x.Constraint {
			continue
		}
		kind := "u"
		if x.Primary {
			kind = "p"
		}
		r.setTableConstraint(t, 0, x.Name, kind, x.Columns())
		if x.IsExclusion() {
			r.setExclusion(t, x)
		}
		r.set("oid", integer(constraintOID(x)))
		r.set("conindid", integer(x.OID))
		r.set("condeferrable", datum.NewBool(x.Deferrable))
		r.set("condeferred", datum.NewBool(x.Deferred))
		r.set("connoinherit", yes)
		if !r.emit() {
			return false
		}
	}
	for _, k := range t.DeclaredForeignKeys() {
		r.setTableConstraint(t, 0, k.Name, "f", k.Columns)
		parent := r.TableByOID(k.Parent)
		r.set("oid", integer(k.OID))
		r.set("convalidated", datum.NewBool(k.Valid()))
		r.set("condeferrable", datum.NewBool(k.Deferrable))
		r.set("condeferred", datum.NewBool(k.Deferred))
		r.set("confrelid", integer(parent.OID))
		r.set("confkey", attnumArray(parent, k.ParentColumns))
		r.set("confupdtype", text(actionLetters[k.OnUpdate]))
		r.set("confdeltype", text(actionLetters[k.OnDelete]))
		if k.SetColumns != nil {
			r.set("confdelsetcols", attnumArray(t, k.SetColumns))
		}
		r.set("confmatchtype", text(map[bool]string{true: "f", false: "s"}[k.MatchFull]))
		r.set("connoinherit", yes)
		r.set("conindid", integer(referencedIndex(parent, &k)))
		if !r.emit() {
			return false
		}
	}
	return true
}

// referencedIndex returns the OID of the index on the parent table that a foreign key references.
func referencedIndex(parent *catalog.Table, k *catalog.ForeignKey) uint32 {
	if x, _ := parent.UniqueKey(k.ParentColumns); x != nil {
		return uint32(x.OID)
	}
	return partOID(parent, keyIndex)
}

var actionLetters = [...]string{catalog.NoAction: "a", catalog.Restrict: "r", catalog.Cascade: "c", catalog.SetNull: "n", catalog.SetDefault: "d"}
