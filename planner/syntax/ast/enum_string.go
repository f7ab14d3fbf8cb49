package ast

// enumName returns words[e], or "?" if e is out of range.
func enumName[E ~uint8](e E, words ...string) string {
	if int(e) < len(words) {
		return words[e]
	}
	return "?"
}

// String returns the name of the literal kind.
func (e LiteralKind) String() string {
	return enumName(e, "null", "bool", "integer", "numeric", "string", "bits", "hex bits")
}

// String returns the truth value's SQL keyword in lower case.
func (e TruthValue) String() string {
	return enumName(e, "true", "false", "unknown")
}

// String returns the pattern operator's SQL keyword in lower case.
func (e LikeKind) String() string {
	return enumName(e, "like", "ilike", "similar")
}

// String returns the name of the grouping set kind.
func (e GroupingKind) String() string {
	return enumName(e, "empty", "rollup", "cube", "sets")
}

// String returns the set operator's SQL keyword in lower case, or "none".
func (e SetOp) String() string {
	return enumName(e, "none", "union", "intersect", "except")
}

// String returns "first", "last" or "default".
func (e NullsOrder) String() string {
	return enumName(e, "default", "first", "last")
}

// String returns the keywords that follow FOR, in lower case.
func (e LockStrength) String() string {
	return enumName(e, "key share", "share", "no key update", "update")
}

// String returns "block", "nowait" or "skip locked".
func (e LockWait) String() string {
	return enumName(e, "block", "nowait", "skip locked")
}

// String returns the hint's SQL keywords in lower case, or "default".
func (e MaterializeHint) String() string {
	return enumName(e, "default", "materialized", "not materialized")
}

// String returns the join type's SQL keyword in lower case.
func (e JoinKind) String() string {
	return enumName(e, "inner", "left", "right", "full", "cross")
}

// String returns the frame mode's SQL keyword in lower case, or "none".
func (e FrameMode) String() string {
	return enumName(e, "none", "range", "rows", "groups")
}

// String returns the frame bound's SQL keywords in lower case.
func (e FrameBoundKind) String() string {
	return enumName(e, "unbounded preceding", "preceding", "current row", "following", "unbounded following")
}

// String returns the keywords that follow EXCLUDE in lower case, or "none".
func (e FrameExclusion) String() string {
	return enumName(e, "none", "current row", "group", "ties")
}

// String returns "system", "user" or "none".
func (e Overriding) String() string {
	return enumName(e, "none", "system", "user")
}

// String returns "permanent", "temporary" or "unlogged".
func (e Persistence) String() string {
	return enumName(e, "permanent", "temporary", "unlogged")
}

// String returns the name of the constraint kind in lower case.
func (e ConstraintKind) String() string {
	return enumName(e, "not null", "null", "default", "check", "primary key", "unique", "foreign key", "identity", "generated", "exclude")
}

// String returns the action's SQL keywords in lower case.
func (e ColumnChange) String() string {
	return enumName(e, "set default", "drop default", "set not null", "drop not null", "type")
}

// String returns "session" or "local".
func (e SetScope) String() string {
	return enumName(e, "session", "local")
}

// String returns the isolation level's SQL name in lower case, or "default".
func (e Isolation) String() string {
	return enumName(e, "default", "read uncommitted", "read committed", "repeatable read", "serializable")
}

// String returns the direction's SQL keyword in lower case.
func (e FetchDirection) String() string {
	return enumName(e, "forward", "backward", "absolute", "relative")
}

// String returns the keyword that follows DISCARD, in lower case.
func (e DiscardTarget) String() string {
	return enumName(e, "all", "plans", "sequences", "temp")
}

// String returns "pin", "no pin" or "default".
func (e PinClause) String() string {
	return enumName(e, "default", "pin", "no pin")
}

// String returns the keywords that follow ON COMMIT, in lower case.
func (e OnCommit) String() string {
	return enumName(e, "preserve rows", "delete rows", "drop")
}
