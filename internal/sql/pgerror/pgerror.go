// Package pgerror defines the errors that are sent to clients of the PostgreSQL protocol.
//
// An *Error is also data. If a partition rejects a command, the error is part of the command's result, so it must
// be identical on every replica.
package pgerror

import (
	"errors"
	"fmt"
	"io"
	"slices"
	"unicode/utf8"
)

// Error is an error with the fields of PostgreSQL's ErrorResponse.
type Error struct {
	Code    string `json:"code"` // SQLSTATE, five characters
	Message string `json:"message"`
	Detail  string `json:"detail,omitempty"`
	Hint    string `json:"hint,omitempty"`
	// Position is the 1-based character offset of the error in the statement, or 0 if there is none.
	Position int `json:"position,omitempty"`
	// InternalQuery is the statement of a routine that could not be parsed or bound, and InternalPosition is the
	// position in it. They are set on the client's node, and sent only to the client.
	InternalQuery    string `json:"-"`
	InternalPosition int    `json:"-"`
	// Where is the error context, for example "COPY t, line 3".
	Where string `json:"where,omitempty"`

	Schema     string `json:"schema,omitempty"`
	Table      string `json:"table,omitempty"`
	Column     string `json:"column,omitempty"`
	DataType   string `json:"data_type,omitempty"`
	Constraint string `json:"constraint,omitempty"`
	Routine    string `json:"routine,omitempty"`
}

// New returns an error with a SQLSTATE and a formatted message. Long string arguments are truncated, and %q quotes
// strings without escaping them, as PostgreSQL does.
func New(code, format string, args ...any) *Error {
	if len(args) == 0 {
		return &Error{Code: code, Message: format}
	}
	prepareArgs(args)
	return &Error{Code: code, Message: fmt.Sprintf(format, args...)}
}

// maxArgBytes limits the length of a string argument in a message. Clients can send arbitrarily large values, and
// errors are copied and retained without being charged to a memory account.
const maxArgBytes = 4 << 10

// prepareArgs truncates long strings among the format arguments and converts all strings to pgQuotedString.
func prepareArgs(args []any) {
	for i, a := range args {
		if s, ok := a.(string); ok {
			if len(s) > maxArgBytes {
				end := maxArgBytes
				for !utf8.RuneStart(s[end]) && end > maxArgBytes-utf8.UTFMax {
					end--
				}
				s = s[:end] + "..."
			}
			args[i] = pgQuotedString(s)
		}
	}
}

// pgQuotedString is a string that %q wraps in double quotes without escaping it, as PostgreSQL does.
type pgQuotedString string

// Format implements fmt.Formatter.
func (q pgQuotedString) Format(f fmt.State, verb rune) {
	if verb == 'q' {
		_, _ = io.WriteString(f, `"`+string(q)+`"`)
		return
	}
	fmt.Fprintf(f, fmt.FormatString(f, verb), string(q))
}

// OpaqueInternal returns the error that a client receives for an internal failure. The details may be sensitive, so
// they appear only in the server log.
func OpaqueInternal() *Error {
	return New(InternalError, "internal error; see the server log for details")
}

// Error returns the message with its SQLSTATE.
func (e *Error) Error() string { return fmt.Sprintf("%s (SQLSTATE %s)", e.Message, e.Code) }

// SQLState returns the SQLSTATE. The protocol layer finds this method with errors.As.
func (e *Error) SQLState() string { return e.Code }

// WithDetail sets the detail and returns the error.
func (e *Error) WithDetail(format string, args ...any) *Error {
	prepareArgs(args)
	e.Detail = fmt.Sprintf(format, args...)
	return e
}

// WithHint sets the hint and returns the error.
func (e *Error) WithHint(format string, args ...any) *Error {
	prepareArgs(args)
	e.Hint = fmt.Sprintf(format, args...)
	return e
}

// At sets the position if none is set and returns the error.
func (e *Error) At(position int) *Error {
	if e.Position == 0 {
		e.Position = position
	}
	return e
}

// As returns the *Error in err's chain, or nil.
func As(err error) *Error {
	e, _ := errors.AsType[*Error](err)
	return e
}

// HasCode reports whether err's chain contains an *Error with one of the given SQLSTATE codes.
func HasCode(err error, codes ...string) bool {
	e := As(err)
	return e != nil && slices.Contains(codes, e.Code)
}

// From returns the *Error in err's chain. If there is none, it returns an internal error with the text of err.
func From(err error) *Error {
	if e := As(err); e != nil {
		return e
	}
	return New(InternalError, "%v", err)
}

// NoLeaderDetail is the detail message of errors that are caused by a missing Raft leader.
const NoLeaderDetail = "No leader is available: a majority of the nodes that hold its replicas are down or unreachable."

// Unavailable returns the error (SQLSTATE 57P03) for a statement that had no effect because no Raft leader could be
// reached. Callers first wait out a brief election, so this error means that a majority of the replicas is down or
// cut off from this node.
func Unavailable(what string) *Error {
	return New(CannotConnectNow, "%s is not available", what).
		WithDetail(NoLeaderDetail + " The statement took no effect.").
		WithHint("Run SELECT * FROM ssmr.nodes to see which nodes are reachable from this one. " +
			"Restart the nodes that are down; if their data is permanently lost, see \"ssmr-server help recover\".")
}

// NotSupported returns the error for a PostgreSQL feature that ssmr lacks: SQLSTATE 0A000, "<feature> is not
// supported".
func NotSupported(format string, args ...any) *Error {
	prepareArgs(args)
	return New(FeatureNotSupported, "%s is not supported", fmt.Sprintf(format, args...))
}

// The SQLSTATE codes that ssmr uses, named as in Appendix A of the PostgreSQL manual.
const (
	SuccessfulCompletion            = "00000"
	Warning                         = "01000"
	PrivilegeNotRevoked             = "01006"
	PrivilegeNotGranted             = "01007"
	ConnectionFailure               = "08006"
	ProtocolViolation               = "08P01"
	FeatureNotSupported             = "0A000"
	CardinalityViolation            = "21000"
	StringDataRightTruncation       = "22001"
	StringDataLengthMismatch        = "22026"
	NumericValueOutOfRange          = "22003"
	DataException                   = "22000"
	NullValueNotAllowed             = "22004"
	InvalidDatetimeFormat           = "22007"
	DatetimeFieldOverflow           = "22008"
	SubstringError                  = "22011"
	DivisionByZero                  = "22012"
	InvalidPrecedingOrFollowingSize = "22013"
	InvalidArgumentForNtile         = "22014"
	IntervalFieldOverflow           = "22015"
	InvalidArgumentForNthValue      = "22016"
	CharacterNotInRepertoire        = "22021"
	InvalidParameterValue           = "22023"
	InvalidEscapeSequence           = "22025"
	InvalidRegularExpression        = "2201B"
	InvalidArgumentForLogarithm     = "2201E"
	InvalidArgumentForPowerFunction = "2201F"
	InvalidRowCountInLimit          = "2201W"
	InvalidRowCountInOffset         = "2201X"
	ArraySubscriptError             = "2202E"
	InvalidTextRepresentation       = "22P02"
	InvalidBinaryRepresentation     = "22P03"
	UntranslatableCharacter         = "22P05"
	NotNullViolation                = "23502"
	ForeignKeyViolation             = "23503"
	UniqueViolation                 = "23505"
	ExclusionViolation              = "23P01"
	CheckViolation                  = "23514"
	ActiveSQLTransaction            = "25001"
	ReadOnlySQLTransaction          = "25006"
	NoActiveSQLTransaction          = "25P01"
	InFailedSQLTransaction          = "25P02"
	IdleInTransactionTimeout        = "25P03"
	InvalidSQLStatementName         = "26000"
	InvalidAuthorization            = "28000"
	InvalidPassword                 = "28P01"
	DependentObjectsStillExist      = "2BP01"
	InvalidGrant                    = "0LP01"
	InvalidCursorState              = "24000"
	InvalidCursorName               = "34000"
	InvalidSavepoint                = "3B001"
	InvalidCatalogName              = "3D000"
	InvalidSchemaName               = "3F000"
	SerializationFailure            = "40001"
	StatementCompletionUnknown      = "40003"
	DeadlockDetected                = "40P01"
	SyntaxError                     = "42601"
	InsufficientPrivilege           = "42501"
	CannotCoerce                    = "42846"
	GroupingError                   = "42803"
	WindowingError                  = "42P20"
	InvalidForeignKey               = "42830"
	NameTooLong                     = "42622"
	InvalidName                     = "42602"
	DatatypeMismatch                = "42804"
	IndeterminateDatatype           = "42P18"
	WrongObjectType                 = "42809"
	GeneratedAlways                 = "428C9"
	UndefinedColumn                 = "42703"
	UndefinedFunction               = "42883"
	UndefinedTable                  = "42P01"
	UndefinedParameter              = "42P02"
	UndefinedObject                 = "42704"
	DuplicateColumn                 = "42701"
	DuplicateCursor                 = "42P03"
	InvalidCursorDefinition         = "42P11"
	DuplicatePreparedStatement      = "42P05"
	DuplicateSchema                 = "42P06"
	DuplicateTable                  = "42P07"
	DuplicateObject                 = "42710"
	DuplicateAlias                  = "42712"
	InvalidRecursion                = "42P19"
	AmbiguousColumn                 = "42702"
	AmbiguousFunction               = "42725"
	InvalidColumnReference          = "42P10"
	BadCopyFileFormat               = "22P04"
	InvalidSchemaDefinition         = "42P15"
	InvalidTableDefinition          = "42P16"
	InvalidObjectDefinition         = "42P17"
	ReservedName                    = "42939"
	WithCheckOptionViolation        = "44000"
	TooManyConnections              = "53300"
	DiskFull                        = "53100"
	OutOfMemory                     = "53200"
	ConfigurationLimitExceeded      = "53400"
	ProgramLimitExceeded            = "54000"
	TooManyColumns                  = "54011"
	TooManyArguments                = "54023"
	ObjectNotInPrerequisiteState    = "55000"
	ObjectInUse                     = "55006"
	DuplicateDatabase               = "42P04"
	CantChangeRuntimeParam          = "55P02"
	LockNotAvailable                = "55P03"
	QueryCanceled                   = "57014"
	AdminShutdown                   = "57P01"
	IdleSessionTimeout              = "57P05"
	CannotConnectNow                = "57P03"
	IOError                         = "58030"
	UndefinedFile                   = "58P01"
	SnapshotTooOld                  = "72000"
	InternalError                   = "XX000"
	DataCorrupted                   = "XX001"
)
