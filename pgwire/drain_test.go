package pgwire

import (
	"context"
	"errors"
	"strings"
	"testing"

	"github.com/jackc/pgproto3/v2"

	"github.com/ssmr/ssmr/internal/sql/pgerror"
)

func wantFatal(t *testing.T, got pgproto3.BackendMessage, code string) {
	t.Helper()
	if m, ok := got.(*pgproto3.ErrorResponse); !ok || m.Code != code || m.Severity != "FATAL" {
		t.Errorf("got %#v, want FATAL %s", got, code)
	}
}

func TestDrainLetsTransactionsFinish(t *testing.T) {
	srv, _, addr := start(t, Config{})
	idle, block, pipeline := dial(t, addr), dial(t, addr), dial(t, addr)
	idle.login()
	block.login()
	block.send(&pgproto3.Query{String: "begin"})
	block.until(1)
	pipeline.login()
	pipeline.send(&pgproto3.Parse{Query: "insert"}, &pgproto3.Flush{})
	pipeline.receive()

	resume := srv.Drain()
	wantFatal(t, idle.receive(), pgerror.AdminShutdown)
	block.send(&pgproto3.Query{String: "insert"}, &pgproto3.Query{String: "commit"}, &pgproto3.Query{String: "begin"})
	if got := block.until(2); !strings.Contains(got, "COMMIT") {
		t.Errorf("the transaction block got %s, want COMMIT", got)
	}
	wantFatal(t, block.receive(), pgerror.AdminShutdown)
	pipeline.send(&pgproto3.Bind{}, &pgproto3.Execute{}, &pgproto3.Sync{})
	if got := pipeline.until(1); !strings.Contains(got, "INSERT") {
		t.Errorf("the pipeline got %s, want INSERT", got)
	}
	wantFatal(t, pipeline.receive(), pgerror.AdminShutdown)

	resume()
	dial(t, addr).login()
}

func TestShutdownReportsOutcomesAfterGracePeriod(t *testing.T) {
	srv, backend, addr := start(t, Config{})
	backend.waiting = make(chan struct{}, 1)
	block, committing := dial(t, addr), dial(t, addr)
	block.login()
	block.send(&pgproto3.Query{String: "begin"})
	block.until(1)
	committing.login()
	committing.send(&pgproto3.Query{String: "unknown"})
	<-backend.waiting
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	if err := srv.Shutdown(ctx); !errors.Is(err, context.Canceled) {
		t.Errorf("shutdown returned %v", err)
	}
	wantFatal(t, block.receive(), pgerror.AdminShutdown)
	wantFatal(t, committing.receive(), pgerror.StatementCompletionUnknown)
}
