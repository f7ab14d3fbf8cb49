package ast

// Comment is a COMMENT ON statement.
type Comment struct {
	Pos
	// On is the kind of object, in lower case: "table", "column", "materialized view" and so on.
	On   string
	Name TableName // the object, or the table that contains Part
	Part Ident     // the name of the column, constraint, policy or trigger
	Text string    // empty for IS NULL, which removes the comment

	// Routine or Operator is set instead of Name for these kinds of objects.
	Routine  *RoutineName
	Operator *OperatorName
}

func (*Comment) class() Class { return ddl() }
