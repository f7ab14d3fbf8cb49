package collatefn

import (
	"slices"
	"strings"

	"golang.org/x/text/language"

	"github.com/ssmr/ssmr/internal/sql/pgerror"
)

// supportedOptions lists the keys of the Unicode locale extension that the library implements correctly: the
// collation type, backward accents, the case level, numeric ordering and the strength.
var supportedOptions = []string{"co", "kb", "kc", "kn", "ks"}

// ParseLocale converts a locale of the C library, such as en_US.UTF-8, or of ICU, such as de-u-co-phonebk, to the
// language tag under which collation_key has ICU's order. The result is empty for a locale that orders by bytes. See also LibcTag.
func ParseLocale(locale string) (string, error) {
	name, encoding, _ := strings.Cut(locale, ".")
	switch {
	case name == "C" || name == "POSIX":
		return "", nil
	case name == "":
		name = "und"
	case strings.Contains(locale, "@"):
		return "", pgerror.NotSupported("locale %q", locale).WithHint("Write the options as a language tag, such as en-u-kn-true.")
	}
	tag, err := language.Parse(name)
	if err != nil || IsLibc(tag.String()) || encoding != "" && !strings.EqualFold(strings.ReplaceAll(encoding, "-", ""), "utf8") {
		return "", pgerror.New(pgerror.InvalidParameterValue, "invalid locale name: \"%s\"", locale)
	}
	if options, ok := tag.Extension('u'); ok {
		for _, key := range options.Tokens()[1:] {
			if len(key) == 2 && !slices.Contains(supportedOptions, key) {
				return "", pgerror.NotSupported("collation option %q", key)
			}
			if (key == "kb" || key == "kc" || key == "kn") && tag.TypeForKey(key) == "" {
				if tag, err = tag.SetTypeForKey(key, "true"); err != nil { // a key without a value means true
					return "", pgerror.New(pgerror.InvalidParameterValue, "invalid locale name: \"%s\"", locale)
				}
			}
		}
	}
	return tag.String(), nil
}
