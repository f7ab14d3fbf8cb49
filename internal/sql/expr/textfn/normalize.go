package textfn

import (
	"cmp"
	"slices"
	"strings"
	"unicode/utf8"

	"golang.org/x/text/unicode/norm"

	"github.com/ssmr/ssmr/internal/sql/datum"
	"github.com/ssmr/ssmr/internal/sql/expr/sqlfn"
	"github.com/ssmr/ssmr/internal/sql/pgerror"
)

const (
	// normalizedPiece is the number of bytes that are normalized between two checks for cancellation. A piece is extended
	// to the end of its last combining sequence, by at most maxCombiningBytes.
	normalizedPiece   = 1 << 10
	maxCombiningBytes = 16 << 10
)

// normalize implements normalize(text [, form]).
func normalize(env *sqlfn.Env, _ sqlfn.Call, args []datum.Datum) (datum.Datum, error) {
	w := sqlfn.TextBuilder{Env: env}
	err := normalizePieces(env, args, func(_, normal string) bool {
		w.Write(normal)
		return w.Err == nil
	})
	if err != nil {
		return datum.Datum{}, err
	}
	return w.Text()
}

// isNormalized implements is_normalized(text [, form]).
func isNormalized(env *sqlfn.Env, _ sqlfn.Call, args []datum.Datum) (datum.Datum, error) {
	same := true
	err := normalizePieces(env, args, func(piece, normal string) bool {
		same = piece == normal
		return same
	})
	return datum.NewBool(same), err
}

// normalizePieces calls visit with each piece of the text and its normal form, until visit returns false.
func normalizePieces(env *sqlfn.Env, args []datum.Datum, visit func(piece, normal string) bool) error {
	form := norm.NFC
	if len(args) > 1 {
		names := []string{norm.NFC: "NFC", norm.NFD: "NFD", norm.NFKC: "NFKC", norm.NFKD: "NFKD"}
		if form = norm.Form(slices.IndexFunc(names, func(name string) bool { return strings.EqualFold(name, args[1].Text()) })); form < 0 {
			return pgerror.New(pgerror.InvalidParameterValue, "invalid normalization form: %.100s", args[1].Text())
		}
	}
	for s := args[0].Text(); s != ""; {
		end := min(len(s), normalizedPiece)
		for ; end < len(s) && !startsSequence(form, s[end:]); end++ {
			if end > normalizedPiece+maxCombiningBytes {
				return pgerror.New(pgerror.ProgramLimitExceeded, "sequence of combining characters is too long to normalize")
			}
		}
		if err := env.Spend(32 * int64(end)); err != nil {
			return err
		}
		if !visit(s[:end], normalForm(form, s[:end])) {
			break
		}
		s = s[end:]
	}
	return nil
}

// startsSequence reports whether s can be normalized independently of the text before it.
func startsSequence(form norm.Form, s string) bool {
	if !utf8.RuneStart(s[0]) {
		return false
	}
	p := form.PropertiesString(s)
	if parts := p.Decomposition(); parts != nil {
		p = form.Properties(parts)
	}
	return p.BoundaryBefore()
}

// normalForm follows Unicode Standard Annex 15. It gives the library only one or two characters at a time, because the
// library inserts U+034F after 30 combining characters, and PostgreSQL does not.
func normalForm(form norm.Form, s string) string {
	if form.QuickSpanString(s) == len(s) {
		return s
	}
	decomposed := norm.NFD
	if form == norm.NFKC || form == norm.NFKD {
		decomposed = norm.NFKD
	}
	runes := make([]rune, 0, len(s))
	for _, r := range s {
		runes = append(runes, []rune(decomposed.String(string(r)))...)
	}
	for i := 0; i < len(runes); i++ {
		first := i
		for i < len(runes) && combiningClass(runes[i]) != 0 {
			i++
		}
		slices.SortStableFunc(runes[first:i], func(a, b rune) int { return cmp.Compare(combiningClass(a), combiningClass(b)) })
	}
	if form != decomposed {
		runes = compose(runes)
	}
	return string(runes)
}

// compose applies the canonical composition in place.
func compose(runes []rune) []rune {
	out, starter := runes[:0], -1
	for _, r := range runes {
		last, p := len(out)-1, norm.NFC.PropertiesString(string(r))
		if starter >= 0 && !p.BoundaryBefore() && (starter == last || combiningClass(out[last]) < p.CCC()) {
			if pair := []rune(norm.NFC.String(string([]rune{out[starter], r}))); len(pair) == 1 {
				out[starter] = pair[0]
				continue
			}
		}
		if out = append(out, r); p.CCC() == 0 {
			starter = last + 1
		}
	}
	return out
}

func combiningClass(r rune) uint8 { return norm.NFD.PropertiesString(string(r)).CCC() }
