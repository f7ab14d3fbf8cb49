package analyzer

import (
	"slices"
	"strconv"
	"strings"

	"github.com/ssmr/ssmr/internal/sql/pgerror"
)

// HeadlineOptions holds the options of ts_headline (PostgreSQL manual, 12.3.4).
type HeadlineOptions struct {
	MaxWords, MinWords, ShortWord, MaxFragments int
	HighlightAll                                bool
	StartSel, StopSel, FragmentDelimiter        string
}

const (
	optionSpace     = " \t\n\r\f\v"
	maxOptionsBytes = 128 << 10
)

// ParseHeadlineOptions parses a list like "MaxWords=10, StartSel='<em>'". Omitted options get their defaults.
func ParseHeadlineOptions(list string) (HeadlineOptions, error) {
	o := HeadlineOptions{MaxWords: 35, MinWords: 15, ShortWord: 3, StartSel: "<b>", StopSel: "</b>", FragmentDelimiter: " ... "}
	if len(list) > maxOptionsBytes {
		return o, pgerror.New(pgerror.ProgramLimitExceeded, "headline options are too long")
	}
	for rest := strings.TrimLeft(list, optionSpace+","); rest != ""; rest = strings.TrimLeft(rest, optionSpace+",") {
		name, after, named := cutOptionWord(rest, `"`, "=")
		after, assigns := strings.CutPrefix(strings.TrimLeft(after, optionSpace), "=")
		value, after, valued := cutOptionWord(strings.TrimLeft(after, optionSpace), `"'`, ",")
		if !named || !assigns || !valued {
			return o, pgerror.New(pgerror.SyntaxError, "invalid parameter list format: \"%s\"", list)
		}
		if err := o.set(name, value); err != nil {
			return o, err
		}
		rest = after
	}
	problem := ""
	switch {
	case o.HighlightAll:
	case o.MinWords >= o.MaxWords:
		problem = "MinWords should be less than MaxWords"
	case o.MinWords <= 0:
		problem = "MinWords should be positive"
	case o.ShortWord < 0:
		problem = "ShortWord should be >= 0"
	case o.MaxFragments < 0:
		problem = "MaxFragments should be >= 0"
	}
	if problem != "" {
		return o, pgerror.New(pgerror.InvalidParameterValue, "%s", problem)
	}
	return o, nil
}

// cutOptionWord reads a word that is enclosed in one of the quotes, or that ends before white space or the delimiter.
func cutOptionWord(s, quotes, delimiter string) (word, rest string, ok bool) {
	if s == "" {
		return "", "", false
	}
	if strings.HasPrefix(s, "E'") && strings.Contains(quotes, "'") {
		s = s[1:]
	}
	quote := s[0]
	if strings.IndexByte(quotes, quote) < 0 {
		if end := strings.IndexAny(s[1:], optionSpace+delimiter) + 1; end > 0 {
			return s[:end], s[end:], true
		}
		return s, "", true
	}
	var text []byte
	for i := 1; i < len(s); i++ {
		switch c := s[i]; {
		case i+1 < len(s) && s[i+1] == c && (c == quote || c == '\\' && quote == '\''):
			i++
		case c == quote:
			return string(text), s[i+1:], true
		}
		text = append(text, s[i])
	}
	return "", "", false
}

func (o *HeadlineOptions) set(name, value string) (err error) {
	switch strings.ToLower(name) {
	case "maxwords":
		o.MaxWords, err = integerOption(value)
	case "minwords":
		o.MinWords, err = integerOption(value)
	case "shortword":
		o.ShortWord, err = integerOption(value)
	case "maxfragments":
		o.MaxFragments, err = integerOption(value)
	case "startsel":
		o.StartSel = value
	case "stopsel":
		o.StopSel = value
	case "fragmentdelimiter":
		o.FragmentDelimiter = value
	case "highlightall":
		o.HighlightAll = slices.Contains([]string{"1", "on", "true", "t", "y", "yes"}, strings.ToLower(value))
	default:
		err = pgerror.New(pgerror.InvalidParameterValue, "unrecognized headline parameter: \"%s\"", name)
	}
	return err
}

func integerOption(value string) (int, error) {
	n, err := strconv.ParseInt(strings.Trim(value, optionSpace), 10, 32)
	switch {
	case err == nil:
		return int(n), nil
	case n != 0: // ParseInt returns the nearest value
		return 0, pgerror.New(pgerror.NumericValueOutOfRange, "value \"%s\" is out of range for type integer", value)
	}
	return 0, pgerror.New(pgerror.InvalidTextRepresentation, "invalid input syntax for type integer: \"%s\"", value)
}
