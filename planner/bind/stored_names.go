package bind

import (
	"context"
	"slices"
	"strings"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/sql/datum"
	"github.com/ssmr/ssmr/internal/sql/expr"
	"github.com/ssmr/ssmr/internal/sql/pgerror"
	"github.com/ssmr/ssmr/internal/sql/sqlquote"
	"github.com/ssmr/ssmr/planner/ast"
	"github.com/ssmr/ssmr/planner/dialect/lexer"
)

// storedNames pins the meaning of the names in a view query, a row security condition or a standard body. When the
// object is defined, recording is true, and names are looked up in the catalog and recorded. When the stored text is
// bound later, names resolve to the recorded tables.
type storedNames struct {
	recording bool
	// withinRecording is true if this text belongs to an existing view or policy, and is being bound because a new
	// definition reads it while the new definition's names are recorded. The new definition does not depend on the
	// columns that this text reads, so those columns must not be recorded as its dependencies.
	withinRecording bool
	tables          []catalog.ReferencedTable // see catalog.StoredExpr.Names
	uses            []catalog.NameReference   // the names in the stored text; nil while recording
	edits           []textEdit                // changes to apply to the text before it is stored
	databases       map[int]bool              // the positions of the database qualifiers to remove from the text
	// onLiteral, if not nil, is called with the value and type that each string literal is parsed as.
	onLiteral func(*ast.Literal, datum.Datum, datum.Type)
	onField   func(namedField) // if not nil, it is called for each field that the text selects
	inRoutine bool             // the text is a statement of a standard body
}

// newRecordingNames returns a storedNames that records the names in a new view t, or in a new row security
// condition on table t.
func newRecordingNames(t *catalog.Table) *storedNames {
	return &storedNames{recording: true, tables: []catalog.ReferencedTable{newNamedTable(t.Name, t)}}
}

func newNamedTable(name string, t *catalog.Table) catalog.ReferencedTable {
	n := catalog.ReferencedTable{Name: name, Table: t.OID, Columns: make([]string, len(t.Columns))}
	for i := range t.Columns {
		n.Columns[i] = t.Columns[i].Name
	}
	return n
}

func (n *storedNames) lookup(r *Resolver, name ast.TableName) (ResolvedRelation, error) {
	at := slices.IndexFunc(n.tables[1:], func(t catalog.ReferencedTable) bool { return t.Name == name.String() })
	if at >= 0 {
		return ResolvedRelation{Table: r.config.Catalog.TableByOID(n.tables[1+at].Table)}, nil
	}
	if !n.recording && name.Schema == "" {
		return r.systemRelation(name)
	}
	found, err := r.search(name)
	switch {
	case err != nil || found.Table == nil:
		return found, err
	case !n.recording:
		return ResolvedRelation{}, undefinedTableError(name)
	}
	n.tables = append(n.tables, newNamedTable(name.String(), found.Table))
	return found, nil
}

// systemRelation resolves an unqualified name in a stored query if the name is not one of the query's recorded
// tables. Sequences are always qualified in stored queries, so the name must be a system relation. Other objects in
// the search path are ignored. Otherwise the role that runs the query could create an object with that name and
// change the query's meaning.
func (r *Resolver) systemRelation(name ast.TableName) (ResolvedRelation, error) {
	for _, schema := range slices.Concat([]object.OID{catalog.CatalogSchema}, r.SearchPath(), []object.OID{catalog.InformationSchema, catalog.ServerSchema}) {
		if t := r.Find(catalog.QualifiedName{Schema: schema, Name: name.Name}); t.Virtual != nil && t.Sequence == nil {
			return t, nil
		}
	}
	return ResolvedRelation{}, undefinedTableError(name)
}

// restoreNames gives r and its columns the names that they had when the text was stored. It removes columns that
// were added since.
func (n *storedNames) restoreNames(r *scopeRelation, t *catalog.Table, name ast.TableName) {
	if n.recording {
		return
	}
	if r.originalName == "" {
		r.name = name.Name
		if name.Schema != "" {
			r.schema = name.Schema
		}
	}
	at := slices.IndexFunc(n.tables, func(named catalog.ReferencedTable) bool { return named.Table == t.OID })
	if at < 0 { // a statement writes to t through a view
		return
	}
	r.columns = slices.DeleteFunc(r.columns, func(c scopeColumn) bool { return int(c.attr) > len(n.tables[at].Columns) })
	for i := range r.columns {
		if c := &r.columns[i]; c.attr > 0 {
			c.name = n.tables[at].Columns[c.attr-1]
		}
	}
}

// noteColumns records which columns the stored text reads or writes. It derives them from the privileges that binding
// required.
func (n *storedNames) noteColumns(needs []catalog.RequiredPrivilege) {
	for i := range n.tables {
		for _, need := range needs {
			if need.View == 0 && need.Class == catalog.TableClass && need.OID == n.tables[i].Table && need.Rights&catalog.ColumnPrivileges != 0 {
				used := slices.DeleteFunc(slices.Concat(n.tables[i].Used, need.Columns), func(c int) bool { return c < 0 }) // system columns cannot change
				slices.Sort(used)
				n.tables[i].Used = slices.Compact(used)
			}
		}
	}
}

// textEdit is a place in a view's query that is not stored verbatim: an object name, which is stored as a
// reference, a *, which is expanded, or a literal such as 'now', which is replaced by its value.
type textEdit struct {
	at           int // 1-based character position
	use          catalog.NameReference
	star         []string // the columns that a * expands to; nil for an object name
	literal      string   // if not empty, the quoted value that replaces a literal
	isOperator   bool
	span         ast.Span // the expression that applies the operator
	bareArgument bool     // the name of an argument, without that of its routine
}

func (n *storedNames) hasStars() bool {
	return slices.ContainsFunc(n.edits, func(e textEdit) bool { return e.star != nil })
}

// noteOperator records a reference to a user-defined operator in the expression with the given span.
func (n *storedNames) noteOperator(op ast.Operator, span ast.Span, d *catalog.Definition) {
	if n != nil && n.recording {
		n.edits = append(n.edits, textEdit{at: op.Position(), use: catalog.NameReference{Routine: d.OID}, isOperator: true, span: span})
	}
}

// parentheses returns the number of parentheses to add before and after each token, so that the expressions keep their
// structure if their user-defined operators are qualified. OPERATOR(s.*) does not have the precedence of *.
func (n *storedNames) parentheses(tokens []lexer.Token, offset int) (before, after map[int]int) {
	before, after = make(map[int]int), make(map[int]int)
	index := func(position int) int {
		i, _ := slices.BinarySearchFunc(tokens, position-offset, func(t lexer.Token, at int) int { return int(t.Char) - at })
		return i
	}
	enclose := func(first, last int) {
		enclosed := first > 0 && last+1 < len(tokens) && tokens[first-1].IsSymbol("(") && tokens[last+1].IsSymbol(")")
		if first < last && !enclosed {
			before[first]++
			after[last]++
		}
	}
	for i, e := range n.edits {
		if e.span == (ast.Span{}) || i > 0 && n.edits[i-1].at == e.at {
			continue
		}
		if first, op, last := index(int(e.span.First)), index(e.at), index(int(e.span.Last)); tokens[op].Kind == lexer.KindSymbol {
			enclose(first, last)
			enclose(first, op-1)
			enclose(op+1, last)
		}
	}
	return before, after
}

// noteUse records a reference to a table in the text.
func (n *storedNames) noteUse(e *ast.Table) {
	if n == nil || !n.recording {
		return
	}
	n.noteFrom(e, catalog.NameReference{Name: slices.IndexFunc(n.tables[1:], func(t catalog.ReferencedTable) bool { return t.Name == e.Name.String() }) + 1})
}

// noteFrom records a reference to a table or sequence in FROM.
func (n *storedNames) noteFrom(e *ast.Table, u catalog.NameReference) {
	if n == nil || !n.recording {
		return
	}
	if e.Alias == "" {
		u.Alias = expr.QuoteIdent(e.Name.Name)
	}
	n.edits = append(n.edits, textEdit{at: e.Name.Position(), use: u})
}

// noteName records a reference to a user-defined type, collation or routine, or to an extension's function.
func (n *storedNames) noteName(at ast.Node, u catalog.NameReference) {
	if n != nil && n.recording {
		n.edits = append(n.edits, textEdit{at: at.Position(), use: u})
	}
}

// noteDatabase records that the name at the given node begins with a database.
func (n *storedNames) noteDatabase(at ast.Node) {
	if n == nil || !n.recording {
		return
	}
	if n.databases == nil {
		n.databases = make(map[int]bool)
	}
	n.databases[at.Position()] = true
}

// recordLiterals makes n record the literals whose meaning could change: those of type regclass that name a table, view
// or sequence, and those that depend on the current time.
func (n *storedNames) recordLiterals(snap *catalog.Snapshot) *storedNames {
	n.onLiteral = func(l *ast.Literal, v datum.Datum, typ datum.Type) {
		switch {
		case typ.Is(datum.RegClass):
			if _, ok := snap.RelationName(object.OID(v.Int())); ok {
				n.noteName(l, catalog.NameReference{Class: object.OID(v.Int())})
			}
		case needsCurrentTime(l.Text, typ): // the ISO format means the same under all settings
			n.edits = append(n.edits, textEdit{at: l.Position(), literal: sqlquote.Literal(datum.TextOf(v, typ, nil))})
		}
	}
	return n
}

// needsCurrentTime reports whether text is an input such as 'now' or 'today' for a date or time type, or for an array
// or a range of one.
func needsCurrentTime(text string, typ datum.Type) bool {
	scalar := typ
	if elem, ok := typ.Elem(); ok {
		scalar = elem
	}
	if !scalar.IsDateTime() && !scalar.Is(datum.TimeTZ) && scalar.Kind() != datum.KindRange {
		return false
	}
	_, err := expr.ReadLiteral(text, typ, nil)
	return pgerror.HasCode(err, pgerror.FeatureNotSupported)
}

// notePrimaryKeyDependency records that the query is valid only as long as t keeps its primary key.
func (n *storedNames) notePrimaryKeyDependency(t *catalog.Table) {
	for i := 1; n != nil && n.recording && i < len(n.tables); i++ {
		n.tables[i].GroupedByKey = n.tables[i].GroupedByKey || n.tables[i].Table == t.OID
	}
}

// noteStar records the columns that a * expands to.
func (n *storedNames) noteStar(ref *ast.ColumnRef, items []outputColumn, in []*scopeRelation) {
	if n == nil || !n.recording {
		return
	}
	names := make([]string, len(items))
	for i := range items {
		if names[i] = expr.QuoteIdent(items[i].name); in[i].name != "" {
			names[i] = expr.QuoteIdent(in[i].name) + "." + names[i]
		}
	}
	n.edits = append(n.edits, textEdit{at: ref.Position(), star: names})
}

// splitText splits the text of a view or a policy at the names that it uses, and expands its stars. The text begins offset
// characters into the statement.
//
// No part of a comment or a literal may become SQL. Therefore only whole tokens are replaced, and a replacement never
// touches a neighbouring word or literal.
func (n *storedNames) splitText(ctx context.Context, text string, offset int) (parts []string, uses []catalog.NameReference, err error) {
	tokens, err := lexer.Tokens(ctx, text)
	if err != nil {
		return nil, nil, WithoutPosition(err)
	}
	source := tokenized{text, tokens}
	slices.SortStableFunc(n.edits, func(a, b textEdit) int { return a.at - b.at })
	edits := n.edits
	before, after := n.parentheses(tokens, offset)
	var part strings.Builder
	done, separate := int32(0), false // separate: a word must not follow the previous token directly
	for i := 0; i < len(tokens); i++ {
		first := tokens[i]
		part.WriteString(text[done:first.Start])
		at := offset + int(first.Char)
		for len(edits) > 0 && edits[0].at < at { // an expression can be bound twice
			edits = edits[1:]
		}
		edited := len(edits) > 0 && edits[0].at == at
		qualified := n.databases[at] && source.at(i+1) == "." && i+2 < len(tokens)
		if i > 0 && first.Start == done && (separate && !first.IsPunctuation() || (edited || qualified) && !tokens[i-1].IsPunctuation()) {
			part.WriteByte(' ')
		}
		part.WriteString(strings.Repeat("(", before[i]))
		if qualified {
			i += 2
			first = tokens[i]
		}
		switch {
		case !edited:
			part.WriteString(source.at(i))
		case edits[0].literal != "":
			part.WriteString(edits[0].literal)
		case edits[0].star == nil:
			use := edits[0].use
			for first.IsWord("operator") && edits[0].isOperator && source.at(i) != ")" {
				i++
			}
			for first.Kind != lexer.KindString && !edits[0].isOperator && source.at(i+1) == "." && i+2 < len(tokens) {
				i += 2
			}
			use.Text = text[first.Start:tokens[i].End]
			parts, uses = append(parts, part.String()), append(uses, use)
			part.Reset()
		case strings.EqualFold(source.at(i), "TABLE"):
			part.WriteString("SELECT " + strings.Join(edits[0].star, ", ") + " FROM")
		default:
			closing := "" // the parentheses of (t).* stay around the first column
			for ; i < len(tokens) && source.at(i) != "*"; i++ {
				if source.at(i) == ")" {
					closing += ")"
				}
			}
			columns := slices.Clone(edits[0].star)
			if i == len(tokens) || len(columns) == 0 && closing != "" {
				return nil, nil, errStar()
			}
			if len(columns) > 0 {
				columns[0] += closing
			}
			part.WriteString(strings.Join(columns, ", "))
		}
		part.WriteString(strings.Repeat(")", after[i]))
		done, separate = tokens[i].End, edited
	}
	return append(parts, part.String()+text[done:]), uses, nil
}

func errStar() error {
	return pgerror.NotSupported("this * in a view").WithHint("List the columns explicitly.")
}

// tokenized is a text with its tokens.
type tokenized struct {
	text   string
	tokens []lexer.Token
}

// at returns token i as it was written, or "" if there is none.
func (t tokenized) at(i int) string {
	if i >= len(t.tokens) {
		return ""
	}
	return t.text[t.tokens[i].Start:t.tokens[i].End]
}
