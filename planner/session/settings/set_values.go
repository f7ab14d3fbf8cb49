package settings

import (
	"strings"

	"github.com/ssmr/ssmr/internal/sql/datum"
	"github.com/ssmr/ssmr/internal/sql/expr"
	"github.com/ssmr/ssmr/internal/sql/pgerror"
	"github.com/ssmr/ssmr/planner/syntax/ast"
)

// TextOf converts the values of a SET statement to a single string. typeOf resolves the type name in a cast.
func TextOf(known *Setting, st *ast.Set, typeOf func(ast.TypeName) (datum.Type, error)) (string, error) {
	if len(st.Values) > 1 && (known == nil || known.kind != listSetting) {
		return "", pgerror.New(pgerror.InvalidParameterValue, "SET %s takes only one argument", st.Name)
	}
	words := make([]string, len(st.Values))
	for i, v := range st.Values {
		switch v := v.(type) {
		case *ast.Literal:
			words[i] = v.Text
			if known != nil && known.Name == "search_path" {
				words[i] = expr.QuoteIdent(v.Text)
			}
		case *ast.Cast: // SET TIME ZONE INTERVAL '..'
			l, ok := v.X.(*ast.Literal)
			if !ok || known == nil || known.Name != "TimeZone" {
				return "", pgerror.NotSupported("this value of SET").At(v.Position())
			}
			t, err := typeOf(v.Type)
			if err != nil {
				return "", err
			}
			if words[i], err = zoneOfInterval(l.Text, t); err != nil {
				return "", err
			}
		default:
			return "", pgerror.NotSupported("this value of SET").At(v.Position())
		}
	}
	return strings.Join(words, ", "), nil
}
