package analyzer

import (
	"cmp"

	"github.com/ssmr/ssmr/internal/sql/textsearch"
)

// Config is a text search configuration, which assigns a dictionary to each type of token.
type Config struct {
	asciiWords, words, others *Dictionary
}

// ConfigByOID returns a configuration, or nil if none has the OID.
func ConfigByOID(oid uint32) *Config {
	for _, l := range textsearch.Languages() {
		if l.ConfigOID != oid {
			continue
		}
		all := dictionaries()
		c := &Config{asciiWords: all[l.Name], words: all[l.Name], others: all[textsearch.Simple]}
		if l.Name == "russian" {
			c.asciiWords = all["english"]
		}
		return c
	}
	return nil
}

// Dictionary returns the dictionary for a type of token, or nil if such tokens are not indexed.
func (c *Config) Dictionary(t TokenType) *Dictionary {
	switch {
	case !t.indexed():
		return nil
	case t == ASCIIWord || t == ASCIIPart || t == ASCIIHyphenated:
		return c.asciiWords
	case t == Word || t == Part || t == Hyphenated:
		return c.words
	}
	return c.others
}

// analyze calls visit for each token that is short enough to be indexed. position counts the words so far, including
// stop words. lexeme is empty for a stop word and for a token that is not indexed.
func (c *Config) analyze(b textsearch.Budget, text string, visit func(t Token, lexeme string, position int) error) error {
	position := 0
	for t := range Tokens(b, text) {
		var lexeme string
		var err error
		if d := c.Dictionary(t.Type); d != nil {
			if len(t.Text) > textsearch.MaxLexemeBytes {
				continue
			}
			position++
			lexeme, err = d.Lexize(b, t.Text)
		}
		if len(lexeme) > textsearch.MaxLexemeBytes { // the lower case of some letters is longer
			lexeme = ""
		}
		if err := cmp.Or(err, visit(t, lexeme, position)); err != nil {
			return err
		}
	}
	return b.Spend(0)
}

// Indexer builds a vector from several texts, such as the strings of a JSON document. It leaves a gap between them,
// so that a phrase does not span two texts.
type Indexer struct {
	config  *Config
	budget  textsearch.Budget
	builder *textsearch.Builder
	offset  int
}

// NewIndexer returns an empty Indexer.
func (c *Config) NewIndexer(b textsearch.Budget) *Indexer {
	builder := textsearch.NewBuilder(b)
	builder.MaxPositions-- // as in PostgreSQL
	return &Indexer{config: c, budget: b, builder: builder}
}

// Add adds the lexemes of a text. It skips one position after them, so that no phrase spans two texts.
func (x *Indexer) Add(text string) error {
	found, err := x.add(text)
	if found {
		x.offset++
	}
	return err
}

func (x *Indexer) add(text string) (found bool, err error) {
	start := x.offset
	err = x.config.analyze(x.budget, text, func(_ Token, lexeme string, position int) error {
		if x.offset = start + position; lexeme == "" {
			return nil
		}
		found = true
		return x.builder.Add(lexeme, textsearch.NewPosition(x.offset, 0))
	})
	return found, err
}

// Vector returns the result. Do not use the Indexer afterwards.
func (x *Indexer) Vector() (textsearch.Vector, error) { return x.builder.Vector() }

// ToVector implements to_tsvector. The words of several texts are numbered consecutively.
func (c *Config) ToVector(b textsearch.Budget, texts ...string) (textsearch.Vector, error) {
	x := c.NewIndexer(b)
	for _, text := range texts {
		if _, err := x.add(text); err != nil {
			return "", err
		}
	}
	return x.Vector()
}

// normalizer returns a function that joins the lexemes of an operand with op. All its results together are limited to
// the size of one query.
func (c *Config) normalizer(b textsearch.Budget, op textsearch.Op) textsearch.Normalizer {
	terms, memory := 0, textsearch.Allocations{Budget: b}
	return func(operand textsearch.Term) (root *textsearch.Node, err error) {
		last := 0
		err = c.analyze(b, operand.Lexeme, func(_ Token, lexeme string, position int) error {
			if lexeme == "" {
				return nil
			}
			if terms++; terms > textsearch.MaxQueryNodes {
				return textsearch.ErrQueryTooLarge()
			}
			term := &textsearch.Node{Term: textsearch.Term{Lexeme: lexeme, Prefix: operand.Prefix, Weights: operand.Weights}}
			root, last = textsearch.Join(op, min(position-last, textsearch.MaxDistance), root, term), position
			return memory.Add(2*textsearch.NodeBytes + 3*len(lexeme))
		})
		return root, err
	}
}

// ToQuery implements to_tsquery.
func (c *Config) ToQuery(b textsearch.Budget, text string) (textsearch.Query, error) {
	return textsearch.ParseQuery(b, text, c.normalizer(b, textsearch.OpPhrase))
}

// WebSearchQuery implements websearch_to_tsquery.
func (c *Config) WebSearchQuery(b textsearch.Budget, text string) (textsearch.Query, error) {
	return textsearch.ParseWebSearch(b, text, c.normalizer(b, textsearch.OpPhrase))
}

// PlainQuery implements plainto_tsquery.
func (c *Config) PlainQuery(b textsearch.Budget, text string) (textsearch.Query, error) {
	return c.joinedQuery(b, text, textsearch.OpAnd)
}

// PhraseQuery implements phraseto_tsquery.
func (c *Config) PhraseQuery(b textsearch.Budget, text string) (textsearch.Query, error) {
	return c.joinedQuery(b, text, textsearch.OpPhrase)
}

func (c *Config) joinedQuery(b textsearch.Budget, text string, op textsearch.Op) (textsearch.Query, error) {
	root, err := c.normalizer(b, op)(textsearch.Term{Lexeme: text})
	if err != nil {
		return "", err
	}
	return textsearch.NewQuery(root)
}
