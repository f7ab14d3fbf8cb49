package transport

import (
	"errors"
	"fmt"
	"strings"
	"testing"

	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/testhooks/poll"
)

// startUnlisted starts a transport without peers. It serves method 1 to guests too, and method 2 only to peers.
func startUnlisted(t *testing.T, cfg Config) *Transport {
	t.Helper()
	cfg.Cluster, cfg.GuestMethods = "test", []uint16{1}
	tr, err := Listen(listen(t), cfg)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { tr.Close() })
	tr.Handle(1, echo)
	tr.Handle(2, echo)
	return tr
}

func TestSetPeers(t *testing.T) {
	a, b := startUnlisted(t, Config{Node: "a"}), startUnlisted(t, Config{Node: "b"})
	both := map[object.NodeID]string{"a": a.Addr().String(), "b": b.Addr().String()}
	await := func(what string, reaches bool) {
		t.Helper()
		poll.NoError(t, what, func() error {
			_, err := a.Call(t.Context(), "b", 2, nil)
			if reaches && err == nil || !reaches && errors.Is(err, ErrUnreachable) {
				return nil
			}
			return fmt.Errorf("the call returned %v", err)
		})
	}
	await("no node knows the other", false)
	a.SetPeers(both)
	await("b does not know a", false)
	b.SetPeers(both)
	await("both are members", true)
	b.SetPeers(map[object.NodeID]string{"a": ""})
	await("b has removed a", false)

	moved := startUnlisted(t, Config{Node: "b", Peers: both})
	a.SetPeers(map[object.NodeID]string{"b": moved.Addr().String()})
	await("b has moved", true)
}

func TestVisit(t *testing.T) {
	a, b := startUnlisted(t, Config{Node: "a"}), startUnlisted(t, Config{Node: "b"})
	b.SetEpoch("other")
	for _, to := range []object.NodeID{"b", ""} {
		if answer, err := a.Visit(t.Context(), to, b.Addr().String(), 1, []byte("hi")); err != nil || string(answer) != "a:hi" {
			t.Errorf("visit to %q: %q, %v", to, answer, err)
		}
	}
	if _, err := a.Visit(t.Context(), "b", b.Addr().String(), 2, nil); !errors.Is(err, ErrUnreachable) {
		t.Errorf("a method that is not for guests: %v", err)
	}
	if _, err := a.Visit(t.Context(), "c", b.Addr().String(), 1, nil); !errors.As(err, new(*RejectedError)) {
		t.Errorf("a visit to the wrong node: %v", err)
	}
}

// TestVisitorCertificates has a member, b, verify a node that joins: the node visits b, and b visits it in turn.
func TestVisitorCertificates(t *testing.T) {
	keeper := issue(t)
	for _, c := range []struct{ name, certificate, rejection string }{
		{"a", "a", ""},
		{"new", "a", "not valid for node"},
		{"new", "b", `belongs to node "b"`},
		{"new", "host", `belongs to node "host"`}, // a name that the cluster does not know yet
		{"b", "a", "not valid for node"},
		{"a", "client.a", "tls"},
	} {
		member := startUnlisted(t, Config{Node: "b", Certificates: keeper("b"), Peers: map[object.NodeID]string{"b": "127.0.0.1:1"}})
		visitor := startUnlisted(t, Config{Node: object.NodeID(c.name), Certificates: keeper(c.certificate)})
		_, err := visitor.Visit(t.Context(), "", member.Addr().String(), 1, nil)
		if err == nil {
			_, err = member.Visit(t.Context(), object.NodeID(c.name), visitor.Addr().String(), 1, nil)
		}
		if (err == nil) != (c.rejection == "") || err != nil && !strings.Contains(err.Error(), c.rejection) {
			t.Errorf("%+v: %v", c, err)
		}
	}
}
