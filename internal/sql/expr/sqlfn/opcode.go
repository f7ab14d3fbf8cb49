package sqlfn

// Opcode identifies an operation that expr.Call.Eval performs inline, without an indirect function call. Opcodes
// are not part of the encoding.
type Opcode uint8

// The opcodes. The first four stand for a call of an Fn1, Fn2, Fn3 or GeneralFn, and must not be passed to Define.
const (
	OpFn1 Opcode = iota
	OpFn2
	OpFn3
	OpFnx
	OpInBloom

	// Comparisons of integers, dates and timestamps.
	OpIntEq
	OpIntNe
	OpIntLt
	OpIntLe
	OpIntGt
	OpIntGe
	// Comparisons of texts.
	OpTextEq
	OpTextNe
	OpTextLt
	OpTextLe
	OpTextGt
	OpTextGe
	// LIKE, ILIKE and their negations over texts.
	OpLike
	OpNotLike
	OpILike
	OpNotILike
	// Comparisons of values of one kind, by datum.Compare.
	OpEq
	OpNe
	OpLt
	OpLe
	OpGt
	OpGe
	// Arithmetic operators. They fail if the result does not fit in the type that the opcode names.
	OpInt2Add
	OpInt2Sub
	OpInt2Mul
	OpInt4Add
	OpInt4Sub
	OpInt4Mul
	OpInt8Add
	OpInt8Sub
	OpInt8Mul
	OpIntMod
	OpInt2Div
	OpInt4Div
	OpInt8Div
	OpFloat8Add
	OpFloat8Sub
	OpFloat8Mul
	OpFloat8Div
)

// CompareInt applies an integer comparison opcode to a and b.
func CompareInt(op Opcode, a, b int64) bool {
	switch op {
	case OpIntEq:
		return a == b
	case OpIntNe:
		return a != b
	case OpIntLt:
		return a < b
	case OpIntLe:
		return a <= b
	case OpIntGt:
		return a > b
	}
	return a >= b
}
