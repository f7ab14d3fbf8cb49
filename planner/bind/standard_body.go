package bind

import (
	"strings"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/datum"
	"github.com/ssmr/ssmr/internal/expr"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/planner/ast"
	"github.com/ssmr/ssmr/planner/dialect/lexer"
	"github.com/ssmr/ssmr/planner/routine"
)

// BindStandardBody resolves the names in a body of the form RETURN ... or BEGIN ATOMIC ... END. It returns the objects
// that the body uses, and the body with their names qualified, so that the caller's search path cannot change its
// meaning.
func (b *Binder) BindStandardBody(body string, args routine.Variables) (qualified string, uses []object.OID, err error) {
	tokens, err := lexer.Tokens(b.Context, body)
	if err != nil {
		return "", nil, WithoutPosition(err)
	}
	if tokens[0].IsWord("begin") {
		tokens = tokens[2 : len(tokens)-1]
	}
	named := make(map[int32]object.OID) // by position in the body
	for start, end := 0, 0; start < len(tokens); start = end + 1 {
		for end = start; end < len(tokens) && !tokens[end].IsSymbol(";"); end++ {
		}
		if end == start {
			continue
		}
		first := tokens[start]
		text := body[first.Start:tokens[end-1].End]
		if first.IsWord("return") {
			text = "SELECT" + text[len("return"):]
		}
		err := b.findNames(text, args, func(at int, id object.OID) {
			named[first.Char+int32(at)-1], uses = id, append(uses, id)
		})
		if err != nil {
			return "", nil, WithoutPosition(err)
		}
	}
	return qualifyNames(b.Config.Catalog, body, tokens, named), uses, nil
}

// findNames binds a statement of a routine, and calls found with the position of each name of a user-defined object.
func (b *Binder) findNames(text string, args routine.Variables, found func(at int, id object.OID)) error {
	stmt, err := b.Config.Parse(b.Context, text)
	if err != nil {
		return err
	}
	c := b.Config
	c.Params, c.Routine = nil, &RoutineScope{Variables: args, Conflict: routine.UseColumn}
	separate, n := New(b.Context, c), newRecordingNames(&catalog.Table{}).recordRegclassLiterals(c.Catalog)
	n.onTable = func(name ast.TableName, t *catalog.Table) { found(name.Position(), t.OID) }
	separate.Names.stored = n
	if _, err := separate.Statement(b.Context, stmt); err != nil {
		return err
	}
	b.Privileges.requireSchemasOf(separate.Privileges.required)
	for _, e := range n.edits {
		for _, id := range []object.OID{catalog.UserTypeOID(datum.Type{OID: uint32(e.use.Type)}), e.use.Class, e.use.Routine} {
			if id != 0 {
				found(e.at, id)
			}
		}
	}
	return nil
}

// qualifyNames adds the schema to the unqualified names and regclass literals among the tokens of a text. named maps
// their positions to the objects that they refer to.
func qualifyNames(snap *catalog.Snapshot, text string, tokens []lexer.Token, named map[int32]object.OID) string {
	var out strings.Builder
	done := int32(0)
	for i, t := range tokens {
		var name catalog.QualifiedName
		if table := snap.TableByOID(named[t.Char]); table != nil {
			name = table.FullName()
		} else if d := snap.Definitions[named[t.Char]]; d != nil && d.Operator == nil {
			name = d.FullName()
		}
		if name.Schema == 0 || snap.TemporarySchema(name.Schema) || i+1 < len(tokens) && tokens[i+1].IsSymbol(".") {
			continue
		}
		out.WriteString(text[done:t.Start])
		if i > 0 && tokens[i-1].End == t.Start && !tokens[i-1].IsPunctuation() {
			out.WriteByte(' ')
		}
		schema := expr.QuoteIdent(snap.SchemaName(name.Schema)) + "."
		if t.Kind == lexer.KindString {
			out.WriteString("'" + strings.ReplaceAll(schema+expr.QuoteIdent(name.Name), "'", "''") + "'")
			done = t.End
		} else {
			out.WriteString(schema)
			done = t.Start
		}
	}
	return out.String() + text[done:]
}
