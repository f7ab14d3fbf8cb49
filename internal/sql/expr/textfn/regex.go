package textfn

import (
	"strings"
	"unicode/utf8"

	"github.com/ssmr/ssmr/internal/resource/timeslice"
	"github.com/ssmr/ssmr/internal/sql/datum"
	"github.com/ssmr/ssmr/internal/sql/expr/sqlfn"
	"github.com/ssmr/ssmr/internal/sql/pgerror"
	"github.com/ssmr/ssmr/internal/sql/regex"
)

// RegexCompileWork is the work charged for compiling a regular expression, per byte of source and per instruction.
const RegexCompileWork = 256

// RegexMeter charges the work and memory of regular expression searches to an Env.
type RegexMeter struct{ *sqlfn.Env }

// Reserve reserves memory for the search.
func (w RegexMeter) Reserve(bytes int64) error { return w.ReserveValue(bytes) }

// Index is like strings.Index, but charges the work.
func (w RegexMeter) Index(s, sub string) int { return w.Find(s, sub) }

// regexFor returns the compiled regular expression for source and flags, using the call's cached pattern if it
// matches.
func regexFor(env *sqlfn.Env, c sqlfn.Call, source, flags string) (*regex.Regexp, error) {
	if re, ok := c.Patterns().Get(source, flags).(*regex.Regexp); ok {
		return re, nil
	}
	options, compile := strings.Clone(flags), regex.Compile
	if _, ok := c.(asciiCall); ok {
		compile = regex.CompileASCII
	}
	re, err := timeslice.Compile(env.Interrupt, source, func(s string) (*regex.Regexp, error) { return compile(s, options) })
	if err != nil {
		return nil, err
	}
	if err := env.Spend(RegexCompileWork * int64(len(source)+re.Size())); err != nil {
		return nil, err
	}
	c.Patterns().Put(&sqlfn.Pattern{Source: strings.Clone(source), Flags: options, Compiled: re})
	return re, nil
}

// regexMatch implements ~, ~*, !~ and !~*.
func regexMatch(flags string, not bool) sqlfn.GeneralFn {
	return func(env *sqlfn.Env, c sqlfn.Call, a []datum.Datum) (datum.Datum, error) {
		re, err := regexFor(env, c, a[1].Text(), flags)
		if err != nil {
			return datum.Datum{}, err
		}
		s, err := padded(env, c, a[0])
		if err != nil {
			return datum.Datum{}, err
		}
		found, err := re.Matches(RegexMeter{env}, s)
		return datum.NewBool(found != not), err
	}
}

// rejectGlobalFlag returns an error if flags contains g. It is for functions that do not support that flag.
func rejectGlobalFlag(flags, function string) error {
	if strings.Contains(flags, "g") {
		e := pgerror.New(pgerror.InvalidParameterValue, "%s does not support the \"global\" option", function)
		if function == "regexp_match()" {
			e = e.WithHint("Use the regexp_matches function instead.")
		}
		return e
	}
	return nil
}

// flagsArg returns the optional flags argument at index i, truncated to 64 KiB.
func flagsArg(a []datum.Datum, i int) string {
	if i < len(a) {
		return a[i].Text()[:min(len(a[i].Text()), sqlfn.PieceBytes)]
	}
	return ""
}

func regexpLike(env *sqlfn.Env, c sqlfn.Call, a []datum.Datum) (datum.Datum, error) {
	flags := flagsArg(a, 2)
	if err := rejectGlobalFlag(flags, "regexp_like()"); err != nil {
		return datum.Datum{}, err
	}
	re, err := regexFor(env, c, a[1].Text(), flags)
	if err != nil {
		return datum.Datum{}, err
	}
	found, err := re.Matches(RegexMeter{env}, a[0].Text())
	return datum.NewBool(found), err
}

// regexpMatch implements regexp_match. It returns the capture groups of the first match, or the whole match if the
// pattern has none.
func regexpMatch(env *sqlfn.Env, c sqlfn.Call, a []datum.Datum) (datum.Datum, error) {
	flags := flagsArg(a, 2)
	if err := rejectGlobalFlag(flags, "regexp_match()"); err != nil {
		return datum.Datum{}, err
	}
	re, err := regexFor(env, c, a[1].Text(), flags)
	if err != nil {
		return datum.Datum{}, err
	}
	s := a[0].Text()
	m, err := re.First(RegexMeter{env}, s)
	if err != nil || m == nil {
		return datum.Datum{}, err
	}
	return captureGroups(re, s, m), nil
}

// captureGroups returns an array of the capture groups of a match, or of the whole match if the pattern has no
// groups.
func captureGroups(re *regex.Regexp, s string, m []int) datum.Datum {
	if re.Groups > 0 {
		m = m[2:]
	}
	list := make([]datum.Datum, len(m)/2)
	for i := range list {
		if m[2*i] >= 0 {
			list[i] = datum.NewText(s[m[2*i]:m[2*i+1]])
		}
	}
	return datum.NewArray(datum.Text, list)
}

// regexpAll implements regexp_matches. It returns an array that contains one array per match.
func regexpAll(env *sqlfn.Env, c sqlfn.Call, a []datum.Datum) (datum.Datum, error) {
	flags := flagsArg(a, 2)
	re, err := regexFor(env, c, a[1].Text(), strings.ReplaceAll(flags, "g", ""))
	if err != nil {
		return datum.Datum{}, err
	}
	s := a[0].Text()
	var matches [][]int
	if strings.Contains(flags, "g") {
		matches, err = re.All(RegexMeter{env}, s, 0)
	} else if m, one := re.First(RegexMeter{env}, s); m != nil || one != nil {
		matches, err = [][]int{m}, one
	}
	if err != nil {
		return datum.Datum{}, err
	}
	list, err := env.AllocElements(len(matches) * (re.Groups + 2))
	for _, m := range matches {
		list = append(list, captureGroups(re, s, m))
	}
	return datum.NewArray(datum.Text, list), err
}

// regexSubstring implements substring(text from pattern). It returns the first capture group, or the whole match if
// the pattern has none.
func regexSubstring(env *sqlfn.Env, c sqlfn.Call, a []datum.Datum) (datum.Datum, error) {
	re, err := regexFor(env, c, a[1].Text(), "")
	if err != nil {
		return datum.Datum{}, err
	}
	s := a[0].Text()
	m, err := re.First(RegexMeter{env}, s)
	if err != nil || m == nil {
		return datum.Datum{}, err
	}
	if re.Groups > 0 {
		m = m[2:4]
	}
	if m[0] < 0 {
		return datum.Datum{}, nil
	}
	return sqlfn.CheckedText(s[m[0]:m[1]])
}

// similarSubstring implements substring(text similar pattern escape character).
func similarSubstring(env *sqlfn.Env, c sqlfn.Call, a []datum.Datum) (datum.Datum, error) {
	pattern, err := similarEscape(env, a[1], a[2])
	if err != nil {
		return datum.Datum{}, err
	}
	return regexSubstring(env, c, []datum.Datum{a[0], pattern})
}

// regexpReplace implements all forms of regexp_replace. The fourth argument is either the flags or the start
// position.
func regexpReplace(env *sqlfn.Env, c sqlfn.Call, a []datum.Datum) (datum.Datum, error) {
	start, nth, flags := int64(1), int64(1), ""
	switch {
	case len(a) == 4 && a[3].Kind() == datum.KindText:
		flags = flagsArg(a, 3)
		if len(flags) > 0 && flags[0] >= '0' && flags[0] <= '9' {
			return datum.Datum{}, pgerror.New(pgerror.InvalidParameterValue, "invalid regular expression option: \"%c\"", flags[0]).
				WithHint("If you meant to use regexp_replace() with a start parameter, cast the fourth argument to integer explicitly.")
		}
		if strings.Contains(flags, "g") {
			nth = 0
		}
	case len(a) > 3:
		start = a[3].Int()
		if len(a) > 4 {
			nth = a[4].Int()
		}
		flags = flagsArg(a, 5)
		if len(a) < 5 && strings.Contains(flags, "g") {
			nth = 0
		}
	}
	if err := checkAtLeast("start", start, 1); err != nil {
		return datum.Datum{}, err
	}
	if err := checkAtLeast("n", nth, 0); err != nil {
		return datum.Datum{}, err
	}
	re, err := regexFor(env, c, a[1].Text(), strings.ReplaceAll(flags, "g", ""))
	if err != nil {
		return datum.Datum{}, err
	}
	return replaceMatches(env, re, a[0].Text(), a[2].Text(), start, nth)
}

func checkAtLeast(name string, n, minimum int64) error {
	if n < minimum {
		return pgerror.New(pgerror.InvalidParameterValue, "invalid value for parameter \"%s\": %d", name, n)
	}
	return nil
}

func replaceMatches(env *sqlfn.Env, re *regex.Regexp, s, by string, start, nth int64) (datum.Datum, error) {
	list, err := re.All(RegexMeter{env}, s, meteredRuneOffset(env, s, start-1))
	if err != nil {
		return datum.Datum{}, err
	}
	w := sqlfn.TextBuilder{Env: env}
	last, count := 0, int64(0)
	for _, m := range list {
		if count++; nth > 0 && count != nth {
			continue
		}
		w.Write(s[last:m[0]])
		writeReplacement(&w, s, by, m)
		last = m[1]
		if w.Spend(sqlfn.CallWork); w.Err != nil {
			break
		}
	}
	w.Write(s[last:])
	return w.Text()
}

// writeReplacement writes the replacement text for a match. \1 to \9 insert capture groups, and \& inserts the whole
// match.
func writeReplacement(w *sqlfn.TextBuilder, s, by string, m []int) {
	for by != "" && w.Err == nil {
		i := w.Env.Find(by, `\`)
		if i < 0 || i+1 == len(by) {
			w.Write(by)
			return
		}
		w.Write(by[:i])
		g := -1
		switch c := by[i+1]; {
		case c >= '1' && c <= '9':
			g = int(c - '0')
		case c == '&':
			g = 0
		case c == '\\':
			w.Byte('\\')
		default:
			w.Write(by[i : i+2])
		}
		if g >= 0 && 2*g+1 < len(m) && m[2*g] >= 0 {
			w.Write(s[m[2*g]:m[2*g+1]])
		}
		by = by[i+2:]
		w.Spend(sqlfn.FindWork)
	}
}

// matchesFrom returns the matches that begin at or after the character position start, counted from 1.
func matchesFrom(env *sqlfn.Env, re *regex.Regexp, s string, start int64) ([][]int, error) {
	return re.All(RegexMeter{env}, s, meteredRuneOffset(env, s, start-1))
}

func regexpCount(env *sqlfn.Env, c sqlfn.Call, a []datum.Datum) (datum.Datum, error) {
	start := int64(1)
	if len(a) > 2 {
		start = a[2].Int()
	}
	if err := checkAtLeast("start", start, 1); err != nil {
		return datum.Datum{}, err
	}
	flags := flagsArg(a, 3)
	if err := rejectGlobalFlag(flags, "regexp_count()"); err != nil {
		return datum.Datum{}, err
	}
	re, err := regexFor(env, c, a[1].Text(), flags)
	if err != nil {
		return datum.Datum{}, err
	}
	list, err := matchesFrom(env, re, a[0].Text(), start)
	return datum.NewInt(int64(len(list))), err
}

// nthMatch returns the match that regexp_substr or regexp_instr selects. The optional arguments after the pattern
// are start, n, endoption (only if withEnd is true), flags and subexpression.
func nthMatch(env *sqlfn.Env, c sqlfn.Call, a []datum.Datum, function string, withEnd bool) (m []int, atEnd bool, err error) {
	args := []int64{1, 1, 0, 0}
	flags := ""
	if !withEnd && len(a) > 4 {
		a = append(append(append([]datum.Datum{}, a[:4]...), datum.NewInt(0)), a[4:]...)
	}
	for i := 2; i < len(a); i++ {
		switch i {
		case 2, 3, 4:
			args[i-2] = a[i].Int()
		case 5:
			flags = flagsArg(a, i)
		case 6:
			args[3] = a[i].Int()
		}
	}
	for i, name := range []string{"start", "n"} {
		if err := checkAtLeast(name, args[i], 1); err != nil {
			return nil, false, err
		}
	}
	if args[2] != 0 && args[2] != 1 {
		return nil, false, pgerror.New(pgerror.InvalidParameterValue, "invalid value for parameter \"endoption\": %d", args[2])
	}
	if err := checkAtLeast("subexpr", args[3], 0); err != nil {
		return nil, false, err
	}
	if err := rejectGlobalFlag(flags, function); err != nil {
		return nil, false, err
	}
	re, err := regexFor(env, c, a[1].Text(), flags)
	if err != nil {
		return nil, false, err
	}
	list, err := matchesFrom(env, re, a[0].Text(), args[0])
	if err != nil {
		return nil, false, err
	}
	if int64(len(list)) < args[1] || args[3] > int64(re.Groups) {
		return nil, false, nil
	}
	m = list[args[1]-1][2*args[3]:]
	if m[0] < 0 {
		return nil, false, nil
	}
	return m[:2], args[2] == 1, nil
}

func regexpSubstr(env *sqlfn.Env, c sqlfn.Call, a []datum.Datum) (datum.Datum, error) {
	m, _, err := nthMatch(env, c, a, "regexp_substr()", false)
	if err != nil || m == nil {
		return datum.Datum{}, err
	}
	return sqlfn.CheckedText(a[0].Text()[m[0]:m[1]])
}

func regexpInstr(env *sqlfn.Env, c sqlfn.Call, a []datum.Datum) (datum.Datum, error) {
	m, atEnd, err := nthMatch(env, c, a, "regexp_instr()", true)
	if err != nil || m == nil {
		return datum.NewInt(0), err
	}
	i := m[0]
	if atEnd {
		i = m[1]
	}
	return datum.NewInt(env.RuneCount(a[0].Text()[:i]) + 1), nil
}

// regexpSplit implements regexp_split_to_array.
func regexpSplit(env *sqlfn.Env, c sqlfn.Call, a []datum.Datum) (datum.Datum, error) {
	flags := flagsArg(a, 2)
	if err := rejectGlobalFlag(flags, "regexp_split_to_array()"); err != nil {
		return datum.Datum{}, err
	}
	re, err := regexFor(env, c, a[1].Text(), flags)
	if err != nil {
		return datum.Datum{}, err
	}
	s := a[0].Text()
	matches, err := re.All(RegexMeter{env}, s, 0)
	if err != nil {
		return datum.Datum{}, err
	}
	list, err := env.AllocElements(len(matches) + 1)
	if err != nil {
		return datum.Datum{}, err
	}
	last := 0
	for _, m := range matches {
		// Ignore an empty match at the start or end of the text, or directly after the previous match.
		if m[0] == m[1] && (m[0] == last || m[0] == len(s)) {
			continue
		}
		list = append(list, datum.NewText(s[last:m[0]]))
		last = m[1]
	}
	return datum.NewArray(datum.Text, append(list, datum.NewText(s[last:]))), nil
}

// similarEscape converts a SIMILAR TO pattern to a regular expression.
func similarEscape(env *sqlfn.Env, a, esc datum.Datum) (datum.Datum, error) {
	e := esc.Text()
	if len(e) > utf8.UTFMax || utf8.RuneCountInString(e) > 1 {
		return datum.Datum{}, pgerror.New(pgerror.InvalidEscapeSequence, "invalid escape string").
			WithHint("Escape string must be empty or one character.")
	}
	escape, _ := utf8.DecodeRuneInString(e)
	w := sqlfn.TextBuilder{Env: env}
	w.Write("^(?:")
	after, separators := false, 0
	brackets, first := 0, 0 // bracket depth; first is 1 directly after [ and 2 directly after [^
	w.Escaped(a.Text(), func(piece string) string {
		var b strings.Builder
		for _, r := range piece {
			switch {
			case after && r == '"' && brackets == 0: // these markers delimit the result of SUBSTRING
				b.WriteString([]string{"){1,1}?(", "){1,1}(?:", ""}[min(separators, 2)])
				separators++
				after = false
			case after:
				b.WriteByte('\\')
				b.WriteRune(r)
				after, first = false, 0
			case e != "" && r == escape:
				after = true
			case brackets > 0:
				if r == '\\' {
					b.WriteByte('\\')
				}
				b.WriteRune(r)
				switch {
				case r == ']' && first == 0:
					brackets--
				case r == '[':
					brackets++
				}
				if r == '^' && first == 1 {
					first = 2
				} else {
					first = 0
				}
			case r == '[':
				b.WriteRune(r)
				brackets, first = 1, 1
			case r == '%':
				b.WriteString(".*")
			case r == '_':
				b.WriteByte('.')
			case r == '(':
				b.WriteString("(?:")
			case r == '\\' || r == '.' || r == '^' || r == '$':
				b.WriteByte('\\')
				b.WriteRune(r)
			default:
				b.WriteRune(r)
			}
		}
		return b.String()
	})
	if separators > 2 {
		return datum.Datum{}, pgerror.New("2200C", "SQL regular expression may not contain more than two escape-double-quote separators")
	}
	w.Write(")$")
	return w.Text()
}

func similarEscape1(env *sqlfn.Env, a datum.Datum) (datum.Datum, error) {
	return similarEscape(env, a, datum.NewText("\\"))
}
