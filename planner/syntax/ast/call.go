package ast

// CallStatement is CALL, which runs a procedure.
type CallStatement struct {
	Pos
	Call *Call
}

// VariableType is the type in the declaration of a routine's variable.
type VariableType struct {
	Name TypeName // unset if Of is set
	// Of holds the dotted name before %TYPE, or before %ROWTYPE if Row is true.
	Of        []string
	Row       bool
	Collation *TableName // nil if there is no COLLATE clause
}

func (*CallStatement) class() Class { return dml() }
