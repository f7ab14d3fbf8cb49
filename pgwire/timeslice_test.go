package pgwire

import (
	"bytes"
	"context"
	"net"
	"testing"
	"time"

	"github.com/ssmr/ssmr/internal/lib/socket"
	"github.com/ssmr/ssmr/internal/resource/timeslice"
	"github.com/ssmr/ssmr/internal/testhooks/bubble"
)

// A client that waits for each response never waits for a time slice. If a client sends so fast that there is
// always more to read, its messages count as one computation, which runs in time slices.
func TestTimeSlices(t *testing.T) {
	s, err := New(Config{TimeSlices: timeslice.New(func() error { return nil })}, nil)
	if err != nil {
		t.Fatal(err)
	}
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer l.Close()
	client, err := net.Dial("tcp", l.Addr().String())
	if err != nil {
		t.Fatal(err)
	}
	defer client.Close()
	served, err := l.Accept()
	if err != nil {
		t.Fatal(err)
	}
	defer served.Close()
	c := newConn(s, socket.Wrap(served))
	flush := []byte{'H', 0, 0, 0, 4}
	serve := func(messages int) (inTimeSlice bool) {
		t.Helper()
		for range messages {
			if _, err := c.r.next(context.Background()); err != nil {
				t.Fatal(err)
			}
		}
		return c.r.slice != timeslice.TimeSlice{}
	}
	send := func(messages int) {
		if _, err := client.Write(bytes.Repeat(flush, messages)); err != nil {
			t.Error(err)
		}
	}
	one := func(name string) {
		t.Helper()
		for range 1000 { // on a busy machine the message may arrive before the read blocks
			time.AfterFunc(time.Millisecond, func() { send(1) })
			if !serve(1) {
				return
			}
		}
		t.Errorf("%s waited for a time slice", name)
	}
	one("a message that was waited for")
	send(3)
	if !serve(3) {
		t.Error("a pipeline did not wait for a time slice")
	}
	one("a message after a pipeline")
	const more = 2 * readBufferBytes
	send(more)
	if !serve(more) {
		t.Error("input read in pieces did not wait for a time slice")
	}
}

// Time that a statement spends waiting, for example for the disk, is not computation. The next message therefore
// does not wait for a time slice.
func TestTimeSlicesExcludeWaiting(t *testing.T) { bubble.Test(t, testTimeSlicesExcludeWaiting) }

func testTimeSlicesExcludeWaiting(t *testing.T) {
	r := newMessageReader(bytes.NewReader(bytes.Repeat([]byte{'H', 0, 0, 0, 4}, 3)), 1<<10, nil)
	r.timeSlices = new(timeslice.Scheduler) // never grants a second time slice
	done := make(chan error)
	go func() {
		for range 3 {
			if _, err := r.next(context.Background()); err != nil {
				done <- err
				return
			}
			time.Sleep(2 * timeslice.SliceDuration)
		}
		done <- nil
	}()
	select {
	case err := <-done:
		if err != nil {
			t.Fatal(err)
		}
	case <-time.After(10 * time.Second):
		t.Fatal("the message waited for a time slice")
	}
}
