package pgwire

import (
	"context"
	"errors"

	"github.com/jackc/pgproto3/v2"

	"github.com/ssmr/ssmr/internal/sql/pgerror"
	"github.com/ssmr/ssmr/internal/sql/session"
)

// Reasons for cancelling a statement. The session obtains them from context.Cause.
var (
	errCancelRequest = pgerror.New(pgerror.QueryCanceled, "canceling statement due to user request")
	errClientLost    = pgerror.New(pgerror.ConnectionFailure, "connection to client lost")
	errShutdown      = pgerror.New(pgerror.AdminShutdown, "terminating connection due to administrator command")
)

// clientError converts err to the error that is sent to the client. An error without a SQLSTATE is internal, so its
// text is only logged.
func (c *conn) clientError(err error) *pgerror.Error {
	if e := pgerror.As(err); e != nil {
		return e
	}
	var state interface{ SQLState() string }
	if errors.As(err, &state) {
		return pgerror.New(state.SQLState(), "%s", err.Error())
	}
	if errors.Is(err, context.Canceled) || errors.Is(err, context.DeadlineExceeded) {
		return errCancelRequest
	}
	if c.w.err != nil { // the client is gone, so this error is never delivered
		return errShutdown
	}
	c.log.Error("statement failed with an internal error", "error", err)
	return pgerror.OpaqueInternal()
}

// sendError queues an ErrorResponse.
func (w *messageWriter) sendError(severity string, e *pgerror.Error) {
	w.send(&pgproto3.ErrorResponse{
		Severity: severity, SeverityUnlocalized: severity,
		Code: e.Code, Message: e.Message, Detail: e.Detail, Hint: e.Hint,
		Position: int32(e.Position), SchemaName: e.Schema, TableName: e.Table,
		ColumnName: e.Column, DataTypeName: e.DataType, ConstraintName: e.Constraint,
		Routine: e.Routine, Where: e.Where,
		InternalQuery: e.InternalQuery, InternalPosition: int32(e.InternalPosition),
	})
}

// sendNotice queues a NoticeResponse.
func (w *messageWriter) sendNotice(n session.Notice) {
	code := n.Code
	if code == "" {
		code = pgerror.SuccessfulCompletion
	}
	w.send(&pgproto3.NoticeResponse{
		Severity: n.Severity, SeverityUnlocalized: n.Severity,
		Code: code, Message: n.Message, Detail: n.Detail, Hint: n.Hint,
		Position: int32(n.Position), SchemaName: n.Schema, TableName: n.Table,
		ColumnName: n.Column, DataTypeName: n.DataType, ConstraintName: n.Constraint,
		Routine: n.Routine,
	})
}
