package contribfn

import (
	"strconv"
	"strings"
	"unicode"

	"github.com/ssmr/ssmr/internal/resource/timeslice"
	"github.com/ssmr/ssmr/internal/sql/datum"
	"github.com/ssmr/ssmr/internal/sql/expr/sqlfn"
	"github.com/ssmr/ssmr/internal/sql/pgerror"
)

// eachTrigram passes the trigrams of the words in s to visit, in order. It stops at the first error.
func eachTrigram(env *sqlfn.Env, s string, visit func([3]rune) error) error {
	blank := [3]rune{' ', ' ', ' '}
	last := blank
	push := func(r rune) error {
		if r == ' ' && last == blank {
			return nil
		}
		t := [3]rune{last[1], last[2], r}
		if last = t; r == ' ' {
			last = blank
		}
		return visit(t)
	}
	for rest := s; rest != ""; {
		piece := sqlfn.CutRunes(rest, 4096)
		for _, r := range piece {
			if r = unicode.ToLower(r); !unicode.IsLetter(r) && !unicode.IsDigit(r) {
				r = ' '
			}
			if err := push(r); err != nil {
				return err
			}
		}
		if err := env.Spend(16 * int64(len(piece))); err != nil {
			return err
		}
		rest = rest[len(piece):]
	}
	return push(' ')
}

// trigrams returns the distinct trigrams of the words in s, in ascending order.
func trigrams(env *sqlfn.Env, s string) (list []string, err error) {
	if err := env.ReserveValue(40 * int64(len(s))); err != nil {
		return nil, err
	}
	seen := map[[3]rune]bool{}
	err = eachTrigram(env, s, func(t [3]rune) (err error) {
		if !seen[t] {
			if list, err = timeslice.Grow(env.Interrupt, list, 1); err == nil {
				seen[t], list = true, append(list, string(t[:]))
			}
		}
		return err
	})
	if err != nil {
		return nil, err
	}
	return sqlfn.Sort(env, list, strings.Compare)
}

func showTrigrams(env *sqlfn.Env, _ sqlfn.Call, a []datum.Datum) (datum.Datum, error) {
	list, err := trigrams(env, a[0].Text())
	if err != nil {
		return datum.Null, err
	}
	elems, err := env.AllocElements(len(list))
	for i := 0; err == nil && i < len(list); i++ {
		elems, err = append(elems, datum.NewText(list[i])), env.InterruptedAt(i)
	}
	return datum.NewArray(datum.Text, elems), err
}

// trigramSimilarity returns the fraction of their trigrams that two texts have in common.
func trigramSimilarity(env *sqlfn.Env, a, b string) (float32, error) {
	x, err := trigrams(env, a)
	if err != nil {
		return 0, err
	}
	y, err := trigrams(env, b)
	if err != nil || len(x) == 0 || len(y) == 0 {
		return 0, err
	}
	common := 0
	for i, j := 0, 0; i < len(x) && j < len(y); {
		if err := env.Spend(sqlfn.ElementWork); err != nil {
			return 0, err
		}
		switch c := strings.Compare(x[i], y[j]); {
		case c == 0:
			common, i, j = common+1, i+1, j+1
		case c < 0:
			i++
		default:
			j++
		}
	}
	return float32(common) / float32(len(x)+len(y)-common), nil
}

func similarity(env *sqlfn.Env, _ sqlfn.Call, a []datum.Datum) (datum.Datum, error) {
	s, err := trigramSimilarity(env, a[0].Text(), a[1].Text())
	return datum.NewFloat(float64(s)), err
}

// wordSimilarity returns the function that finds the greatest similarity between the trigrams of its first argument and
// a run of consecutive trigrams of its second. If strict is true, the run consists of whole words.
func wordSimilarity(strict bool) sqlfn.GeneralFn {
	return func(env *sqlfn.Env, _ sqlfn.Call, a []datum.Datum) (datum.Datum, error) {
		s, err := newExtentSearch(env, a[0].Text(), a[1].Text())
		if err != nil {
			return datum.Null, err
		}
		best, err := s.best(env, strict)
		return datum.NewFloat(float64(best)), err
	}
}

// extentSearch holds the trigrams of a pattern and a text. Equal trigrams have the same number.
type extentSearch struct {
	wanted   int32 // the trigrams of the pattern have the numbers below this
	distinct int
	text     []occurrence
}

// occurrence is a trigram at one position of a text.
type occurrence struct {
	number               int32
	startsWord, endsWord bool
}

func newExtentSearch(env *sqlfn.Env, pattern, text string) (*extentSearch, error) {
	if err := env.ReserveValue(56 * int64(len(pattern)+len(text))); err != nil {
		return nil, err
	}
	s, numbers := &extentSearch{}, map[[3]rune]int32{}
	number := func(t [3]rune) int32 {
		n, known := numbers[t]
		if !known {
			n = int32(len(numbers))
			numbers[t] = n
		}
		return n
	}
	if err := eachTrigram(env, pattern, func(t [3]rune) error { number(t); return nil }); err != nil {
		return nil, err
	}
	s.wanted = int32(len(numbers))
	err := eachTrigram(env, text, func(t [3]rune) (err error) {
		if s.text, err = timeslice.Grow(env.Interrupt, s.text, 1); err == nil {
			s.text = append(s.text, occurrence{number(t), t[1] == ' ', t[2] == ' '})
		}
		return err
	})
	s.distinct = len(numbers)
	return s, err
}

// best returns the greatest similarity of a run. Each run is extended until its foreign trigrams rule out a better result.
func (s *extentSearch) best(env *sqlfn.Env, wholeWords bool) (best float32, err error) {
	seenIn := make([]int32, s.distinct) // for each trigram, 1 + the start of the last run that had it
	reachable := s.countCommon()
	for start, first := range s.text {
		if err := env.InterruptedAt(start); err != nil {
			return 0, err
		}
		if wholeWords && !first.startsWord || !wholeWords && first.number >= s.wanted {
			continue
		}
		var common, foreign int32
		for _, t := range s.text[start:] {
			if err := env.Spend(4); err != nil {
				return 0, err
			}
			if run := int32(start + 1); seenIn[t.number] != run {
				if seenIn[t.number] = run; t.number < s.wanted {
					common++
				} else {
					foreign++
				}
			}
			union := float32(s.wanted + foreign)
			if t.endsWord || !wholeWords {
				best = max(best, float32(common)/union)
			}
			if float32(reachable)/union <= best {
				break
			}
		}
	}
	return best, nil
}

// countCommon returns the number of the pattern's trigrams that occur in the text.
func (s *extentSearch) countCommon() (n int) {
	seen := make([]bool, s.wanted)
	for _, t := range s.text {
		if t.number < s.wanted && !seen[t.number] {
			seen[t.number], n = true, n+1
		}
	}
	return n
}

func commuted(f sqlfn.GeneralFn) sqlfn.GeneralFn {
	return func(env *sqlfn.Env, c sqlfn.Call, a []datum.Datum) (datum.Datum, error) {
		return f(env, c, []datum.Datum{a[1], a[0]})
	}
}

// distance returns the function 1 - measure.
func distance(measure sqlfn.GeneralFn) sqlfn.GeneralFn {
	return func(env *sqlfn.Env, c sqlfn.Call, a []datum.Datum) (datum.Datum, error) {
		s, err := measure(env, c, a)
		return datum.NewFloat(float64(1 - float32(s.Float()))), err
	}
}

// SimilarityTest describes an operator that is true if a measure of similarity reaches a threshold.
type SimilarityTest struct {
	Measure  string // name of the function
	Commuted bool   // the measure takes the operands in reverse order
	Setting  string // the run-time parameter that holds the threshold
	Default  float64
}

// SimilarityTestOf returns the test that the function of an operator performs. ok is false for any other function.
func SimilarityTestOf(function string) (t SimilarityTest, ok bool) {
	switch function {
	case "similarity_op":
		return SimilarityTest{"similarity", false, "pg_trgm.similarity_threshold", 0.3}, true
	case "word_similarity_op", "word_similarity_commutator_op":
		return SimilarityTest{"word_similarity", function != "word_similarity_op", "pg_trgm.word_similarity_threshold", 0.6}, true
	case "strict_word_similarity_op", "strict_word_similarity_commutator_op":
		return SimilarityTest{"strict_word_similarity", function != "strict_word_similarity_op", "pg_trgm.strict_word_similarity_threshold", 0.5}, true
	}
	return t, false
}

// Threshold returns the threshold of a session. Without a session, as in a partition, it returns the default.
func (t SimilarityTest) Threshold(s *sqlfn.Session) float64 {
	if s != nil && s.Setting != nil {
		value, _ := s.Setting(t.Setting)
		if threshold, err := strconv.ParseFloat(value, 64); err == nil {
			return threshold
		}
	}
	return t.Default
}

// reachesThreshold returns the function of a SimilarityTest.
func reachesThreshold(measure sqlfn.GeneralFn) sqlfn.GeneralFn {
	return func(env *sqlfn.Env, c sqlfn.Call, a []datum.Datum) (datum.Datum, error) {
		test, _ := SimilarityTestOf(c.FunctionName())
		s, err := measure(env, c, a)
		return datum.NewBool(s.Float() >= test.Threshold(env.Session)), err
	}
}

func showLimit(_ *sqlfn.Env, s *sqlfn.Session, _ []datum.Datum) (datum.Datum, error) {
	test, _ := SimilarityTestOf("similarity_op")
	return datum.NewFloat(float64(float32(test.Threshold(s)))), nil
}

func setLimit(_ *sqlfn.Env, s *sqlfn.Session, a []datum.Datum) (datum.Datum, error) {
	if s.SetSetting == nil {
		return datum.Null, pgerror.NotSupported("set_limit in this context")
	}
	test, _ := SimilarityTestOf("similarity_op")
	_, err := s.SetSetting(test.Setting, datum.NewText(strconv.FormatFloat(a[0].Float(), 'g', -1, 32)), false)
	return a[0], err
}
