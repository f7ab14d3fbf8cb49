package terms

import "github.com/ssmr/ssmr/internal/sql/datum"

// Class determines how the values of one index key are split into terms. It corresponds to an operator class.
type Class uint8

// The classes.
const (
	None       Class = iota // the key has no terms
	Scalar                  // the whole value, as in btree_gin
	Array                   // array_ops
	JSONB                   // jsonb_ops
	JSONBPaths              // jsonb_path_ops
	Trigram                 // gin_trgm_ops and gist_trgm_ops
	TextSearch              // tsvector_ops
	Range                   // range_ops and multirange_ops

	firstExtensionClass
)

// ClassOf returns the class of a key of an inverted index, given the index's access method and the key's declared
// operator class and type.
func ClassOf(method, operators string, t datum.Type) Class {
	if c := extensionClass(method, operators, t); c != None {
		return c
	}
	switch {
	case operators == "gin_trgm_ops" || operators == "gist_trgm_ops":
		if isText(t) || t.Is(datum.Char) || t.IsCIText() {
			return Trigram
		}
		return None
	case t.Is(datum.TSVector) && (method == "gin" || method == "gist"):
		return TextSearch
	case t.Kind() == datum.KindRange && (method == "gist" || method == "spgist"):
		return Range
	case !hasKey(t):
		return None
	case method != "gin":
		return Scalar
	case t.IsArray():
		return Array
	case t.Is(datum.JSONB) && operators == "jsonb_path_ops":
		return JSONBPaths
	case t.Is(datum.JSONB):
		return JSONB
	}
	return Scalar
}

func isText(t datum.Type) bool { return t.Is(datum.Text) || t.Is(datum.Varchar) }

// hasKey reports whether datum.AppendKey encodes the values of t. The list must not grow for existing types.
func hasKey(t datum.Type) bool {
	if elem, ok := t.Elem(); ok {
		t = elem
	}
	switch t.Kind() {
	case datum.KindBool, datum.KindInt, datum.KindFloat, datum.KindNumeric, datum.KindText, datum.KindBytes, datum.KindUUID,
		datum.KindDate, datum.KindTime, datum.KindTimestamp, datum.KindTimestampTZ, datum.KindInterval, datum.KindJSONB,
		datum.KindEnum, datum.KindCIText:
		return true
	}
	return false
}

// Operator is a condition that an inverted index can serve. Its left operand is the index key.
type Operator uint8

// The operators.
const (
	Equal       Operator = iota + 1 // =
	Contains                        // @>
	ContainedBy                     // <@
	Overlaps                        // &&
	HasKey                          // ?
	HasAnyKey                       // ?|
	HasAllKeys                      // ?&
	Like                            // LIKE
	ILike                           // ILIKE
	Similar                         // %, %> and %>>
	Matches                         // @@
	Before                          // <<
	After                           // >>
)

// Operator returns the operator that a call of a built-in function with two arguments stands for, or 0 if the class
// does not serve it. commuted means that the index key is the second argument. For equality, see ServesEquality.
func (c Class) Operator(function string, commuted bool) Operator {
	if x := c.extension(); x != nil && function != "" {
		return extensionOperator(x, function, commuted)
	}
	var op, reversed Operator
	switch json := c == JSONB || c == JSONBPaths; {
	case c == Array && function == "arraycontains":
		op, reversed = Contains, ContainedBy
	case c == Array && function == "arraycontained":
		op, reversed = ContainedBy, Contains
	case c == Array && function == "arrayoverlap":
		op, reversed = Overlaps, Overlaps
	case json && function == "jsonb_contains":
		op = Contains
	case json && function == "jsonb_contained":
		reversed = Contains
	case c == JSONB && function == "jsonb_exists":
		op = HasKey
	case c == JSONB && function == "jsonb_exists_any":
		op = HasAnyKey
	case c == JSONB && function == "jsonb_exists_all":
		op = HasAllKeys
	case c == Trigram && (function == "textlike" || function == "bpcharlike"):
		op = Like
	case c == Trigram && (function == "texticlike" || function == "bpchariclike"):
		op = ILike
	case c == Trigram && function == "similarity_op":
		op, reversed = Similar, Similar
	case c == Trigram && (function == "word_similarity_op" || function == "strict_word_similarity_op"):
		reversed = Similar
	case c == Trigram && (function == "word_similarity_commutator_op" || function == "strict_word_similarity_commutator_op"):
		op = Similar
	case c == Range:
		op, reversed = rangeOperator(function)
	case c == TextSearch && function == "ts_match_vq":
		op = Matches
	case c == TextSearch && function == "ts_match_qv":
		reversed = Matches
	}
	if commuted {
		return reversed
	}
	return op
}

// ServesEquality reports whether the class serves Equal between a key and an operand of the given types.
func (c Class) ServesEquality(key, operand datum.Type) bool {
	if c == None || c == TextSearch || c == Trigram && key.IsCIText() {
		return false
	}
	return key.Is(operand) || key.IsInteger() && operand.IsInteger() || isText(key) && isText(operand)
}
