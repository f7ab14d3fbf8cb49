package settings

import (
	"cmp"
	"fmt"
	"strconv"
	"strings"
	"time"

	"github.com/ssmr/ssmr/internal/sql/datum"
	"github.com/ssmr/ssmr/internal/sql/expr"
	"github.com/ssmr/ssmr/internal/sql/pgerror"
)

// SplitNames parses a comma-separated list of identifiers, such as search_path. Unquoted names are folded to lower
// case. It reports false if the list is malformed.
func SplitNames(list string) (names []string, ok bool) {
	rest := strings.TrimSpace(list)
	if rest == "" {
		return nil, true
	}
	for {
		var name string
		if name, rest, ok = expr.CutIdent(rest, ","); !ok {
			return nil, false
		}
		if names = append(names, name); rest == "" {
			return names, true
		}
		if rest[0] != ',' {
			return nil, false
		}
		rest = strings.TrimSpace(rest[1:])
	}
}

// checkNames validates a comma-separated list of identifiers.
func checkNames(s *Setting, value string) (string, error) {
	if _, ok := SplitNames(value); !ok {
		return "", s.invalid(value).WithDetail("List syntax is invalid.")
	}
	return value, nil
}

// checkEncoding validates client_encoding. It accepts UTF8, the only supported encoding. It also accepts SQL_ASCII,
// which psql requests if no locale is set and for which PostgreSQL does no conversion either. Like PostgreSQL, it
// compares only letters and digits, because asyncpg sends 'utf-8' including the quotes.
func checkEncoding(s *Setting, value string) (string, error) {
	switch strings.Map(encodingLetter, value) {
	case "utf8", "unicode":
		return "UTF8", nil
	case "sqlascii":
		return "SQL_ASCII", nil
	case "latin1", "iso88591", "latin2", "latin9", "win1250", "win1251", "win1252", "koi8r", "eucjp", "sjis", "gbk", "gb18030", "big5", "euckr":
		return "", pgerror.NotSupported("client_encoding %s", value).WithHint("Use UTF8.")
	}
	return "", s.invalid(value)
}

// encodingLetter normalizes a character of an encoding name for strings.Map. It lower-cases letters, keeps digits
// and returns -1 for all other characters.
func encodingLetter(r rune) rune {
	switch {
	case r >= 'A' && r <= 'Z':
		return r + 'a' - 'A'
	case r >= 'a' && r <= 'z', r >= '0' && r <= '9':
		return r
	}
	return -1
}

// checkDateStyle parses a DateStyle value such as "ISO, DMY". If the value omits the style or the field order, so
// does the result. See CompleteDateStyle.
func checkDateStyle(s *Setting, value string) (string, error) {
	style, order := "", ""
	conflict := false
	choose := func(into *string, to string) {
		conflict = conflict || *into != "" && *into != to
		*into = to
	}
	for _, word := range strings.FieldsFunc(value, func(r rune) bool { return r == ',' || r == ' ' }) {
		switch key := strings.ToLower(word); {
		case key == "iso":
			choose(&style, "ISO")
		case key == "sql":
			choose(&style, "SQL")
		case strings.HasPrefix(key, "postgres"):
			choose(&style, "Postgres")
		case key == "german":
			choose(&style, "German")
		case key == "ymd":
			choose(&order, "YMD")
		case key == "dmy", strings.HasPrefix(key, "euro"):
			choose(&order, "DMY")
		case key == "mdy", key == "us", strings.HasPrefix(key, "noneuro"):
			choose(&order, "MDY")
		case key == "default":
			if style == "" {
				style = "ISO"
			}
			if order == "" {
				order = "MDY"
			}
		default:
			return "", s.invalid(value).WithDetail("Unrecognized key word: \"%s\".", word)
		}
	}
	if conflict {
		return "", s.invalid(value).WithDetail("Conflicting \"datestyle\" specifications.")
	}
	if style == "German" && order == "" {
		order = "DMY"
	}
	return joinDateStyle(style, order), nil
}

func joinDateStyle(style, order string) string {
	if style == "" || order == "" {
		return style + order
	}
	return style + ", " + order
}

// CompleteDateStyle fills in a missing style or field order in a DateStyle value from the old value.
func CompleteDateStyle(value, old string) string {
	if value == "" || strings.Contains(value, ", ") {
		return cmp.Or(value, old)
	}
	style, order, _ := strings.Cut(old, ", ")
	switch value {
	case "MDY", "DMY", "YMD":
		order = value
	default:
		style = value
	}
	return joinDateStyle(style, order)
}

// checkTimeZone parses a time zone name, an interval, or a number of hours east of UTC.
func checkTimeZone(s *Setting, value string) (string, error) {
	name := value
	if span, ok := strings.CutPrefix(strings.ToLower(value), "interval"); ok {
		var err error
		if name, err = zoneOfInterval(strings.ToUpper(strings.Trim(span, " '")), datum.Interval); err != nil {
			return "", err
		}
	} else if hours, err := strconv.ParseFloat(strings.TrimLeft(value, " "), 64); err == nil {
		name = zoneOfOffset(time.Duration(hours * float64(time.Hour)))
	}
	loc, err := datum.ParseTimeZone(name)
	if err != nil {
		return "", s.invalid(value)
	}
	if name == value && loc.String() != "" && strings.EqualFold(loc.String(), name) {
		return loc.String(), nil
	}
	return name, nil
}

// zoneOfInterval parses text as an interval of type t and returns the name of the time zone with that offset.
func zoneOfInterval(text string, t datum.Type) (string, error) {
	d, err := datum.ParseText(text, t, nil)
	if err != nil {
		return "", err
	}
	span := d.Interval()
	if span.Months != 0 || span.Days != 0 {
		return "", pgerror.New(pgerror.InvalidParameterValue, "invalid value for parameter \"TimeZone\": \"%s\"", text).
			WithDetail("Cannot specify months or days in time zone interval.")
	}
	return zoneOfOffset(time.Duration(span.Micros) * time.Microsecond), nil
}

// zoneOfOffset returns PostgreSQL's name for the time zone at an offset east of UTC, for example "<+02>-02".
func zoneOfOffset(d time.Duration) string {
	sign, reverse := "+", "-"
	if d < 0 {
		sign, reverse, d = "-", "+", -d
	}
	text := func() string {
		h, m, s := int(d.Hours()), int(d.Minutes())%60, int(d.Seconds())%60
		out := fmt.Sprintf("%02d", h)
		if m != 0 || s != 0 {
			out += fmt.Sprintf(":%02d", m)
		}
		if s != 0 {
			out += fmt.Sprintf(":%02d", s)
		}
		return out
	}()
	return "<" + sign + text + ">" + reverse + text
}

// DateStyle returns the output style in a value of the DateStyle parameter.
func DateStyle(style string) datum.DateStyle {
	switch name, _, _ := strings.Cut(style, ","); name {
	case "SQL":
		return datum.DateSQL
	case "Postgres":
		return datum.DatePostgres
	case "German":
		return datum.DateGerman
	}
	return datum.DateISO
}

// DateOrder returns the field order in a value of the DateStyle parameter.
func DateOrder(style string) datum.DateOrder {
	switch {
	case strings.HasSuffix(style, "DMY"):
		return datum.DMY
	case strings.HasSuffix(style, "YMD"):
		return datum.YMD
	}
	return datum.MDY
}

// IntervalStyle converts a value of the IntervalStyle parameter to a datum.IntervalStyle.
func IntervalStyle(style string) datum.IntervalStyle {
	switch style {
	case "postgres_verbose":
		return datum.IntervalPostgresVerbose
	case "sql_standard":
		return datum.IntervalSQLStandard
	case "iso_8601":
		return datum.IntervalISO8601
	}
	return datum.IntervalPostgres
}

// checkTextSearchConfig returns the qualified name of a text search configuration.
func checkTextSearchConfig(s *Setting, value string) (string, error) {
	oid, err := datum.TextSearchOID(datum.RegConfig, value)
	if err != nil {
		return "", s.invalid(value)
	}
	return "pg_catalog." + datum.TextSearchName(datum.RegConfig, oid), nil
}

// localeName reduces the name of a locale to its language and territory, such as en_US. It returns "" for the locale C.
func localeName(value string) string {
	locale, _, _ := strings.Cut(strings.ReplaceAll(value, "-", "_"), ".")
	if locale == "C" || locale == "POSIX" {
		return ""
	}
	return locale
}

// Currency returns the currency symbol for a value of lc_monetary.
func Currency(value string) datum.Currency {
	switch localeName(value) {
	case "":
		return datum.NoCurrency
	case "en_AU", "en_CA", "en_NZ", "en_US":
		return datum.Dollar
	}
	return datum.OtherCurrency
}

// IsEnglish reports whether a value of lc_time has English names for months and days.
func IsEnglish(value string) bool {
	locale := localeName(value)
	return locale == "" || strings.HasPrefix(locale, "en_")
}

// checkNumericLocale accepts only the locales that are known to write 1,234.5. With another one, to_number would mistake
// a decimal comma for a group separator.
func checkNumericLocale(s *Setting, value string) (string, error) {
	switch localeName(value) {
	case "", "en_AU", "en_CA", "en_GB", "en_IE", "en_IN", "en_NZ", "en_US", "ja_JP", "ko_KR", "zh_CN", "zh_TW":
		return value, nil
	}
	return "", pgerror.NotSupported("%s = %s", s.Name, value).WithDetail("Numbers always have a decimal point, and commas between groups.")
}
