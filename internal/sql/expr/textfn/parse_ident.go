package textfn

import (
	"strings"

	"github.com/ssmr/ssmr/internal/sql/datum"
	"github.com/ssmr/ssmr/internal/sql/expr/sqlfn"
	"github.com/ssmr/ssmr/internal/sql/pgerror"
)

// parseIdent implements parse_ident, which splits a qualified name into its parts. Trailing characters are an error
// unless the second argument is false.
func parseIdent(env *sqlfn.Env, _ sqlfn.Call, a []datum.Datum) (datum.Datum, error) {
	whole := a[0].Text()
	wrong := func(detail string) (datum.Datum, error) {
		return datum.Datum{}, pgerror.New(pgerror.InvalidParameterValue, "string is not a valid identifier: \"%s\"", whole).WithDetail("%s", detail)
	}
	if len(whole) > sqlfn.PieceBytes {
		return datum.Datum{}, pgerror.New(pgerror.ProgramLimitExceeded, "identifier cannot be longer than %d bytes", sqlfn.PieceBytes)
	}
	var names []datum.Datum
	rest := skipSpace(whole)
	for {
		var name string
		if strings.HasPrefix(rest, `"`) {
			var b strings.Builder
			for rest = rest[1:]; ; rest = rest[1:] {
				part, behind, closed := strings.Cut(rest, `"`)
				if !closed {
					return wrong("String has unclosed double quotes.")
				}
				b.WriteString(part)
				if rest = behind; !strings.HasPrefix(rest, `"`) {
					break
				}
				b.WriteByte('"')
			}
			if name = b.String(); name == "" {
				return wrong("Quoted identifier must not be empty.")
			}
		} else {
			end := 0
			for end < len(rest) && inName(rest[end], end == 0) {
				end++
			}
			name, rest = strings.ToLower(rest[:end]), rest[end:]
		}
		switch {
		case name != "":
		case strings.HasPrefix(rest, "."):
			return wrong(`No valid identifier before ".".`)
		case len(names) > 0:
			return wrong(`No valid identifier after ".".`)
		default:
			return wrong("")
		}
		if err := env.Spend(sqlfn.CallWork + int64(len(name))); err != nil {
			return datum.Datum{}, err
		}
		names = append(names, datum.NewText(name))
		rest = skipSpace(rest)
		behind, dot := strings.CutPrefix(rest, ".")
		switch {
		case dot:
			rest = skipSpace(behind)
		case rest == "" || len(a) > 1 && !a[1].Bool():
			return datum.NewArray(datum.Text, names), nil
		default:
			return wrong("")
		}
	}
}

func skipSpace(s string) string { return strings.TrimLeft(s, " \t\n\r\f\v") }

// inName reports whether a byte can be part of an unquoted identifier.
func inName(c byte, first bool) bool {
	return c == '_' || c >= 'a' && c <= 'z' || c >= 'A' && c <= 'Z' || c >= 0x80 || !first && (c == '$' || c >= '0' && c <= '9')
}
