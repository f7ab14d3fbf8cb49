package harness

import (
	"context"
	"errors"
	"io"

	"github.com/jackc/pgx/v5/pgconn"
	"github.com/jackc/pgx/v5/pgproto3"
)

// CopyFrom runs a COPY FROM STDIN with all of data, and returns the server's error. It replaces the driver's CopyFrom in
// virtual time, because that waits for the answer on a mutex, which stops the clock.
func CopyFrom(ctx context.Context, conn *pgconn.PgConn, data io.Reader, sql string) (rejected error) {
	defer context.AfterFunc(ctx, func() { _ = conn.Conn().Close() })()
	conn.Frontend().Send(&pgproto3.Query{String: sql})
	err := conn.Frontend().Flush()
	for err == nil {
		var message pgproto3.BackendMessage
		message, err = conn.ReceiveMessage(ctx)
		switch m := message.(type) {
		case *pgproto3.CopyInResponse:
			err = sendCopyData(conn.Frontend(), data)
		case *pgproto3.ErrorResponse:
			rejected = pgconn.ErrorResponseToPgError(m)
		case *pgproto3.ReadyForQuery:
			return rejected
		}
	}
	_ = conn.Close(ctx)
	return errors.Join(ctx.Err(), err)
}

func sendCopyData(to *pgproto3.Frontend, data io.Reader) error {
	buffer := make([]byte, 64<<10)
	for {
		n, err := data.Read(buffer)
		if n > 0 {
			to.Send(&pgproto3.CopyData{Data: buffer[:n]})
		}
		if err == io.EOF {
			to.Send(&pgproto3.CopyDone{})
			return to.Flush()
		}
		if err := errors.Join(err, to.Flush()); err != nil {
			return err
		}
	}
}
