//go:build integration

package collatefn

import (
	"maps"
	"math/rand/v2"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/ssmr/ssmr/internal/sql/datum"
	"github.com/ssmr/ssmr/internal/sql/expr/sqlfn"
	"github.com/ssmr/ssmr/internal/testhooks/testrand"
)

// everywhere has the characters that are compared in all locales.
const everywhere = "abcdefghijklmnopqrstuvwxyz0123456789 \t!\"#$%&'()*+,-./:;<=>?@[\\]^_`{|}~–—‘’“”«»…§©°±×€£¥"

const cyrillic = "абвгдежзийклмнопрстуфхцчшщьюя"

// alphabets has the other small letters that are compared in each locale.
var alphabets = map[string]string{
	"en_US": "àáâãäåāăąæçćčďđèéêëēėęěğìíîïīįıłľñńňòóôõöøőœřśšşßťþðùúûüūůűýÿźżž" + cyrillic + "ёъыэіїєґ" + "αάβγδεέζηθικλμνξοπρςστυφχψω" +
		"אבגדשת" + "ابتثجعفقلمنهوي" + "कखगचतनमरसािी्" + "あかがさんアカガン" + "一中国文日本語" + "가나한글" + "\u00a0\u00ad\u200b→★✓😀🤔🥰™²",
	"az_AZ": "çəğıöşüİ", "be_BY": cyrillic + "ёіўыэ", "bg_BG": cyrillic + "ъ", "cs_CZ": "áčďéěíňóřšťúůýžäĺľôŕ", "da_DK": "æøåéäöü",
	"en_CA": "àâçéèêëîïôùû", "es_ES": "áéíñóúüàçèïò", "et_EE": "šžõäöü", "fi_FI": "åäöšž", "fr_CA": "àâçéèêëîïôùû", "hr_HR": "čćđšž" + cyrillic,
	"is_IS": "áðéíóúýþæö", "kk_KZ": cyrillic + "әғқңөұүһіёъыэ", "lt_LT": "ąčęėįšųūž", "lv_LV": "āčēģīķļņšūž", "nb_NO": "æøåéäöü",
	"pl_PL": "ąćęłńóśźż", "ro_RO": "ăâîșț", "sl_SI": "čšž", "sq_AL": "çë", "sv_SE": "åäöéüæø", "tr_TR": "çğıöşüâİ", "uk_UA": cyrillic + "ґєії",
}

// generate returns sorted strings that often differ only in case, accents or punctuation.
func generate(rnd *rand.Rand, small string) []string {
	letters := []rune(small + strings.ToUpper(small))
	common := []rune(everywhere + strings.ToUpper(everywhere[:26]))
	var list []string
	for _, a := range slices.Concat(letters, common) {
		list = append(list, string(a))
		for _, b := range "aghjsyzAHJž" { // contractions, and the level on which two characters differ
			list = append(list, string(a)+string(b))
		}
	}
	for _, first := range " -.'’" { // a locale's own symbols shift the accents of the digits and signs after them
		for _, rest := range []string{"1", "1-", "-1", "$", "$?", "'$", "1-a", "12"} {
			list = append(list, string(first)+rest)
		}
	}
	for range 1000 {
		var few []rune
		for range 2 {
			letter := string(letters[rnd.IntN(len(letters))]) + string(common[rnd.IntN(26)])
			few = append(append(few, []rune(letter+strings.ToUpper(letter))...), common[rnd.IntN(len(common))], rune(" -_.'"[rnd.IntN(5)]))
		}
		for range 20 {
			text := make([]rune, 1+rnd.IntN(5))
			for i := range text {
				text[i] = few[rnd.IntN(len(few))]
			}
			list = append(list, string(text))
		}
	}
	slices.Sort(list)
	return slices.Compact(list)
}

// sortWithLibc compiles a locale and sorts with strcoll. As in PostgreSQL, the bytes break ties, because the input is sorted by them.
func sortWithLibc(t *testing.T, locale string, list []string) []string {
	dir := t.TempDir()
	if out, err := exec.Command("localedef", "-f", "UTF-8", "-i", locale, filepath.Join(dir, locale+".UTF-8")).CombinedOutput(); err != nil {
		t.Fatalf("localedef: %v\n%s", err, out)
	}
	cmd := exec.Command("sort", "--stable")
	cmd.Env = append(os.Environ(), "LOCPATH="+dir, "LC_ALL="+locale+".UTF-8")
	cmd.Stdin = strings.NewReader(strings.Join(list, "\n") + "\n")
	out, err := cmd.Output()
	if err != nil {
		t.Fatal(err)
	}
	return strings.Split(strings.TrimSuffix(string(out), "\n"), "\n")
}

func TestLibcOrder(t *testing.T) {
	if _, err := os.Stat("/usr/share/i18n/locales/en_US"); err != nil {
		t.Skip("the package locales is not installed")
	}
	for _, locale := range slices.Sorted(maps.Keys(alphabets)) {
		t.Run(locale, func(t *testing.T) {
			tag, err := LibcTag(strings.Replace(locale, "_", "-", 1))
			if err != nil {
				t.Fatal(err)
			}
			known := &collators{pools: make(map[string]*sync.Pool)}
			want := sortWithLibc(t, locale, generate(testrand.New(t), alphabets[locale]))
			var previous string
			var wrong [][]string
			for i, s := range want {
				key, err := known.key(&sqlfn.Env{}, datum.NewText(s), datum.NewText(tag))
				if err != nil {
					t.Fatal(err)
				}
				if key.Text() <= previous {
					wrong = append(wrong, want[i-1:i+1])
				}
				previous = key.Text()
			}
			if len(wrong) > 0 {
				t.Errorf("%d of %d neighbours in glibc's order are reversed, such as %q", len(wrong), len(want), wrong[:min(len(wrong), 12)])
			}
		})
	}
}
