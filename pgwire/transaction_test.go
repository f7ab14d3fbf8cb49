package pgwire

import (
	"strings"
	"testing"

	"github.com/jackc/pgproto3/v2"
)

// The session is told if an Execute is known to be the last one before Sync, so that it can avoid opening a
// transaction.
func TestLastExecute(t *testing.T) {
	parse := func(text string) pgproto3.FrontendMessage { return &pgproto3.Parse{Query: text} }
	bind, execute, sync := &pgproto3.Bind{}, &pgproto3.Execute{}, &pgproto3.Sync{}
	closing := &pgproto3.Close{ObjectType: 'P', Name: "p"}
	type list = []pgproto3.FrontendMessage
	for _, c := range []struct {
		name string
		msgs list
		want string
	}{
		{"Sync follows", list{parse("last"), bind, execute, sync}, "ParseComplete BindComplete C(LAST true) ZI"},
		{"others follow", list{parse("last"), bind, execute, bind, execute, sync},
			"ParseComplete BindComplete C(LAST false) BindComplete C(LAST true) ZI"},
		{"non-executing messages may come in between", list{parse("last"), bind, execute, closing, &pgproto3.Flush{}, sync},
			"ParseComplete BindComplete C(LAST true) CloseComplete ZI"},
		{"a Describe may need another portal's rows", list{parse("last"), bind, execute, &pgproto3.Describe{ObjectType: 'P'}, sync},
			"ParseComplete BindComplete C(LAST false) NoData ZI"},
	} {
		t.Run(c.name, func(t *testing.T) {
			if got := exchange(t, 1, c.msgs...); got != c.want {
				t.Errorf("got  %s\nwant %s", got, c.want)
			}
		})
	}
	t.Run("Sync comes later", func(t *testing.T) {
		_, _, addr := start(t, Config{})
		p := dial(t, addr)
		p.login()
		p.send(parse("last"), bind, execute, &pgproto3.Flush{})
		var got []string
		for range 3 {
			got = append(got, short(p.receive()))
		}
		p.send(sync)
		got = append(got, p.until(1))
		if want := "ParseComplete BindComplete C(LAST false) ZI"; strings.Join(got, " ") != want {
			t.Errorf("got %v, want %s", got, want)
		}
	})
}

// If the commit at Sync fails, the error is sent before a single ReadyForQuery.
func TestCommitError(t *testing.T) {
	got := exchange(t, 2, &pgproto3.Parse{Query: "conflict"}, &pgproto3.Bind{}, &pgproto3.Execute{}, &pgproto3.Sync{}, &pgproto3.Query{String: "insert"})
	if want := `ParseComplete BindComplete C(UPDATE 1) E(ERROR 40001 "conflict") ZI C(INSERT 0 1) ZI`; got != want {
		t.Errorf("got  %s\nwant %s", got, want)
	}
}

// Protocol errors are reported to the session, because they abort its transaction too.
func TestErrorsFailTheTransaction(t *testing.T) {
	for name, msgs := range map[string][]pgproto3.FrontendMessage{
		"an unknown message": {&pgproto3.Describe{ObjectType: 'Q'}, &pgproto3.Sync{}},
		"a function call":    {&pgproto3.FunctionCall{Function: 1}},
		"a bad parameter":    {&pgproto3.Parse{Query: "echo"}, &pgproto3.Bind{}, &pgproto3.Sync{}},
	} {
		t.Run(name, func(t *testing.T) {
			if got := exchange(t, 2, append([]pgproto3.FrontendMessage{&pgproto3.Query{String: "begin"}}, msgs...)...); !strings.HasSuffix(got, "ZE") {
				t.Errorf("got %s", got)
			}
		})
	}
	t.Run("a malformed query", func(t *testing.T) {
		_, _, addr := start(t, Config{})
		p := dial(t, addr)
		p.login()
		p.send(&pgproto3.Query{String: "begin"})
		p.until(1)
		if _, err := p.conn.Write([]byte{'Q', 0, 0, 0, 5, 'x'}); err != nil { // no terminator
			t.Fatal(err)
		}
		if got := p.until(1); !strings.HasSuffix(got, "ZE") {
			t.Errorf("got %s", got)
		}
	})
}

// A client that is idle for longer than its session's timeout gets a FATAL error. A client within the timeout does
// not.
func TestIdleTimeout(t *testing.T) {
	_, _, addr := start(t, Config{})
	p := dial(t, addr)
	p.login()
	p.send(&pgproto3.Query{String: "idle 1h"}, &pgproto3.Query{String: "rows 1"}, &pgproto3.Query{String: "idle 10ms"})
	p.until(3)
	if got, want := short(p.receive()), `E(FATAL 57P05 "terminating connection due to idle-session timeout")`; got != want {
		t.Errorf("got  %s\nwant %s", got, want)
	}
	if _, err := p.in.Receive(); err == nil {
		t.Error("the connection is still open")
	}
}
