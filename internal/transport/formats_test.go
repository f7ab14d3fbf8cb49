package transport

import (
	"bufio"
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"testing"

	"github.com/ssmr/ssmr/internal/format"
	"github.com/ssmr/ssmr/internal/format/formattest"
	"github.com/ssmr/ssmr/internal/sql/pgerror"
)

func TestFormats(t *testing.T) {
	g := formattest.Open(t, "cluster")
	g.Constants("frame kinds", formattest.Names{"request": frameRequest, "response": frameResponse, "error": frameError, "cancel": frameCancel})
	g.Constants("frame kinds of version 12", formattest.Names{"request with more": frameRequestMore, "clock": frameClock})
	g.Constants("error kinds", formattest.Names{
		"remote": wireRemote, "not leader": wireNotLeader, "postgres": wirePostgres, "overloaded": wireOverloaded,
		"interrupted": wireInterrupted, "not served": wireNotServed,
	})
	for _, err := range []error{
		errors.New("text"), &NotLeader{Leader: "b"}, pgerror.New(pgerror.InternalError, "text"), ErrOverloaded, ErrInterrupted, &noHandlerError{1},
	} {
		b := appendError(nil, err)
		if again := appendError(nil, decodeError("a", b)); again[0] != b[0] && b[0] != wireNotServed {
			t.Errorf("%v decodes to another kind of error: %q", err, again)
		}
		if b[0] == wireInterrupted || b[0] == wireNotServed {
			b = b[:1] // the rest is a human-readable message
		}
		g.Bytes(fmt.Sprint("error of kind ", b[0]), b)
	}

	// Record the bytes of one call as the called node receives them.
	l := listen(t)
	caller := startAs(t, "a", l.Addr().String(), nil)
	answered := make(chan string, 1)
	go func() {
		answer, err := caller.Call(context.Background(), "b", 0x0102, []byte("request"))
		answered <- fmt.Sprint(string(answer), " ", err)
	}()
	conn, err := l.Accept()
	if err != nil {
		t.Fatal(err)
	}
	defer conn.Close()
	var seen bytes.Buffer
	in := bufio.NewReader(io.TeeReader(conn, &seen))
	if h, err := readHandshake(in); err != nil || h != (handshakeRequest{format.Supported(), "test", "a", "b", purposeCalls}) {
		t.Fatalf("the handshake decodes to %+v, %v", h, err)
	}
	for _, versions := range []format.Range{{Min: 7, Max: 7}, {Min: 7, Max: 12}} {
		seen.Reset()
		_ = handshakeRequest{versions, "test", "a", "b", purposeCalls}.write(&seen)
		g.Bytes(fmt.Sprint("handshake with ", versions), seen.Bytes())
	}
	seen.Reset()
	_, _ = conn.Write([]byte{0}) // accept the handshake
	_, id, _, err := readFrame(in)
	if err != nil {
		t.Fatal(err)
	}
	g.Bytes("request frame", seen.Bytes())
	response := appendFrame(nil, frameResponse, id, []byte("answer"))
	g.Bytes("response frame", response)
	_, _ = conn.Write(response)
	if got := <-answered; got != "answer <nil>" {
		t.Errorf("the call returned %s", got)
	}
}
