package main

import (
	"context"
	"errors"
	"io"
	"net"
	"syscall"
	"testing"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"
)

func TestIsClientError(t *testing.T) {
	for err, want := range map[error]bool{
		errors.New("expected 2 arguments, got 1"): true,
		rolledBackError{pgx.ErrNoRows}:            true,
		nil:                                       false,
		rolledBackError{io.ErrUnexpectedEOF}:      false,
		context.DeadlineExceeded:                  false,
		&net.OpError{Err: syscall.ECONNRESET}:     false,
		&pgconn.PgError{Code: "40001"}:            false,
		abandonedError("nothing to do"):           false,
		ambiguousError("the procedure failed"):    false,
	} {
		if got := isClientError(err); got != want {
			t.Errorf("isClientError(%v) = %t, want %t", err, got, want)
		}
	}
}
